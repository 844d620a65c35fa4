// Explains why a study did not open, and offers the steps that will open it, the simplest first.
import { Alert, Button, Checkbox, Input } from 'antd';
import { useContext } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, problemOf, type Schema } from '../../api/client';
import { useContacts } from '../../api/sites';
import { DEFAULT_TERMS, TermsFields } from '../../components/consent_fields';
import { Explanation, Failure, Notice } from '../../components/feedback';
import { ActionForm, Field } from '../../components/form';
import { StudyPicker } from '../../components/studies';
import { halfWidth } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { recognised } from '../../i18n/decode';
import { english } from '../../i18n/message';
import { useSession } from '../../session/state';
import { type Care, CareContext, isNotShared, useCare, wouldEncounterHelp } from './care';
import { EncounterStatement } from './encounter';
import { LookConfirmation } from './look_confirmation';
import { awaitsConsent, causesOf, DENIED_AT, isUnreachable, OPTED_OUT, remediesFor, type Remedy, REVOKED_HERE } from './remedies';

/** Their full sentences ask for a code, where an encounter may do. */
const SHORTENED = ['grant-ended', 'grant-not-by-patient'];
const OWN_REFUSALS: Record<string, string> = { [OPTED_OUT]: 'disclosure.opted_out', [REVOKED_HERE]: 'disclosure.revoked_here' };

/** Whom the user asked, and for what. */
export interface Source {
  site: string;
  siteName: string;
  uid?: string;
  isOwn?: boolean;
  isRestricted?: boolean;
}

export function RefusalNotice({ error }: { error: unknown }) {
  const { t, term, explain } = useText();
  const hasRemedies = !!useContext(CareContext);
  const problem = problemOf(error);
  const { refusal } = problem;
  if (!refusal) return <Alert type="error" showIcon title={t('notOpened')} description={<Explanation error={error} />} />;

  function sentence({ code, message, coded_message: coded }: Schema['RefusalReason']) {
    const said = code ? {} : recognised(message);
    if (hasRemedies && said.code === DENIED_AT) return t('deniedAt', { site: said.subject ?? '' });
    if (hasRemedies && code === 'no-basis') return t('noConsent');
    return term(hasRemedies && SHORTENED.includes(code ?? '') ? 'reasonName' : 'reason', code ?? '', '') || (coded ?? message);
  }

  // This node has refused by itself, so its first reason is the title.
  const own = OWN_REFUSALS[recognised(refusal.reasons[0]?.message ?? '').code ?? ''];
  if (own) {
    return <Notice type="warning" title={explain({ code: own, message: '' })} lines={[...new Set(refusal.reasons.slice(1).map(sentence))]} />;
  }
  const isRoutine = hasRemedies && awaitsConsent(problem);
  const lines = [
    ...(refusal.reasons.some(({ code }) => code) ? [] : [explain(problem)]),
    ...refusal.reasons.filter(({ code }) => !code || (!isRoutine && causesOf(problem).includes(code))).map(sentence),
    ...(refusal.retry_in_s ? [t('retryIn', { seconds: refusal.retry_in_s })] : []),
  ];
  const title = t(isRoutine ? 'consentNeeded' : 'refusedBy', { site: refusal.by });
  return <Notice type={isRoutine ? 'info' : 'warning'} title={title} lines={[...new Map(lines.map(it => [english(it), it])).values()]} />;
}

/** The holder's refusal confirms what the history says. */
export const isConfined = (error: unknown, care: Care, source: Source) =>
  isNotShared(care, source) && causesOf(problemOf(error)).includes('rule-forbids');

export function useRemedies(error: unknown, source: Source) {
  const care = useCare();
  const { may, isTreating } = useAbilities();
  const user = { isTreating, lacksEncounter: wouldEncounterHelp(care, source), mayEnterCode: may('consents'), mayBreakGlass: may('break-glass') };
  return remediesFor(problemOf(error), { ...user, ...source });
}

