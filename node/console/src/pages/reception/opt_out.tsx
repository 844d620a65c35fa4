// Warns of an opt-out while the patient is still at the desk: it also stops reading at another hospital.
import { useQuery } from '@tanstack/react-query';
import { api, call } from '../../api/client';
import { useLastingNames } from '../../api/sites';
import { Notice } from '../../components/feedback';
import { useText } from '../../i18n';
import { type Booking, wordsOf } from './list';

export function OptOutWarning({ of }: { of: Booking }) {
  const { t } = useText();
  const nameOf = useLastingNames();
  const body = { patient: of.form.resident_id ? `resident:${of.form.resident_id}` : of.form.patient ?? '' };
  const { data = [], isError } = useQuery({ queryKey: ['opt-outs', of.accession], queryFn: () => call(api.POST('/consents/search', { body })) });
  const denials = data.filter(it => it.decision === 'deny' && !it.studies.length && ['denial', 'pending'].includes(it.state_code ?? ''));
  if (isError) return <Notice type="info" title={t('bookingOptOutUnknown', wordsOf(of))} />;
  if (!denials.length) return null;
  const sitesOf = (id: string) => (id === 'all treating sites' ? t('allSites') : nameOf(id));
  const lines = new Set(denials.map(it => t('bookingOptOut', { sites: sitesOf(it.to_site), author: nameOf(it.recorded_by) })));
  return <Notice type="warning" title={t('bookingOptedOut', wordsOf(of))} lines={[...lines, t('bookingOptOutHelp')]} />;
}
