// Algorithms' results, for a doctor to accept or reject; and quality findings, for the technologist.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Card, Popconfirm } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { Dialog } from '../../components/form';
import { Person } from '../../components/people';
import { PagedTable, PAGINATION, usePages } from '../../components/table';
import { formatMinute, formatName } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';

type Job = Schema['AlgorithmJob'];
type Task = Schema['AlgorithmTask'];

const POLL_MS = 3000;
/** Each of a patient's studies costs a request. */
export const STUDIES_ASKED_MAX = 10;
const FINDINGS_A_PAGE = 3;
const TASKS = {
  diagnosis: { path: '/algorithm-results', reads: 'readings', decides: 'readings', title: 'algorithm-results', flag: 'aiSuspected', ask: 'aiAskAccept' },
  quality: { path: '/quality/algorithm-results', reads: 'quality', decides: 'grading', title: 'aiFindings', flag: 'aiDefect', ask: 'aiAskConfirm' },
} as const;

function useJobs(task: Task, study: string, polls = true) {
  const [{ may }, { isLocked }] = [useAbilities(), useSession()];
  return useQuery({
    queryKey: ['algorithm-jobs', task, study],
    queryFn: () => call(api.GET(TASKS[task].path, { params: { query: { study } }, ...BACKGROUND })),
    refetchInterval: polls && POLL_MS,
    enabled: may(TASKS[task].reads) && !isLocked,
  });
}

/** It opens in its own window: the console's viewer would remember the results, and show them later without a label. */
const addressOf = (job: Job, series: string) =>
  `/viewer?${new URLSearchParams({ StudyInstanceUIDs: job.study_uid, initialSeriesInstanceUID: series, algorithmJob: String(job.job), algorithm: job.uncertain ? '' : job.algorithm })}`;

function Outcome({ job, task, refresh }: { job: Job; task: Task; refresh: () => unknown }) {
  const { t, term } = useText();
  const { may } = useAbilities();
  const { path, decides, flag, ask } = TASKS[task];
  const decide = useMutation({
    mutationFn: (accept: boolean) => call(api.POST(path, { body: { study_uid: job.study_uid, job: job.job, results: job.results.length, accept } })),
    onSettled: () => refresh(),
  });
  const hasReport = job.results.some(it => it.resembles_report);
  const choices = job.uncertain
    ? ([[true, 'aiAdd', hasReport ? 'aiAskAddReport' : ask], [false, 'aiKeepOut', 'aiAskKeepOut']] as const)
    : ([[true, 'aiAccept', ask], [false, 'aiReject', 'aiAskReject']] as const);
  const isOpen = (accept: boolean) => job.state === 'undecided' || (job.uncertain && accept && job.state === 'rejected');
  const series = [...new Map(job.results.map(it => [it.series_uid, it.description || it.modality]))];
  return (
    <div className="stack tight algorithm">
      <div className="row">
        <strong>{job.uncertain ? t('aiUncertain') : t('aiBy', { name: job.algorithm })}</strong>
        {job.uncertain && <span>{job.algorithm}</span>}
        <span className={`tag ${job.state === 'accepted' ? 'good' : 'plain'}`}>{term('aiState', job.state)}</span>
        {job.flagged && job.state !== 'rejected' && <span className="tag alarm">{t(flag)}</span>}
        {job.decided_by && <Person login={job.decided_by} />}
        <span className="muted">{formatMinute(job.created)}</span>
      </div>
      {job.stated_patient && <Notice type="warning" title={t('aiOtherPatient', { name: formatName(job.stated_patient) })} />}
      {job.failure && <p className="muted">{term('aiFailure', job.failure)}</p>}
      {job.results.map((it, index) => it.text && <p key={index} className="written">{it.text}</p>)}
      {job.uncertain && job.state === 'undecided' && <p className="muted small">{t('aiUncertainHelp')}</p>}
      {task === 'diagnosis' && hasReport && !job.uncertain && <p className="muted small">{t('aiStaysHere')}</p>}
      <div className="row">
        {series.map(([uid, name]) => <Button key={uid} size="small" href={addressOf(job, uid)} target="_blank">{t('aiView', { name })}</Button>)}
        {may(decides) && choices.map(([accept, label, question]) => isOpen(accept) && (
          // A new result or patient closes the question.
          <Popconfirm key={`${accept}-${job.results.length}-${job.patient_id}`} title={t(question)} okText={t('confirm')} onConfirm={() => decide.mutate(accept)}>
            <Button size="small" disabled={decide.isPending}>{t(label)}</Button>
          </Popconfirm>
        ))}
      </div>
      <Failure error={decide.error} />
    </div>
  );
}

function useUndecided(task: Task) {
  const [{ may }, { isLocked }] = [useAbilities(), useSession()];
  return usePages(
    ['undecided-jobs', task],
    params => call(api.GET(`${TASKS[task].path}/pages`, { params, ...BACKGROUND })),
    { refetchInterval: POLL_MS, enabled: may(TASKS[task].reads) && !isLocked },
  );
}

function Undecided({ pages, task }: { pages: ReturnType<typeof useUndecided>; task: Task }) {
  return (
    <PagedTable
      pages={pages}
      keyOf={row => `${row.study_uid}-${row.job}`}
      pagination={task === 'quality' && { ...PAGINATION, pageSize: FINDINGS_A_PAGE }}
      columns={[
        ['patient', row => <div className="slim">{formatName(row.patient_name)}<p className="muted">{row.patient_id}</p></div>],
        ['study', row => <div className="narrow">{row.description}</div>],
        ['algorithm-results', row => <Outcome job={row} task={task} refresh={pages.query.refetch} />],
      ]}
    />
  );
}

export function AlgorithmResults() {
  const { t } = useText();
  const pages = useUndecided('diagnosis');
  return (
    <>
      <p className="muted">{t('aiResultsHelp')}</p>
      <Undecided pages={pages} task="diagnosis" />
    </>
  );
}

export function QualityFindings() {
  const { t } = useText();
  const pages = useUndecided('quality');
  if (!pages.rows.length) return null;
  return <Card size="small" title={t(TASKS.quality.title)}><Undecided pages={pages} task="quality" /></Card>;
}

/** The jobs of one study. Without any it shows nothing. */
export function AlgorithmCard({ task, study }: { task: Task; study: string }) {
  const { t } = useText();
  const { data, refetch } = useJobs(task, study);
  if (!data?.length) return null;
  return (
    <Card size="small" title={t(TASKS[task].title)}>
      <div className="stack">{data.map(job => <Outcome key={job.job} job={job} task={task} refresh={refetch} />)}</div>
    </Card>
  );
}

/** Opens a study's results from the patient's timeline, if it has any. */
export function AlgorithmAction({ study }: { study: string }) {
  const { t } = useText();
  const [isOpen, setOpen] = useState(false);
  const { data, refetch } = useJobs('diagnosis', study, isOpen);
  if (!data?.some(job => job.results.length)) return null;
  const isHeld = data.some(job => job.uncertain && job.state === 'undecided');
  return (
    <>
      <button type="button" className={`tag ${isHeld ? 'alarm' : 'own'}`} onClick={() => setOpen(true)}>{t(isHeld ? 'aiUncertain' : 'algorithm-results')}</button>
      {isOpen && (
        <Dialog title={t('algorithm-results')} onClose={() => setOpen(false)}>
          <div className="stack">{data.map(job => <Outcome key={job.job} job={job} task="diagnosis" refresh={refetch} />)}</div>
        </Dialog>
      )}
    </>
  );
}
