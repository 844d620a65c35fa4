// The department head's page: today's load, waiting times, overdue cases and devices.
import { useMutation, useQueryClient } from '@tanstack/react-query';
import { Button } from 'antd';
import type { ReactNode } from 'react';
import { useAbilities } from '../../abilities';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { caseRoute } from '../../api/consultation';
import { Failure, Loaded, Notice } from '../../components/feedback';
import { type Column, DataTable, PAGINATION } from '../../components/table';
import { Tiles } from '../../components/tiles';
import { formatMinute, formatModalities } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { takeCase } from './clinical';
import { DEVICE_FIGURES, DeviceFigures } from './devices';
import { Timing, useSpan } from './time';
import { joined, POLLED, useList } from './work';

type Row = Schema['WorkloadRow'];

const OVERDUE_PAGES = { ...PAGINATION, pageSize: 5 };

const byBacklog = (rows: Row[]) => [...rows].sort((one, other) => other.overdue - one.overdue || other.waiting - one.waiting || other.signed - one.signed);

export function Department() {
  const { t } = useText();
  const query = useList('workload', () => call(api.GET('/workload', BACKGROUND)), POLLED);
  const client = useQueryClient();
  const refresh = () => Promise.all([query.refetch(), client.invalidateQueries({ queryKey: DEVICE_FIGURES })]);
  return (
    <>
      <div className="row">
        <p className="muted grow">{t('dayHelp')}</p>
        {query.data && <span className="muted small">{t('homeAsOf', { time: formatMinute(query.data.now) })}</span>}
        <Button onClick={refresh}>{t('refresh')}</Button>
      </div>
      <Loaded query={query}>{day => <Figures day={day} />}</Loaded>
      <Part title="loadTitle"><DeviceFigures /></Part>
    </>
  );
}

function Part({ title, children }: { title: TextKey; children: ReactNode }) {
  const { t } = useText();
  return <section className="stack tight" aria-label={t(title)}><h2>{t(title)}</h2>{children}</section>;
}

function Figures({ day }: { day: Schema['Workload'] }) {
  const [{ t }, spanOf, { total }] = [useText(), useSpan(), day];
  const shared: Column<Row>[] = [
    ['daySigned', row => row.signed],
    ['dayTurnaround', row => spanOf(row.mean_turnaround_s)],
    ['dayWaiting', row => row.waiting],
    ['dayLongest', row => spanOf(row.longest_wait_s)],
    ['dayOverdue', row => row.overdue && <span className="tag alarm">{row.overdue}</span>],
  ];
  return (
    <>
      <Tiles
        figures={[
          ['dayRequested', total.requested], ['daySigned', total.signed], ['dayTurnaround', spanOf(total.mean_turnaround_s)],
          ['dayWaiting', total.waiting], ['dayLongest', spanOf(total.longest_wait_s)], ['dayOverdue', total.overdue],
        ]}
      />
      <Part title="dayOverdueCases">{total.overdue ? <Overdue day={day} /> : <p className="muted">{t('dayNoneOverdue')}</p>}</Part>
      <Part title="dayByReader">
        <DataTable rows={byBacklog(day.readers)} columns={[['dayReader', row => row.name || row.id || t('dayUntaken')], ['dayWritten', row => row.written], ...shared]} />
      </Part>
      <Part title="dayByRequester">
        <DataTable rows={byBacklog(day.requesters)} columns={[['dayRequester', row => row.name], ['dayRequested', row => row.requested], ...shared]} />
      </Part>
    </>
  );
}

function Overdue({ day: { overdue, total, now } }: { day: Schema['Workload'] }) {
  const [{ t }, { may }] = [useText(), useAbilities()];
  const take = useMutation({ mutationFn: takeCase });
  function action({ id, may_open, may_take, reader_names }: Schema['OverdueCase']) {
    if (may_take && may('readings')) return <Button size="small" disabled={take.isPending} onClick={() => take.mutate(id)}>{t('dayTake')}</Button>;
    return may_open && may('consultations') ? <Button size="small" href={`#/${caseRoute(id)}`}>{t('openCase')}</Button> : <span className="muted">{t(reader_names.length ? 'dayNoParty' : 'dayNotTakeable')}</span>;
  }
  return (
    <>
      <Failure error={take.error} />
      {total.overdue > overdue.length && <Notice type="info" title={t('dayMoreOverdue', { count: overdue.length })} />}
      <DataTable
        rows={overdue}
        keyOf={row => row.id}
        pagination={OVERDUE_PAGES}
        columns={[
          ['study', row => joined(formatModalities(row.modalities), row.number)],
          ['dayRequester', row => row.requester_name],
          ['dayReader', row => <>{joined(...row.reader_names) || t('dayUntaken')} {row.awaits_material && <span className="tag plain">{t('taskAwaitMaterial')}</span>}</>],
          ['timeLimit', row => <Timing of={row} now={Date.parse(now)} />],
          ['actions', action],
        ]}
      />
    </>
  );
}
