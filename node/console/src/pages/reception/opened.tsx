// The patient's page, opened at the examination of the registration that was clicked.
import { Notice } from '../../components/feedback';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { PatientPage } from '../patients/page';
import type { Study } from '../patients/studies';
import { type Booking, wordsOf } from './list';

export function OpenedBooking({ of }: { of: Booking }) {
  const [{ t }, { site }] = [useText(), useSession().session.user];
  const { studies = [], form, procedure, prompt } = of;
  const [study] = studies.map((study_uid): Study => ({
    study_uid, site, site_name: '', study_date: form.date ?? '', description: procedure, here: true,
    record: study_uid, revision: 0, modalities: [], body_region: '', objects: 0, state: '', copy_here: false, certified: false,
  }));
  return (
    <>
      {!study && of.has_unmatched_study && <Notice type="warning" title={t('bookingMaybePerformed', wordsOf(of))} />}
      {!study && !of.has_unmatched_study && prompt !== 'undecided' && <Notice type="info" title={t('bookingNotPerformed', wordsOf(of))} />}
      {studies.length > 1 && <Notice type="warning" title={t('bookingSeveralStudies', { count: studies.length })} />}
      <PatientPage patient={form.patient ?? ''} study={study} orders={prompt === 'undecided' && !study ? [form.item ?? ''] : undefined} />
    </>
  );
}
