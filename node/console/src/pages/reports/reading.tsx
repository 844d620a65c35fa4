// Reads a study's reports without its images.
import { useQuery } from '@tanstack/react-query';
import { Spin } from 'antd';
import { type ReactNode, useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, BACKGROUND, call, type Schema, sessionEvents } from '../../api/client';
import { announceClosure } from '../../api/closures';
import { Failure, Notice } from '../../components/feedback';
import { Dialog } from '../../components/form';
import { type Examination, ExaminationLine } from '../../components/report';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { StudyReports } from './documents';

const WATCH_MS = 2000;
const WATCH_TIMEOUT_MS = 15_000;

interface Props {
  examination: Examination;
  query: Schema['ReportQuery'];
  /** The study is this site's, so its reports can be withdrawn. */
  isOwn?: boolean;
  /** Stands above the reports. */
  notice?: ReactNode;
  /** Runs before each attempt. */
  prepare?: () => Promise<unknown>;
  /** Explains an error and offers the next steps. Default: the error, and a retry. */
  refusal?: (error: unknown, retry: (purpose: string) => void) => ReactNode;
}

/** Why the reports with this stamp must no longer be shown; `null` while they may. */
export function useClosure(study: string, stamp: string | null | undefined, attempt: number) {
  const { isLocked } = useSession();
  return useQuery({
    queryKey: ['closure', stamp, attempt],
    async queryFn({ client, queryKey }): Promise<string | null> {
      const abort = new AbortController();
      setTimeout(() => abort.abort(), WATCH_TIMEOUT_MS);
      const answer = await fetch(`/dicom-web/studies/${study}/arrival?stamp=${stamp}`, { ...BACKGROUND, signal: abort.signal });
      if (answer.status === 401) sessionEvents.dispatchEvent(new Event('stale'));
      if (answer.status === 403) return 'restricted';
      if (!answer.ok) throw new Error(`HTTP ${answer.status}`);
      const { reason } = (await answer.json()) as { reason?: string };
      if (reason) announceClosure({ study, reason });
      return reason ?? client.getQueryData<string>(queryKey) ?? null;
    },
    // The holder's recall may yet explain what the ledger has closed.
    enabled: ({ state }) => !!stamp && !isLocked && (!state.data || ['revised', 'withdrawn', 'revoked'].includes(state.data)),
    refetchInterval: WATCH_MS,
    refetchOnWindowFocus: true,
  });
}

/** `title` says what was examined. */
export function ReportsDialog({ title, onClose, ...reading }: Props & { title: string; onClose: () => void }) {
  const { t } = useText();
  return <Dialog title={t('reportsOf', { study: title })} width={760} onClose={onClose}><ReportReading {...reading} /></Dialog>;
}

export function ReportReading({ examination, query: first, isOwn, notice, prepare, refusal }: Props) {
  const { t, term } = useText();
  const { may } = useAbilities();
  const [isWithdrawn, setWithdrawn] = useState(false);
  const [attempt, setAttempt] = useState({ body: first, number: 0 });
  const { data: reports, error, isFetching } = useQuery({
    queryKey: ['reports', attempt],
    async queryFn() {
      await prepare?.();
      return call(api.POST('/reports/search', { body: attempt.body }));
    },
  });
  const { data: closed, isError: isUnchecked } = useClosure(first.study, reports?.[0]?.stamp, attempt.number);
  const [lastError, setLastError] = useState<unknown>();
  if (error && error !== lastError) setLastError(error);
  const retry = (purpose = first.purpose) => setAttempt({ body: { ...first, purpose }, number: attempt.number + 1 });
  async function withdraw(report: string, reason: string) {
    await call(api.POST('/reports/withdrawals', { body: { study: first.study, report, reason } }));
    setWithdrawn(true);
    retry();
  }
  return (
    <div className="stack tight">
      {notice}
      {(closed || !reports?.length) && <ExaminationLine of={examination} />}
      {isFetching && <Spin />}
      {/* It stays mounted during a retry, so that a mistyped code can be corrected. */}
      <div hidden={!error}>{!!lastError && (refusal?.(lastError, retry) ?? <Failure error={lastError} retry={retry} />)}</div>
      {isWithdrawn && <Notice type="info" title={t('reportWithdrawnDone')} />}
      {closed && <Notice type="error" title={t('reportClosed')} lines={[term('closed', closed)]} />}
      {isUnchecked && <Notice type="warning" title={t('reportUnchecked')} />}
      {!closed && reports && <StudyReports study={first.study} reports={reports} examination={examination} withdraw={isOwn && may('reports') ? withdraw : undefined} />}
    </div>
  );
}
