// Shows errors, notices and the loading state.
import type { UseQueryResult } from '@tanstack/react-query';
import { Alert, type AlertProps, Button, Spin } from 'antd';
import type { ReactNode } from 'react';
import { isAmbiguousPatient, problemOf } from '../api/client';
import { useText } from '../i18n';
import { hasEnglish } from '../i18n/decode';
import type { Message } from '../i18n/message';
import { Readable } from './technical';

/** A message that the server wrote, in the page's language. */
export function Said({ text }: { text?: Message | null }) {
  return <Readable text={useText().say(text ?? '')} />;
}

/** Errors whose cause only the server's message gives. */
const PARTICULAR = /^(device\.(rejected|tls_)|consultation\.(invalid|not_eligible)|\w+\.no_contract|document\.invalid_text|input\.in_custody|request\.|setup\.cannot_copy)/;
/** Errors whose sentence says all that a user needs. */
const COMPLETE = /^((account|auth|break_glass)\.|console\.unreachable$|consultation\.no_contract$)/;

/** The error's sentence, then its particulars. Those that have no translation, such as a compiler's, are diagnostics. */
export function Explanation({ error }: { error: unknown }) {
  const { t, term, terms, explain, say, language } = useText();
  const problem = problemOf(error);
  const { code, field, message, coded_message: coded } = problem;
  if (code === 'consultation.incomplete') return <div>{t('fieldsMissing', { fields: terms('caseField', coded?.parameters[0]?.text.split(', ') ?? []) })}</div>;
  if (code === 'consultation.invalid') {
    // The reason is the whole message. The API's name for a field means nothing to a user, so only a label precedes it.
    // `to` is a hospital in a referral, and a person in a telephone call.
    const label = field === 'to' ? '' : term('caseField', field ?? '', '');
    const why = say(coded?.parameters[2] ?? message.slice(`${field}: `.length));
    const reason = !label ? why : language === 'zh' ? `${label}：${why}` : message;
    if (language === 'en' || !hasEnglish(reason)) return <div>{reason.charAt(0).toUpperCase() + reason.slice(1)}</div>;
  }
  const text = code === 'request.invalid_field' && field === 'file' ? t('fileRefused') : explain(problem);
  // The browser's own messages are not the server's, and have no translation.
  const particulars = code.startsWith('console.') ? message : say(coded ?? message);
  if (COMPLETE.test(code) || text.includes(particulars)) return <div><Readable text={text} /></div>;
  // A list of issuers is a diagnostic in any language.
  const isTranslated = language === 'zh' && !isAmbiguousPatient(error) && particulars !== message && !hasEnglish(particulars);
  return (
    <div>
      <span>{text}</span>
      {isTranslated ? <p className="written"><Readable text={particulars} /></p> : (
        <details className="muted" open={PARTICULAR.test(code)}><summary>{t('details')}</summary><samp className="written">{particulars}</samp></details>
      )}
    </div>
  );
}

export function Failure({ error, retry }: { error: unknown; retry?: () => unknown }) {
  const { t } = useText();
  if (!error) return null;
  const action = retry && <Button size="small" onClick={() => retry()}>{t('retry')}</Button>;
  return <Alert type="error" showIcon title={<Explanation error={error} />} action={action} />;
}

/** `lines` may be messages of the server. */
export function Notice({ type, title, lines = [] }: { type: AlertProps['type']; title: string; lines?: Message[] }) {
  const list = <ul className="messages">{lines.map((line, index) => <li key={index}><Said text={line} /></li>)}</ul>;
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
