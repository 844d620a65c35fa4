// The privacy officer's notice about the copies that an earlier release made.
import { Button, Card, Radio } from 'antd';
import { useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../api/client';
import { useSiteNames } from '../api/sites';
import { Failure } from '../components/feedback';
import { Field, FormDialog } from '../components/form';
import { Person } from '../components/people';
import { PagedTable, usePages } from '../components/table';
import { formatTime } from '../format';
import { useText } from '../i18n';

type Advisory = Schema['CopyAdvisory'];

const FAULTS = ['advisoryDates', 'advisoryPixels', 'advisoryMeaning', 'advisorySubjects'] as const;

export function CopyAdvisories() {
  const { t, term } = useText();
  const [shown, setShown] = useState<Advisory>();
  const pages = usePages(['copy-advisories'], params => call(api.GET('/deidentified/advisories', { params, ...BACKGROUND })));
  function close() {
    setShown(undefined);
    void pages.query.refetch();
  }
  if (!pages.query.data?.pages[0]?.items.length) return <Failure error={pages.query.error} />;
  return (
    <Card title={t('advisoryTitle')}>
      <Faults />
      <PagedTable
        pages={pages}
        keyOf={row => `${row.usage}/${row.id}`}
        columns={[
          ['purpose', row => <div className="slim">{term('copyUsage', row.usage)} · {row.title || t('advisoryUntitled')}<p className="muted">{formatTime(row.latest)}</p></div>],
          ['researchStudies', row => <div className="prose"><Reach advisory={row} /></div>],
          ['state', row => (row.decided_by ? <>{t(row.is_recalled ? 'advisoryRecalled' : 'advisoryNoted')} · <Person login={row.decided_by} /></> : t('advisoryOpen'))],
          ['actions', row => !row.is_recalled && <Button size="small" onClick={() => setShown(row)}>{t('advisoryDecide')}</Button>],
        ]}
      />
      {shown && <AdvisoryDecision advisory={shown} onClose={close} />}
    </Card>
  );
}

function Faults() {
  const { t } = useText();
  return <><p>{t('advisoryHelp')}</p><ul>{FAULTS.map(it => <li key={it}>{t(it)}</li>)}</ul></>;
}

function Reach({ advisory: { studies, open, unseen, recipients } }: { advisory: Advisory }) {
  const { t } = useText();
  const { nameOf } = useSiteNames();
  return <p>{t('advisoryReach', { studies, open, unseen, sites: recipients.map(nameOf).join(' · ') })}</p>;
}

export function AdvisoryDecision({ advisory, onClose }: { advisory: Advisory; onClose: () => void }) {
  const { t } = useText();
  const { id, usage, title, open } = advisory;
  const decide = ({ recall }: { recall: boolean }) => call(api.POST('/deidentified/advisories', { body: { id, usage, recall } })).then(onClose);
  const options = [{ value: true, label: t('advisoryRecall'), disabled: !open }, { value: false, label: t('advisoryNote') }];
  return (
    <FormDialog title={title || t('advisoryTitle')} width={760} submit="confirm" initial={{ recall: open > 0 && usage === 'research' }} action={decide} onCancel={onClose}>
      <Reach advisory={advisory} />
      <Faults />
      {open > 0 && <p>{t(usage === 'research' ? 'advisoryResearch' : 'advisoryTeaching')}</p>}
      <p>{t('advisoryDownloads')}</p>
      <Field name="recall"><Radio.Group options={options} /></Field>
    </FormDialog>
  );
}
