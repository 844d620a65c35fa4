// The hospital's requests, the expert's worklist, and the pool of hosted studies.
import { useMutation } from '@tanstack/react-query';
import { Button, Radio } from 'antd';
import { useEffect, useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { caseRoute, CASES, isOpen, readingStateOf, type Summary } from '../../api/consultation';
import { Failure, Notice } from '../../components/feedback';
import { type Findings, hadCritical, RowFindings } from '../../components/row_findings';
import { type Column, PagedTable, usePages } from '../../components/table';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { LostReportTag } from '../reports/missing';
import { Interruption } from './banner';
import { useChanges } from './changes';
import { type Filter, Filters, PatientSearch, savedFilter, saveFilter } from './filters';
import { HeldReadings, UnsentReadings } from './identity';
import { openCase } from './next';
import { PatientRequests } from './patient_requests';
import { Deadlines, hasReport, isOwnReading, isRinging, patientOf, StateTags, studyOf, UrgencyTag } from './summary';

type List = 'requested' | 'worklist' | 'pool';
type Row = Summary & { findings?: Findings; isToCorrect?: boolean; isReportLost?: boolean };

export const Requested = () => <CaseList list="requested" />;
export const Worklist = () => <CaseList list="worklist" />;

const rowClassName = (row: Summary) => (row.overdue && isOpen(row) ? 'overdue' : '');

function useCases(list: List, all: boolean, filter: Filter) {
  const [held, setHeld] = useState<Schema['HeldReading'][]>([]);
  const [unsent, setUnsent] = useState<Schema['HeldReading'][]>([]);
  const pages = usePages([CASES, list, all, filter], async ({ query: { cursor } }) => {
    const body = { list, all, filter, cursor: cursor ? Number(cursor) : undefined };
    const { items, next, findings = {}, to_correct: toCorrect = [], lost_reports: lostReports = [], held = [], unsent = [] } = await call(api.POST('/consultations/search', { body, ...BACKGROUND }));
    if (!cursor) setHeld(held);
    if (!cursor) setUnsent(unsent);
    const rowOf = (summary: Summary): Row => ({
      ...summary,
      findings: findings[summary.id],
      isToCorrect: toCorrect.includes(summary.id),
      isReportLost: lostReports.includes(summary.id),
    });
    return { items: items.map(rowOf), next: next?.toString(), truncated: false };
  });
  return { held, unsent, pages };
}

function useAlarm() {
  const { t } = useText();
  return (row: Row) => {
    if (isRinging(row) || hadCritical(row.findings)) return `${t('criticalFinding')} · ${patientOf(row)}`;
    return isOpen(row) && row.urgency === 'emergency' ? `${t('rowEmergency')} · ${patientOf(row)}` : undefined;
  };
}

function CaseList({ list }: { list: List }) {
  const { t } = useText();
  const [all, setAll] = useState(false);
  const [patient, setPatient] = useState('');
  const { held, unsent, pages } = useCases(list, all, { patient });
  const { pool = 0 } = useChanges();
  const views = [{ value: false, label: t('pressingCases') }, { value: true, label: t('allCases') }];
  return (
    <>
      <Interruption />
      <HeldReadings studies={held} />
      <UnsentReadings studies={unsent} />
      {list === 'requested' && <PatientRequests />}
      <div className="row spread">
        <p className="muted grow">{t(list === 'worklist' ? 'worklistHelp' : 'requestedHelp')}</p>
        <PatientSearch onSearch={setPatient} />
        <Radio.Group value={all} onChange={event => setAll(event.target.value)} options={views} />
      </div>
      <PagedTable pages={pages} keyOf={row => row.id} rowClassName={rowClassName} columns={useColumns(list)} alarmOf={useAlarm()} />
      {all && !!patient && pages.query.hasNextPage && <p className="muted">{t('olderCasesUnsearched')}</p>}
      {list === 'worklist' && <Pool count={pool} patient={patient} />}
    </>
  );
}

function Pool({ count, patient }: { count: number; patient: string }) {
  const { t } = useText();
  const [filter, setFilter] = useState(savedFilter);
  useEffect(() => saveFilter(filter), [filter]);
  const { pages } = useCases('pool', false, { ...filter, patient });
  // A colleague's reservation becomes free without any change of its case.
  useEffect(() => {
    if (count && !pages.rows.length) void pages.query.refetch({ cancelRefetch: false });
  }, [count]);
  const take = useMutation({
    mutationFn: (id?: string) =>
      id ? call(api.POST('/consultations/{id}/take', { params: { path: { id } } })) : call(api.POST('/consultations/next', { body: { filter: { ...filter, patient } } })),
    onSuccess: next => openCase(next),
    onError: () => window.scrollTo(0, 0),
  });
  const columns = useColumns('pool', id => take.isPending || take.mutate(id));
  const alarmOf = useAlarm();
  const isEmptyHanded = take.isSuccess && !take.data?.id;
  const outcome = isEmptyHanded ? <Notice type="warning" title={t('noCaseTaken')} /> : <Failure error={take.error} />;
  if (!count && !pages.rows.length && !pages.query.error) return outcome;
  return (
    <section className="stack" aria-label={t('readingPool')}>
      <div className="row">
        <h2 className="grow">{t('readingPoolCount', { count })}</h2>
        <Filters value={filter} onChange={setFilter} />
        <Button type="primary" loading={take.isPending} disabled={!pages.rows.length} onClick={() => take.mutate(undefined)}>{t('startReading')}</Button>
      </div>
      {outcome}
      <PagedTable pages={pages} keyOf={row => row.id} rowClassName={rowClassName} columns={columns} alarmOf={alarmOf} />
    </section>
  );
}

function useColumns(list: List, onTake?: (id: string) => void): Column<Row>[] {
  const { t, term } = useText();
  const twoLines = (first?: string, second?: string) => <div className="slim">{first}<p className="muted small">{second}</p></div>;
  const ownColumns: Column<Row>[] = list === 'requested'
    ? [['expert', row => row.expert && twoLines(row.expert.name, row.expert.site_name)]]
    : [['ownTask', ({ own, pooled }) => (onTake ? pooled && term('duty', pooled) : own && twoLines(term('duty', own.duty), term('readingState', readingStateOf(own))))]];
  return [
    ['patient', row => (
      <div className="slim">
        <a href={`#/${onTake ? 'worklist' : caseRoute(row.id)}`} onClick={() => onTake?.(row.id)}>{patientOf(row)}</a>
        <p className="muted small">{[term('sex', row.sex), row.patient_id].filter(Boolean).join(' · ')}</p>
      </div>
    )],
    [list === 'requested' ? 'rowStudyAndResult' : 'study', row => (
      <>
        {twoLines(studyOf(row), row.findings?.quote ? undefined : term('specialty', row.specialty))}
        <RowFindings findings={row.findings} hasReport={list === 'requested' && hasReport(row)} />
      </>
    )],
    ['service', row => <div className="slim">{isOwnReading(row) ? t('ownReading') : term('service', row.service)} <UrgencyTag of={row} /></div>],
    ['requestedBy', row => twoLines(list !== 'requested' ? row.requester.site_name : row.requester.name, formatMinute(row.requested))],
    ...ownColumns,
    ['state', row => <div className="row slim"><StateTags of={row} />{row.isToCorrect && <span className="tag alarm">{t('taskCorrectReport')}</span>}{row.isReportLost && <LostReportTag />}</div>],
    ['timeLimit', row => <Deadlines of={row} />],
  ];
}
