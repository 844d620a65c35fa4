// The hospital's requests, and the expert's worklist.
import { Radio } from 'antd';
import { useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { caseRoute, CASES, isOpen, type Summary } from '../../api/consultation';
import { type Column, PagedTable, usePages } from '../../components/table';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { Interruption } from './banner';
import { HeldReadings } from './identity';
import { Deadlines, patientOf, StateTags, studyOf, UrgencyTag } from './summary';

type List = 'requested' | 'worklist';

export const Requested = () => <CaseList list="requested" />;
export const Worklist = () => <CaseList list="worklist" />;

function CaseList({ list }: { list: List }) {
  const { t } = useText();
  const [all, setAll] = useState(false);
  const [held, setHeld] = useState<Schema['HeldReading'][]>([]);
  const { query, rows } = usePages([CASES, list, all], async ({ query: { cursor } }) => {
    const params = { query: { list, all, cursor: cursor ? Number(cursor) : undefined } };
    const { items, next, held = [] } = await call(api.GET('/consultations', { params, ...BACKGROUND }));
    if (!cursor) setHeld(held);
    return { items, next: next?.toString(), truncated: false };
  });
  // A case can move between two pages while they are read.
  const distinct = [...new Map(rows.map(row => [row.id, row])).values()];
  const views = [{ value: false, label: t('pressingCases') }, { value: true, label: t('allCases') }];
  return (
    <>
      <Interruption />
      <HeldReadings studies={held} />
      <div className="row spread">
        <p className="muted grow">{t(list === 'worklist' ? 'worklistHelp' : 'requestedHelp')}</p>
        <Radio.Group value={all} onChange={event => setAll(event.target.value)} options={views} />
      </div>
      <PagedTable
        pages={{ query, rows: distinct }}
        keyOf={row => row.id}
        rowClassName={row => (row.overdue && isOpen(row) ? 'overdue' : '')}
        columns={useColumns(list)}
      />
    </>
  );
}

function useColumns(list: List): Column<Summary>[] {
  const { term } = useText();
  const twoLines = (first?: string, second?: string) => <div className="slim">{first}<p className="muted small">{second}</p></div>;
  const ownColumns: Column<Summary>[] = list === 'requested'
    ? [['expert', row => row.expert && twoLines(row.expert.name, row.expert.site_name)]]
    : [['ownTask', ({ own }) => own && twoLines(term('duty', own.duty), term('readingState', own.state))]];
  return [
    ['patient', row => (
      <div className="slim">
        <a href={`#/${caseRoute(row.id)}`}>{patientOf(row)}</a>
        <p className="muted small">{[term('sex', row.sex), row.patient_id].filter(Boolean).join(' · ')}</p>
      </div>
    )],
    ['study', row => twoLines(studyOf(row), term('specialty', row.specialty))],
    ['service', row => <div className="slim">{term('service', row.service)} <UrgencyTag of={row} /></div>],
    ['requestedBy', row => twoLines(list === 'worklist' ? row.requester.site_name : row.requester.name, formatMinute(row.requested))],
    ...ownColumns,
    ['state', row => <div className="row slim"><StateTags of={row} /></div>],
    ['timeLimit', row => <Deadlines of={row} />],
  ];
}
