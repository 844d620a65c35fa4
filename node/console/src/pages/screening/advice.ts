// What to do about an examination's warnings, and whom to call.
import { useQuery } from '@tanstack/react-query';
import { api, BACKGROUND, call } from '../../api/client';
import { useFullNames } from '../../components/people';
import { useText } from '../../i18n';
import { hasDanger } from './alert';
import { SCREENING, type Sheet } from './contrast';

/** One line, while the examination is still to come. The telephone numbers are those of its registration, if it has one. */
export function useAdvice(of: Sheet): string | undefined {
  const { t } = useText();
  const isDue = !!of.alert.warnings.length && !of.given && (of.state ? of.state === 'scheduled' : of.may_answer);
  const { data } = useQuery({
    queryKey: [SCREENING, 'registrations'],
    queryFn: () => call(api.GET('/bookings', BACKGROUND)),
    enabled: isDue && !!of.accession,
  });
  const nameOf = useFullNames([]);
  if (!isDue) return undefined;
  const form = data?.items.find(booking => booking.accession === of.accession)?.form;
  const doctor = [form?.clinician && nameOf(form.clinician), form?.phone].filter(Boolean).join(' ');
  const contacts = [doctor && `${t('bookingClinician')} ${doctor}`, form?.patient_phone && `${t('bookingPatientPhone')} ${form.patient_phone}`];
  const step = t(hasDanger(of.alert) ? 'screeningAskDoctor' : 'screeningAskPatient');
  return `${step} ${contacts.filter(Boolean).join(' · ')}`.trim();
}
