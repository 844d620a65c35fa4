// Gives the warnings and asks the screening questions in a booking form. The answers are saved after the booking, so they never block it.
import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Form } from 'antd';
import { useEffect, useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { FormWarning } from '../../components/form';
import { halfWidth } from '../../format';
import { useText } from '../../i18n';
import { AlertNotice, withoutReaction } from './alert';
import { SCREENING, type Sheet } from './contrast';
import { formOf, initialOf, presentReplies, QuestionField, QUESTIONS, type Replies } from './questions';

/** So that the 8 of 88 raises no warning. */
const TYPING_MS = 500;

function useTypedEgfr() {
  const typed = Form.useWatch<number | null | undefined>('egfr');
  const [settled, setSettled] = useState<number>();
  useEffect(() => {
    const timer = setTimeout(() => setSettled(typeof typed === 'number' && typed >= 0 ? Math.floor(typed) : undefined), TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  return settled;
}

/** It shows nothing until an examination is named, or where screening is off. */
function BookingQuestions(planned: Schema['PlannedExamination']) {
  const { t } = useText();
  const body = { ...planned, egfr: useTypedEgfr() };
  const { data: latest, isError } = useQuery({
    queryKey: [SCREENING, 'questions', body],
    queryFn: async () => ({ ...(await call(api.POST('/screenings/questions', { body }))), patient: body.patient }),
    enabled: !!body.examination,
    placeholderData: keepPreviousData,
  });
  // The questions stay if a later check fails.
  const [data, setData] = useState(latest);
  if (latest && latest !== data) setData(latest);
  const asked = QUESTIONS.filter(question => data?.questions.includes(question));
  const unchecked = isError && <FormWarning><Notice type="warning" title={t('screeningFormUnchecked')} /></FormWarning>;
  if (!body.examination || !data || !asked.length) return unchecked;
  // A referral's pages show the recorded reactions themselves.
  const alert = body.to ? withoutReaction(data.alert) : data.alert;
  return (
    <section aria-label={t('screening')}>
      {unchecked || (data.patient === body.patient && <FormWarning><AlertNotice of={alert} /></FormWarning>)}
      <p className="form-note"><strong>{t('screening')}</strong> <span className="muted">{t('screeningWhileBooking')}</span></p>
      <div className="pair">{asked.map(name => <QuestionField key={name} name={name} />)}</div>
    </section>
  );
}

/** Without a `returning` patient, a whole resident ID number says whose records to read. */
export function RegistrationQuestions({ returning }: { returning?: string }) {
  const number = halfWidth(Form.useWatch<string | undefined>('resident_id') ?? '');
  const patient = returning ?? (/^\d{17}[\dX]$/i.test(number) ? `resident:${number}` : undefined);
  const examination = Form.useWatch<string | undefined>('item');
  const sex = Form.useWatch<string | undefined>('sex');
  const born = Form.useWatch<string | undefined>('birth_date');
  return <BookingQuestions examination={examination} sex={sex} birth_date={halfWidth(born ?? '')} patient={patient} />;
}

interface ReferralProps {
  patient: string;
  person: Schema['PatientDetails'];
  /** What has no field in the form. */
  fixed?: { to: string; item?: string };
}

export function ReferralQuestions({ patient, person, fixed }: ReferralProps) {
  const to = Form.useWatch<string | undefined>('to') ?? fixed?.to;
  const kind = Form.useWatch<string | undefined>('kind');
  const item = Form.useWatch<string | undefined>('item');
  const wanted = Form.useWatch<string | undefined>('wanted');
  return to ? <BookingQuestions examination={fixed?.item || item || wanted} sex={person.sex} birth_date={person.birth_date} to={to} kind={kind} patient={patient} /> : null;
}

/** Separates a form's answers from its other values. */
export function splitReplies<Values extends object>(values: Values & Replies) {
  const isReply = ([name]: [string, unknown]) => QUESTIONS.some(question => question === name);
  const entries = Object.entries(values);
  const replies: Replies = Object.fromEntries(entries.filter(isReply));
  return { replies, rest: Object.fromEntries(entries.filter(entry => !isReply(entry))) as Values };
}

const differs = (replies: Replies, before: Replies) => QUESTIONS.some(question => question in replies && (replies[question] ?? null) !== (before[question] ?? null));
const hasSucceeded = (saving: Promise<unknown>) => saving.then(() => true, () => false);

async function answerRegistration({ accession, form: { patient = '' } }: Schema['Booking'], replies: Replies) {
  const { waiting } = await call(api.POST('/screenings/patient', { body: { patient } }));
  const sheet = waiting.find(order => order.accession === accession);
  if (!sheet) throw new Error('the registration is not waiting');
  await call(api.PUT('/screenings/{id}/answers', { params: { path: { id: sheet.id } }, body: { ...formOf(replies), patient, from_booking: true } }));
}

/** False if there were answers, and they could not be saved. */
export async function saveForRegistration(booking: Schema['Booking'], replies: Replies) {
  return !differs(replies, {}) || hasSucceeded(answerRegistration(booking, replies));
}

/** The same for a referral. `shown` is the sheet from which the form started, unless the referral is new. */
export async function saveForReferral(id: string, replies: Replies, shown?: Sheet) {
  const before = shown ? presentReplies(shown) : {};
  if (!differs(replies, initialOf(before))) return true;
  const body = { ...formOf({ ...before, ...replies }), version: shown?.answered?.answers.version };
  return hasSucceeded(call(api.PUT('/patient-referrals/{id}/screening', { params: { path: { id } }, body })));
}
