// Shows errors, notices and the loading state.
import type { UseQueryResult } from '@tanstack/react-query';
import { Alert, type AlertProps, Button, Spin } from 'antd';
import type { ReactNode } from 'react';
import { problemOf, type Schema } from '../api/client';
import { useText } from '../i18n';

/** The fields that an incomplete request lacks. The message lists them after its colon. */
export const missingFields = ({ code, message }: Schema['Problem']) =>
  code === 'consultation.incomplete' ? message.split(': ')[1]?.split(', ') ?? [] : [];

/** Errors whose cause only the server's message gives. */
const PARTICULAR = ['device.rejected', 'device.tls_failed', 'device.tls_files', 'consultation.invalid', 'consultation.not_eligible'];

/** The translated error. The server's own message may add particulars, so it stays available. */
export function Explanation({ error }: { error: unknown }) {
  const { t, terms, explain } = useText();
  const problem = problemOf(error);
  const text = explain(problem);
  // The compiler's message is what the author needs.
  if (problem.code === 'document.invalid_text') return <div>{text}<pre className="source">{problem.message}</pre></div>;
  // It names the line and the cause.
  if (problem.code === 'request.invalid_field' && problem.field === 'file') return <div>{t('fileRefused')}<pre className="source">{problem.message}</pre></div>;
  if (missingFields(problem).length) return <div>{t('fieldsMissing', { fields: terms('caseField', missingFields(problem)) })}</div>;
  const hasDetails = text !== problem.message && !/^(account|auth|break_glass)\./.test(problem.code);
  return (
    <div>
      {text}
      {hasDetails && <details className="muted" open={PARTICULAR.includes(problem.code)}><summary>{t('details')}</summary>{problem.message}</details>}
    </div>
  );
}

export function Failure({ error, retry }: { error: unknown; retry?: () => unknown }) {
  const { t } = useText();
  if (!error) return null;
  const action = retry && <Button size="small" onClick={() => retry()}>{t('retry')}</Button>;
  return <Alert type="error" showIcon title={<Explanation error={error} />} action={action} />;
}

export function Notice({ type, title, lines = [] }: { type: AlertProps['type']; title: string; lines?: string[] }) {
  const list = <ul className="messages">{lines.map((line, index) => <li key={index}>{line}</li>)}</ul>;
  return <Alert type={type} showIcon title={title} description={lines.length ? list : undefined} />;
}

export function Loaded<T>({ query, children }: { query: UseQueryResult<T>; children: (data: T) => ReactNode }) {
  return (
    <>
      <Failure error={query.error} retry={query.refetch} />
      {query.isLoading && <Spin />}
      {query.data !== undefined && children(query.data)}
    </>
  );
}
