// Reads a study's reports without its images.
import { useQuery } from '@tanstack/react-query';
import { Button, Spin } from 'antd';
import { type ReactNode, useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { Dialog } from '../../components/form';
import { download } from '../../download';
import { useText } from '../../i18n';

interface Props {
  title: string;
  query: Schema['ReportQuery'];
  /** Runs before each attempt. */
  prepare?: () => Promise<unknown>;
  /** Explains an error and offers the next steps. Default: the error, and a retry. */
  refusal?: (error: unknown, retry: (purpose: string) => void) => ReactNode;
  onClose: () => void;
}

export function ReportsDialog({ title, query: first, prepare, refusal, onClose }: Props) {
  const { t } = useText();
  const [attempt, setAttempt] = useState({ body: first, number: 0 });
  const { data: reports, error, isFetching } = useQuery({
    queryKey: ['reports', attempt],
    async queryFn() {
      await prepare?.();
      return call(api.POST('/reports/search', { body: attempt.body }));
    },
  });
  const [lastError, setLastError] = useState<unknown>();
  if (error && error !== lastError) setLastError(error);
  const retry = (purpose = first.purpose) => setAttempt({ body: { ...first, purpose }, number: attempt.number + 1 });
  return (
    <Dialog title={t('reportsOf', { study: title })} width={reports?.length ? 760 : undefined} onClose={onClose}>
      {isFetching && <Spin />}
      {/* It stays mounted during a retry, so that a mistyped code can be corrected. */}
      <div hidden={!error}>{!!lastError && (refusal?.(lastError, retry) ?? <Failure error={lastError} retry={retry} />)}</div>
      {reports?.length === 0 && <Notice type="info" title={t('noReport')} />}
      {reports?.map(report => <Report key={report.sop_instance_uid} report={report} />)}
    </Dialog>
  );
}

function savePdf({ sop_instance_uid, pdf }: Schema['Report']) {
  const bytes = Uint8Array.from(atob(pdf ?? ''), character => character.charCodeAt(0));
  download(`report-${sop_instance_uid}.pdf`, new Blob([bytes], { type: 'application/pdf' }));
}

/** A PDF is saved, because the content security policy allows no embedded documents. */
function Report({ report }: { report: Schema['Report'] }) {
  const { t } = useText();
  return (
    <article className="stack tight report">
      <div>
        <h2>{report.title || t('report')}</h2>
        <p className="muted">{[report.author, report.time].filter(Boolean).join(' · ')}</p>
      </div>
      {report.format === 'unreadable' ? <Notice type="warning" title={t('reportUnreadable')} lines={[report.text ?? '']} />
        : report.text && <p className="quoted">{report.text}</p>}
      {report.pdf && <div><Button type="primary" onClick={() => savePdf(report)}>{t('savePdf')}</Button></div>}
    </article>
  );
}
