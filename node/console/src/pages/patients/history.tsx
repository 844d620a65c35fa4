// One patient's studies at all hospitals, newest first.
import { useQuery } from '@tanstack/react-query';
import { Button, Card, Select, Tag } from 'antd';
import { type ReactNode, useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { CARE_PURPOSES, DEFAULT_TERMS } from '../../components/consent_fields';
import { Loaded, Notice } from '../../components/feedback';
import type { Search } from '../../components/search_box';
import { formatDate, formatName } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { Opening, type Study } from './opening';

export function History({ search }: { search: Search }) {
  const { t } = useText();
  const body = { patient: search.text };
  const query = useQuery({ queryKey: ['history', search], queryFn: () => call(api.POST('/patients/history', { body })) });
  return (
    <Loaded query={query}>
      {history => (
        <>
          {history.names_disagree && <Notice type="error" title={t('namesDisagree')} />}
          {!!history.missing.length && <Notice type="warning" title={t('missing')} lines={history.missing} />}
          {history.studies.length ? <Timeline patient={search.text} history={history} /> : <Notice type="info" title={t('noStudies')} />}
          {!!history.hints?.length && <Notice type="info" title={t('hints')} lines={history.hints} />}
        </>
      )}
    </Loaded>
  );
}

const newestFirst = (one: Study, other: Study) => other.study_date.localeCompare(one.study_date);

function Timeline({ patient, history }: { patient: string; history: Schema['History'] }) {
  const { t, options } = useText();
  const mayOpen = useSession().session.permissions.includes('images');
  const [purpose, setPurpose] = useState(DEFAULT_TERMS.purpose);
  const [current, setCurrent] = useState<Study>();
  const [opening, setOpening] = useState<Study[]>();
  const studies = [...history.studies].sort(newestFirst);
  const openable = new Set(mayOpen ? studies.filter(study => study.study_uid && !study.collides) : []);
  const names = new Set(studies.map(study => formatName(study.patient_name ?? '')).filter(Boolean));

  function actions(study: Study) {
    if (study === current) return <Button onClick={() => setCurrent(undefined)}>{t('cancel')}</Button>;
    if (current) return <Button type="primary" onClick={() => setOpening([current, study])}>{t('compareWith')}</Button>;
    return (
      <>
        <Button type="primary" onClick={() => setOpening([study])}>{t('open')}</Button>
        {openable.size > 1 && <Button onClick={() => setCurrent(study)}>{t('compare')}</Button>}
      </>
    );
  }

  function close() {
    setOpening(undefined);
    setCurrent(undefined);
  }

  return (
    <Card>
      <div className="stack">
        <div className="row spread">
          <div>
            <h2>{[...names].join(' / ') || patient}</h2>
            <p className="muted">{t('studyCount', { studies: studies.length, sites: new Set(studies.map(it => it.site)).size })}</p>
          </div>
          {mayOpen && (
            <label className="row">
              {t('purpose')}
              <Select className="filter" value={purpose} onChange={setPurpose} options={options('purpose', CARE_PURPOSES)} />
            </label>
          )}
        </div>
        {current && <Notice type="info" title={t('choosePrior')} />}
        <ol className="timeline">
          {studies.map(study => (
            <Entry key={study.record} study={study} showsName={names.size > 1}>{openable.has(study) && actions(study)}</Entry>
          ))}
        </ol>
      </div>
      {opening && <Opening patient={patient} purpose={purpose} studies={opening} onPurpose={setPurpose} onClose={close} />}
    </Card>
  );
}

function Entry({ study, showsName, children }: { study: Study; showsName: boolean; children: ReactNode }) {
  const { t, term } = useText();
  const facts = [study.site_name, t('images', { count: study.objects }), showsName && formatName(study.patient_name ?? '')];
  // The holder's own link is the ordinary case.
  const linkedBy = study.linked_by?.filter(name => name !== study.site_name).join(', ');
  const state = term('studyState', study.state, '');
  return (
    <li>
      <time>{formatDate(study.study_date)}</time>
      <div>
        <div className="row">
          <strong>{study.modalities.join('/')} {term('region', study.body_region)}</strong>
          {study.description}
          {study.here && <Tag color="blue">{t('own')}</Tag>}
          {study.copy_here && <Tag color="green">{t('copyHere')}</Tag>}
          {state && <Tag color="red">{state}</Tag>}
        </div>
        <p className="muted">{facts.filter(Boolean).join(' · ')}</p>
        {!!linkedBy && <p className="muted">{t('linked', { sites: linkedBy })}</p>}
        {study.collides && <Notice type="warning" title={t('collides')} />}
      </div>
      <div className="row">{children}</div>
    </li>
  );
}
