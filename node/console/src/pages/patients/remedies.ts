// Which steps overcome a refusal, under the federation's default rules.
import type { Schema } from '../../api/client';
import { recognised } from '../../i18n/decode';

/** The simplest comes first. */
const REMEDIES = ['retry', 'encounter', 'colleague', 'code', 'study-code', 'lift', 'doctor', 'emergency'] as const;
export type Remedy = (typeof REMEDIES)[number];

// What this node adds to the holder's `no-basis`, or says without asking it. A refusal carries these messages in English only.
export const OPTED_OUT = 'access.opted_out';
export const REVOKED_HERE = 'requests.to_allow_again_patient';
export const DENIED_AT = 'access.patient_withdrew_consent_at';
const DENIALS = [DENIED_AT, 'health.denial_in_custody'];
const BEING_LIFTED = 'access.denial_applies_until_revocation';

/** The errors of stricter privacy, for which emergency access is never suggested. */
export const SELF_DECLARED = ['policy.look_budget_used', 'policy.foreign_patient_id'];

/** Remedies, and the reason and error codes that each of them overcomes. */
const TABLE: [Remedy[], string[]][] = [
  [['encounter', 'code', 'emergency'], [
    'no-basis', 'grant-not-by-patient', 'grant-uncertified', 'grant-ended', 'grant-unproven', 'grant-other-purpose', 'grant-other-study',
    'grant-other-site', 'access.copy_closed', 'access.closed_after_fetch',
  ]],
  [['code', 'emergency'], ['grant-revoked', 'sensitive', REVOKED_HERE]],
  [['study-code'], ['hidden', 'identity-conflict']],
  [['lift', 'emergency'], ['patient-denied', 'disclosure.opted_out']],
  [['encounter', 'doctor', 'emergency'], ['policy.lookup_denied']],
  [['colleague', 'code'], SELF_DECLARED],
  [['doctor'], ['role-not-allowed']],
  [['retry', 'emergency'], ['stale', 'not-released', 'pacs-unconfirmed', 'pacs-retrieved', 'revision-gone', BEING_LIFTED]],
  // A hospital's own rule may except emergencies, and they do not wait for a corrected study's new record.
  [['emergency'], ['time-untrusted', 'holder-restored', 'fetch-limit', 'rule-forbids', 'identity-review']],
  [['retry'], [
    'pacs-retrieving', 'pacs-unavailable', 'store-unavailable', 'access.incomplete', 'console.unreachable', 'disclosure.copy_incomplete',
    'disclosure.holder_unreachable', 'disclosure.incomplete', 'disclosure.transfer_failed', 'holder.not_here', 'transfer.cancelled',
  ]],
  [[], [
    'withdrawn', 'rejected', 'pacs-failed', 'list-cut', 'rule-error', 'requester-mismatch', 'research-identified', 'break-glass-unconfirmed',
    'break-glass-budget', 'break-glass-purpose', 'access.other_patient', 'access.uid_collision', 'disclosure.holder_inactive',
  ]],
];
export const REMEDIES_BY_CODE = new Map(TABLE.flatMap(([remedies, codes]) => codes.map(code => [code, remedies] as const)));
/** An unknown cause must not hide emergency access. */
const OTHERWISE: Remedy[] = ['retry', 'emergency'];

export interface Situation {
  isTreating: boolean;
  /** An encounter would open the ordinary studies of other hospitals, and the user has none. */
  lacksEncounter: boolean;
  mayEnterCode: boolean;
  mayBreakGlass: boolean;
  isOwn?: boolean;
  isRestricted?: boolean;
}

const NO_ANSWER = ['access.holder_cannot_reached', 'access.timed_out_waiting_for'];

/** Whether the holder's node did not answer at all. A transfer gives that only as the cause of its failure. */
export function isUnreachable({ code, coded_message: coded }: Schema['Problem']): boolean {
  const saysSo = (message: Schema['Message']): boolean => NO_ANSWER.includes(message.code ?? '') || message.parameters.some(saysSo);
  return code === 'disclosure.holder_unreachable' || (!!coded && saysSo(coded));
}

/** A denial takes the place of the missing consent that it looks like. */
export function causesOf({ code, refusal }: Schema['Problem']): string[] {
  const reasons = refusal?.reasons ?? [];
  const [ruled, said] = [reasons.flatMap(it => it.code ?? []), reasons.map(it => (it.code ? '' : recognised(it.message).code ?? ''))];
  const denial = said.some(it => DENIALS.includes(it)) ? 'patient-denied' : said.find(it => it === BEING_LIFTED);
  if (denial) return [denial, ...ruled.filter(it => it !== 'no-basis' && !it.startsWith('grant-'))];
  return ruled.length ? ruled : [said.includes(REVOKED_HERE) ? REVOKED_HERE : code];
}

/** The patient has only not been asked yet, which is the ordinary first step. */
export const awaitsConsent = (problem: Schema['Problem']) => causesOf(problem).every(cause => cause === 'no-basis');

/** The steps that this user can take, and that overcome every cause. */
export function remediesFor(problem: Schema['Problem'], it: Situation): Remedy[] {
  const causes = causesOf(problem);
  const isOpen: Record<Remedy, boolean> = {
    retry: true,
    encounter: problem.code === 'policy.lookup_denied' ? it.isTreating : it.lacksEncounter && !it.isRestricted && !it.isOwn,
    colleague: true,
    code: it.mayEnterCode && !it.isOwn,
    'study-code': it.mayEnterCode && !it.isOwn,
    lift: true,
    doctor: !it.isTreating,
    emergency: it.mayBreakGlass && !it.isOwn,
  };
  const overcomes = (remedy: Remedy) => causes.every(code => (REMEDIES_BY_CODE.get(code) ?? OTHERWISE).includes(remedy));
  // A consent that is about to be certified is the missing basis.
  const isComing = causes.includes('grant-uncertified') && overcomes('code');
  return REMEDIES.filter(remedy => (remedy === 'retry' && isComing) || (isOpen[remedy] && overcomes(remedy)));
}
