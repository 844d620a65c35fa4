// Explains why a study did not open, and offers the next steps: an encounter, a code, or break-glass.
import { Alert, Button, Checkbox, Input } from 'antd';
import { useAbilities } from '../../abilities';
import { api, call, problemOf } from '../../api/client';
import { useContacts } from '../../api/sites';
import { DEFAULT_TERMS, TermsFields } from '../../components/consent_fields';
import { Explanation, Failure, Notice } from '../../components/feedback';
import { ActionForm, Field } from '../../components/form';
import { StudyPicker } from '../../components/studies';
import { halfWidth } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { english } from '../../i18n/message';
import { useSession } from '../../session/state';
import { useCare, wouldEncounterHelp } from './care';
import { EncounterStatement } from './encounter';

/** Error and reason codes that a new consent resolves. */
const NEEDS_CONSENT = new Set([
  'no-basis', 'grant-not-by-patient', 'grant-revoked', 'grant-ended', 'grant-unproven', 'grant-other-purpose',
  'grant-other-study', 'grant-other-site', 'hidden', 'sensitive',
  'access.copy_closed', 'access.closed_after_fetch', 'disclosure.access_ended', 'disclosure.revoked_here',
]);

/** Those of them that an encounter cannot resolve. */
const NEEDS_CONSENT_ONLY = new Set(['grant-revoked', 'hidden', 'sensitive', 'disclosure.revoked_here']);

/** Whom the user asked, and for what. */
export interface Source {
  site: string;
  siteName: string;
  uid?: string;
  isRestricted?: boolean;
}

export function RefusalNotice({ error }: { error: unknown }) {
  const { t, term, explain } = useText();
  const problem = problemOf(error);
  const { refusal } = problem;
  if (!refusal) return <Alert type="error" showIcon title={t('notOpened')} description={<Explanation error={error} />} />;
  // This node has refused by itself, and its first reason only repeats the error.
  if (['disclosure.opted_out', 'disclosure.revoked_here'].includes(problem.code)) {
    return <Notice type="warning" title={explain(problem)} lines={refusal.reasons.slice(1).map(it => it.coded_message ?? it.message)} />;
  }
  const lines = [
    ...(refusal.reasons.some(({ code }) => code) ? [] : [explain(problem)]),
    ...refusal.reasons.map(({ code, message, coded_message }) => term('reason', code ?? '', '') || (coded_message ?? message)),
    ...(refusal.retry_in_s ? [t('retryIn', { seconds: refusal.retry_in_s })] : []),
  ];
  return <Notice type="warning" title={t('refusedBy', { site: refusal.by })} lines={[...new Map(lines.map(it => [english(it), it])).values()]} />;
}

export function Refusal({ error, source, retry }: { error: unknown; source: Source; retry: (purpose: string) => void }) {
  const care = useCare();
  const { may, isTreating } = useAbilities();
  const problem = problemOf(error);
  const codes = [problem, ...(problem.refusal?.reasons ?? [])].map(({ code }) => code ?? '');
  const needsConsent = codes.some(code => NEEDS_CONSENT.has(code));
  const isOrdinary = !source.isRestricted && !codes.some(code => NEEDS_CONSENT_ONLY.has(code));
  const offersNotice = needsConsent && isOrdinary && wouldEncounterHelp(care);
  const offersEncounter = offersNotice || (isTreating && problem.code === 'policy.lookup_denied');
  // Neither the holder nor emergency access can help with these.
  if (['account.approval_required', 'account.export_refused'].includes(problem.code)) return <Failure error={error} />;
  const again = () => retry(care.purpose);
  return (
    <div className="stack steps">
      <RefusalNotice error={error} />
      {needsConsent && may('consents') && <CodeEntry submit="codeAndOpen" study={source.uid} onRecorded={retry} />}
      {offersEncounter && <EncounterStatement withNotice={offersNotice} onOpened={again} />}
      <LastResort site={source.site} siteName={source.siteName} retry={again} />
    </div>
  );
}

export function LastResort({ site, siteName, retry }: Source & { retry: () => void }) {
  const { contactOf } = useContacts();
  const { t } = useText();
  const { breakGlass } = useCare();
  const { may } = useAbilities();
  return (
    <div className="row">
      <Button onClick={retry}>{t('retry')}</Button>
      {may('break-glass') && <Button danger onClick={() => breakGlass(site)}>{t('breakGlass')}</Button>}
      <p className="muted">{t('lastResort', { site: contactOf(site, siteName) })}</p>
    </div>
  );
}

interface CodeProps {
  submit: TextKey;
  /** If it is unknown, the user chooses the one that the slip names. */
  study?: string;
  onRecorded: (purpose: string) => void;
}

export function CodeEntry({ submit, study, onRecorded }: CodeProps) {
  const { t } = useText();
  const { patient, purpose, setPurpose } = useCare();
  const to_site = useSession().session.user.site;
  async function redeem(values: { code: string; purpose: string; days: number; oneStudy?: boolean; study?: string }) {
    const named = values.oneStudy ? study : values.study;
    const terms = { patient, to_site, purpose: values.purpose, days: values.days, study: named };
    await call(api.POST('/consents', { body: { code: halfWidth(values.code), terms } }));
    setPurpose(values.purpose);
    onRecorded(values.purpose);
  }
  return (
    <ActionForm submit={submit} action={redeem} initial={{ ...DEFAULT_TERMS, purpose }}>
      <Field name="code" label="code" extra={t('codeTerms')} required><Input autoFocus /></Field>
      <TermsFields />
      {study
        ? <Field name="oneStudy" valuePropName="checked"><Checkbox>{t('oneStudy')}</Checkbox></Field>
        : <Field name="study" label="study" extra={t('slipStudyHelp')}><StudyPicker allowClear isElsewhere patient={patient} placeholder={t('allStudies')} /></Field>}
    </ActionForm>
  );
}
