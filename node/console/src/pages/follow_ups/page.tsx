// The examinations that this hospital's reports advise.
import { Checkbox, Radio } from 'antd';
import { useState } from 'react';
import { useCatalogue, useNames } from '../../api/catalogue';
import { api, call } from '../../api/client';
import { RowFindings } from '../../components/row_findings';
import { type Column, PagedTable, usePages } from '../../components/table';
import { formatName } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { plainId } from '../patients/person';
import { FollowUpDialog } from './dialog';
import { Examinations, ranked, RESULTS_MAX } from './results';
import { type FollowUp, type List, Progress, Steps } from './steps';

const LISTS: [List, TextKey][] = [['done', 'followDone'], ['open', 'followOpen'], ['undated', 'followUndated'], ['closed', 'followClosed']];

async function read(list: List, all: boolean, cursor?: string) {
  const limit = list === 'done' ? RESULTS_MAX : undefined;
  const page = await call(api.POST('/follow-ups/search', { params: { query: { cursor, limit } }, body: { list, all } }));
  return list === 'done' ? { ...page, items: ranked(page.items) } : page;
}

export function FollowUps() {
  const { t } = useText();
  const { namesOf } = useNames();
  const items = useCatalogue().data?.items ?? [];
  const [chosen, setList] = useState<List>();
  const [all, setAll] = useState(false);
  // It outlasts its row.
  const [opened, setOpened] = useState<FollowUp>();
  const list = chosen ?? 'done';
  const pages = usePages<FollowUp>(['follow-ups', list, all], ({ query }) => read(list, all, query.cursor));
  // The page begins with the new results, if there are any.
  if (!chosen && pages.query.isSuccess && !pages.query.isFetching) setList(pages.rows.length ? 'done' : 'open');
  const due: Column<FollowUp> = ['followDue', row => (
    <>
      {row.due ?? '—'} {row.is_overdue && <span className="tag alarm">{t('followOverdue')}</span>}
      <p className="narrow">{namesOf(items.filter(item => row.items.includes(item.code)))}</p>
      {row.from && row.until && <p className="muted small">{t('followWindow', { from: row.from, until: row.until })}</p>}
    </>
  )];
  return (
    <>
      <p className="muted">{t('followHelp')}</p>
      <div className="row">
        <Radio.Group optionType="button" value={list} options={LISTS.map(([value, label]) => ({ value, label: t(label) }))} onChange={event => setList(event.target.value as List)} />
        <Checkbox checked={all} onChange={event => setAll(event.target.checked)}>{t('followAll')}</Checkbox>
      </div>
      <PagedTable
        pages={pages}
        keyOf={row => `${row.study_uid}/${row.id}`}
        columns={[
          ['patient', row => <>{formatName(row.patient_name)}<p className="muted">{plainId(row.patient)}</p><p className="muted">{row.phone}</p></>],
          ['followReports', row => (
            <div className="follow-up-reports">
              <RowFindings findings={row.result} />
              <Examinations of={row} list={list} />
              <Progress of={row} list={list} />
            </div>
          )],
          ...(list === 'done' ? [] : [due]),
          ['followDoctor', row => row.doctor_name || t('followNobody')],
          ['actions', row => <Steps of={row} list={list} onRead={() => setOpened(row)} />],
        ]}
      />
      {opened && <FollowUpDialog of={opened} list={list} onClose={() => setOpened(undefined)} />}
    </>
  );
}