export function Refusal({ error, source, retry }: { error: unknown; source: Source; retry: (purpose: string) => void }) {
  const { t, term } = useText();
  const care = useCare();
  const remedies = useRemedies(error, source);
  const problem = problemOf(error);
  // Neither the holder nor emergency access can help with these.
  if (['account.approval_required', 'account.export_refused'].includes(problem.code)) return <Failure error={error} />;
  const has = (remedy: Remedy) => remedies.includes(remedy);
  if (isConfined(error, care, source)) {
    return (
      <div className="stack steps">
        <Notice type="warning" title={term('objection', 'not-shared')} lines={[t('notSharedHelp')]} />
        <LastResort {...source} hasEmergency={has('emergency')} />
      </div>
    );
  }
  const again = () => retry(care.purpose);
  if (isUnreachable(problem)) return <Unreachable source={source} retry={again} />;
  const code = remedies.findIndex(it => it === 'code' || it === 'study-code');
  return (
    <div className="stack steps">
      <RefusalNotice error={error} />
      {has('retry') && <div><Button type="primary" onClick={again}>{t('retry')}</Button></div>}
      {has('encounter') && <EncounterStatement withNotice={problem.code !== 'policy.lookup_denied'} onOpened={again} />}
      {has('colleague') && <LookConfirmation onConfirmed={again} />}
      {code >= 0 && (
        <details className="remedy" open={code === 0 || care.reliesOnConsent}>
          <summary>{t('remedyCode')}</summary>
          <p className="muted">{t(has('code') ? 'remedyCodeHelp' : 'remedyStudyCodeHelp', { site: source.siteName })}</p>
          <CodeEntry key={remedies[code]} submit="codeAndOpen" study={source.uid} isForOneStudy={has('study-code')} onRecorded={retry} />
        </details>
      )}
      {has('lift') && <p>{t('remedyLift')}</p>}
      {has('doctor') && <p>{t('remedyDoctor')}</p>}
      <LastResort {...source} hasEmergency={has('emergency')} retry={has('retry') ? undefined : again} />
    </div>
  );
}

/** It is neutral if the page already warns of that hospital. */
function Unreachable({ source: { site, siteName }, retry }: { source: Source; retry: () => void }) {
  const { t } = useText();
  const { contactOf } = useContacts();
  const type = useCare().absentSites.includes(site) ? 'info' : 'warning';
  const help = t('holderUnreachableHelp', { site: contactOf(site, siteName) });
  const action = <Button type="primary" onClick={retry}>{t('retry')}</Button>;
  return <Alert type={type} showIcon title={t('holderUnreachable', { site: siteName })} description={help} action={action} />;
}

/** `retry` is for a cause that somebody else has removed meanwhile. */
export function LastResort({ site, siteName, isOwn, hasEmergency, retry }: Source & { hasEmergency: boolean; retry?: () => void }) {
  const [{ t }, { contactOf }, { breakGlass }] = [useText(), useContacts(), useCare()];
  if (isOwn && !retry) return null;
  return (
    <div className="stack tight">
      <p className="muted">
        {!isOwn && t('lastResort', { site: contactOf(site, siteName) })}
        {retry && <Button type="link" size="small" onClick={retry}>{t('remedyDone')}</Button>}
      </p>
      {hasEmergency && <div className="row"><Button onClick={() => breakGlass(site)}>{t('breakGlass')}</Button><span className="muted">{t('remedyEmergency')}</span></div>}
    </div>
  );
}

interface CodeProps {
  submit: TextKey;
  /** If it is unknown, the user chooses the one that the slip names. */
  study?: string;
  isForOneStudy?: boolean;
  onRecorded: (purpose: string) => void;
}

export function CodeEntry({ submit, study, isForOneStudy, onRecorded }: CodeProps) {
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
    <ActionForm submit={submit} action={redeem} initial={{ ...DEFAULT_TERMS, purpose, oneStudy: isForOneStudy }}>
      <Field name="code" label="code" extra={t('codeTerms')} required><Input autoFocus /></Field>
      <TermsFields />
      {study
        ? <Field name="oneStudy" valuePropName="checked"><Checkbox>{t('oneStudy')}</Checkbox></Field>
        : <Field name="study" label="study" extra={t('slipStudyHelp')}><StudyPicker allowClear isElsewhere patient={patient} placeholder={t('allStudies')} /></Field>}
    </ActionForm>
  );
}
