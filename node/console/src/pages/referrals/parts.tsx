// What the pages of referrals share.
import { useQuery } from '@tanstack/react-query';
import { Checkbox } from 'antd';
import { api, call, type Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { Field } from '../../components/form';
import { formatDate } from '../../format';
import { useText } from '../../i18n';
import { studyOf } from '../consultation/summary';

export type Referral = Schema['PatientReferral'];
export type Summary = Schema['ReferralSummary'];
export type Study = Schema['ConsultedStudy'];

/** Begins the key of every query that a step outdates. */
export const REFERRALS = 'referrals';
export const POLL_MS = 5000;
export const [LINE_CHARS_MAX, TEXT_CHARS_MAX] = [200, 4000];

export const labelOf = (it: Study) => `${formatDate(it.study_date)} ${studyOf(it)}`;
export const appointmentOf = (it: Schema['ReferralAppointment']) => `${formatDate(it.date)} ${it.time} · ${it.place}`;

export const useReferralForm = (body: Schema['ReferralSubject']) =>
  useQuery({ queryKey: ['referral-form', body], queryFn: () => call(api.POST('/patient-referrals/form', { body })) });

export function StudiesField({ studies }: { studies: Study[] }) {
  const { t } = useText();
  return (
    <Field name="studies" label="referralStudies" extra={t(studies.length ? 'referralStudiesHelp' : 'referralNoStudies')}>
      <Checkbox.Group options={studies.map(it => ({ value: it.study_uid, label: labelOf(it) }))} />
    </Field>
  );
}

/** For an appointment that is called off. */
export function TelephonePatient({ of: { booking } }: { of: Referral }) {
  const { t } = useText();
  return booking?.reminded ? <Notice type="warning" title={t('slotTelephone', { phone: booking.patient_phone ?? '' })} /> : null;
}

export const isPressing = (it: Schema['BookingNews']) => ['critical', 'critical-corrected', 'retracted', 'overdue'].includes(it.kind);
export const hasCriticalNews = (summary: Summary) => !!summary.news?.some(news => news.kind === 'critical');
export const hasResult = (summary: Summary) => summary.outgoing && summary.state === 'completed';

export function Tags({ of }: { of: Summary }) {
  const { t, term } = useText();
  return (
    <span className="row">
      {!(of.state === 'accepted' && of.slot) && <span className="tag">{term('referralState', of.state)}</span>}
      {of.slot && <span className={['requested', 'confirmed', 'attended'].includes(of.slot) ? 'tag' : 'tag caution'}>{term('slotState', of.slot)}</span>}
      {of.news?.map((it, index) => <span key={index} className={isPressing(it) ? 'tag alarm' : 'tag'}>{term('bookingNews', it.kind)}</span>)}
      {of.urgency !== 'routine' && <span className="tag alarm">{term('urgency', of.urgency)}</span>}
      {of.needs_attention && <span className="tag own">{t('referralNews')}</span>}
      {of.in_doubt && <span className="tag alarm">{t('referralDoubt')}</span>}
      {of.undelivered && <span className="tag alarm">{t('referralUndelivered')}</span>}
    </span>
  );
}
