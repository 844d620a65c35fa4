// Explains why a study did not open, and offers the next step.
import { Alert, Button, Checkbox, Input } from 'antd';
import { api, call, problemOf, type Schema } from '../../api/client';
import { DEFAULT_TERMS, TermsFields } from '../../components/consent_fields';
import { Explanation, Notice } from '../../components/feedback';
import { ActionForm, Field } from '../../components/form';
import { halfWidth } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';

/** Error and reason codes that a new consent resolves. */
const NEEDS_CONSENT = new Set([
  'no-basis', 'grant-not-by-patient', 'grant-revoked', 'grant-ended', 'grant-unproven', 'grant-other-purpose',
  'grant-other-study', 'grant-other-site', 'hidden', 'sensitive',
  'access.copy_closed', 'access.closed_after_fetch', 'disclosure.access_ended', 'disclosure.revoked_here',
]);

interface Props {
  error: unknown;
  patient: string;
  purpose: string;
  study: Schema['HistoryStudy'];
  retry: (purpose: string) => void;
}

export function Refusal(props: Props) {
  const { error, purpose, study, retry } = props;
  const { t, term, explain } = useText();
  const problem = problemOf(error);
  const { refusal } = problem;
  const reasons = refusal?.reasons ?? [];
  const needsConsent = [problem, ...reasons].some(({ code }) => NEEDS_CONSENT.has(code ?? ''));
  const lines = [
    ...(reasons.some(({ code }) => code) ? [] : [explain(problem)]),
    ...reasons.map(({ code, message }) => term('reason', code ?? '', message)),
    ...(refusal?.retry_in_s ? [t('retryIn', { seconds: refusal.retry_in_s })] : []),
  ];
  return (
    <div className="stack">
      {refusal
        ? <Notice type="warning" title={t('refusedBy', { site: refusal.by })} lines={lines} />
        : <Alert type="error" showIcon title={t('notOpened')} description={<Explanation error={error} />} />}
      {needsConsent && <CodeEntry {...props} />}
      <div className="row spread">
        <p className="muted">{t('lastResort', { site: study.site_name })}</p>
        <Button type={needsConsent ? 'default' : 'primary'} onClick={() => retry(purpose)}>{t('retry')}</Button>
      </div>
    </div>
  );
}

function CodeEntry({ patient, purpose, study, retry }: Props) {
  const { t } = useText();
  const to_site = useSession().session.user.site;
  async function redeem(values: { code: string; purpose: string; days: number; oneStudy?: boolean }) {
    const { code, oneStudy, ...rest } = values;
    const terms = { ...rest, patient, to_site, study: oneStudy ? study.study_uid : undefined };
    await call(api.POST('/consents', { body: { code: halfWidth(code), terms } }));
    retry(values.purpose);
  }
  return (
    <ActionForm submit="codeAndOpen" action={redeem} initial={{ ...DEFAULT_TERMS, purpose }}>
      <Field name="code" label="code" extra={t('codeTerms')} required><Input autoFocus /></Field>
      <TermsFields />
      <Field name="oneStudy" valuePropName="checked"><Checkbox>{t('oneStudy')}</Checkbox></Field>
    </ActionForm>
  );
}
