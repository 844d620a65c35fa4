// Screening on the requester's pages.
import { useQuery } from '@tanstack/react-query';
import { Card } from 'antd';
import { useAbilities } from '../../abilities';
import { api, BACKGROUND, call } from '../../api/client';
import { Notice } from '../../components/feedback';
import { useEnabled } from '../../enabled';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { ContrastHistory, POLL_MS, SCREENING } from './contrast';
import { SheetView } from './sheet';

/** The patient's contrast history and, unless only that is wanted, the waiting orders. */
export function PatientScreening({ patient, onlyHistory }: { patient: string; onlyHistory?: boolean }) {
  const { t } = useText();
  const { data, isError } = useQuery({
    queryKey: [SCREENING, 'patient', patient],
    queryFn: () => call(api.POST('/screenings/patient', { body: { patient } })),
    enabled: useAbilities().may('consents'),
  });
  return (
    <>
      {isError && <Notice type="warning" title={t('screeningUnknown')} />}
      {data && <ContrastHistory of={data.history} patient={patient} />}
      {!onlyHistory && data?.waiting.map(it => <Card key={it.id} size="small"><SheetView of={it} /></Card>)}
    </>
  );
}

export function useReferralSheet(id: string) {
  const { isLocked } = useSession();
  return useQuery({
    queryKey: [SCREENING, 'referral', id],
    queryFn: () => call(api.GET('/patient-referrals/{id}/screening', { params: { path: { id } }, ...BACKGROUND })),
    refetchInterval: POLL_MS,
    enabled: !isLocked,
  });
}

/** What the other hospital has sent is shown even where screening is off. */
export function ReferralScreening({ id, performer }: { id: string; performer?: string | null }) {
  const [{ t }, wasEnabled, { isLocked }] = [useText(), useEnabled()('screening'), useSession()];
  // The session may be older than the switch.
  const site = useQuery({ queryKey: [SCREENING, 'site'], queryFn: () => call(api.GET('/site/screening', BACKGROUND)), refetchInterval: POLL_MS, enabled: !isLocked });
  const isEnabled = site.data?.enabled ?? wasEnabled;
  const { data, isError } = useReferralSheet(id);
  return (
    <>
      {isError && <Notice type="warning" title={t('screeningUnknown')} />}
      {data && <ContrastHistory of={data.history} />}
      {data && (isEnabled || data.answered) && <Card size="small"><SheetView of={data} performer={performer} /></Card>}
    </>
  );
}
