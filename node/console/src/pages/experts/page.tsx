// The hospitals' expert rosters, and for an administrator their import.
import { Alert, Button, Input, Select } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import type { Schema } from '../../api/client';
import { useRosters } from '../../api/consultation';
import { Loaded, Notice } from '../../components/feedback';
import { DataTable, PAGINATION } from '../../components/table';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { UploadDialog } from '../catalogue/upload';

type Roster = Schema['SiteRoster'];
type Expert = Schema['RosterExpert'];

export function Experts() {
  const { t, term } = useText();
  const query = useRosters();
  const { is_observer } = useSession();
  const { may } = useAbilities();
  const mayChange = may('administration') && !is_observer;
  const [isUploading, setUploading] = useState(false);
  const [outcome, setOutcome] = useState<Schema['PolicyOutcome']>();

  function proposed(result: Schema['PolicyOutcome']) {
    setOutcome(result);
    setUploading(false);
    void query.refetch();
  }

  const summary = ({ name, state, version, approvals_missing: count }: Schema['PolicyOutcome']) =>
    t(state === 'in-force' ? 'nowInForce' : 'nowProposed', { name: term('document', name), version, count });
  return (
    <div className="stack">
      {may('readings') && !is_observer && <div><Button href="#/teaching">{t('browseTeaching')}</Button></div>}
      {mayChange && <div className="row"><Button onClick={() => setUploading(true)}>{t('uploadRoster')}</Button><a href="#/setup?tab=functions">{t('functionsLink')}</a></div>}
      {outcome && <Alert type="success" showIcon title={<>{summary(outcome)} <a href="#/policies">{t('showProposals')}</a></>} />}
      <Loaded query={query}>{all => <Rosters rosters={all.filter(it => it.experts.length)} />}</Loaded>
      {isUploading && <UploadDialog name="expert-roster" onProposed={proposed} onClose={() => setUploading(false)} />}
    </div>
  );
}

function Rosters({ rosters }: { rosters: Roster[] }) {
  const { t, term, terms } = useText();
  const { is_observer } = useSession();
  const [typed, setTyped] = useState('');
  const [site, setSite] = useState<string>();
  if (!rosters.length) return <Notice type="info" title={t('noRosters')} lines={[t('noRostersHelp')]} />;
  const matches = (it: Expert) => `${it.name} ${it.user} ${terms('specialty', it.specialties)}`.toLowerCase().includes(typed.trim().toLowerCase());
  const rows = rosters.filter(it => !site || it.site === site).flatMap(roster => roster.experts.filter(matches).map(it => ({ ...it, roster })));
  const sites = rosters.map(it => ({ value: it.site, label: it.site_name }));
  return (
    <>
      <div className="row">
        <Input allowClear className="prose" aria-label={t('searchExperts')} placeholder={t('searchExperts')} onChange={event => setTyped(event.target.value)} />
        <Select className="filter" allowClear popupMatchSelectWidth={false} aria-label={t('site')} placeholder={t('site')} options={sites} onChange={setSite} />
      </div>
      <DataTable
        rows={rows}
        keyOf={row => `${row.user}@${row.roster.site}`}
        pagination={PAGINATION}
        columns={[
          ['expert', row => <div className="slim" title={row.user}>{row.name}</div>],
          ['title', row => <>{term('title', row.title)} {row.outstanding && <span className="tag good">{t('outstanding')}</span>}</>],
          ['site', ({ roster, level, hospital_grade: grade }) => (
            <div className="narrow">
              {roster.site_name} {!roster.own && !roster.contract && !is_observer && <span className="tag plain">{t('noContract')}</span>}
              <p className="muted small">{[term('hospitalLevel', level), term('hospitalGrade', grade)].filter(Boolean).join(' · ')}</p>
            </div>
          )],
          ['specialty', row => <p className="slim">{terms('specialty', row.specialties)}</p>],
          ['certificates', row => <Certificates of={row} />],
          ['dutyHours', row => (
            <div className="slim">
              <span className={`tag ${row.on_duty ? 'good' : 'plain'}`}>{t(row.on_duty ? 'onDuty' : 'offDuty')}</span>
              <p className="muted small">{row.duty_hours === '24h' ? t('anyTime') : row.duty_hours}</p>
            </div>
          )],
          ['capacity', row => row.capacity],
        ]}
      />
    </>
  );
}

function Certificates({ of }: { of: Expert }) {
  const { t, term } = useText();
  const validity = (until: string) => (!until ? t('notHeld') : until === 'permanent' ? t('permanent') : until);
  return (
    <div className="small">
      {(['licence', 'ct', 'mr'] as const).map(it => <p key={it}><span className="muted">{term('certificate', it)}</span> {validity(of[it])}</p>)}
      {of.expiring && <span className="tag alarm">{t('certificateExpiring')}</span>}
    </div>
  );
}
