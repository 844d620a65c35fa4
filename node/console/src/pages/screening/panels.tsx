// Screening on the requester's pages.
import { useQuery } from '@tanstack/react-query';
import { Card, Spin } from 'antd';
import type { ReactNode } from 'react';
import { useAbilities } from '../../abilities';
import { api, BACKGROUND, call } from '../../api/client';
import { Notice } from '../../components/feedback';
import { useEnabled } from '../../enabled';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { ContrastHistory, POLL_MS, SCREENING } from './contrast';
import { SheetAlert, SheetView } from './sheet';

function usePatientScreening(patient: string) {
  return useQuery({
    queryKey: [SCREENING, 'patient', patient],
    queryFn: () => call(api.POST('/screenings/patient', { body: { patient } })),
    enabled: useAbilities().may('consents'),
  });
}

/** `children` wait for the answer, so that a warning does not push them down. */
export function ContrastReactions({ patient, children }: { patient: string; children?: ReactNode }) {
  const { t } = useText();
  const { data, isError, isLoading, isFetched } = usePatientScreening(patient);
  return (
    <>
      {isError && <Notice type="warning" title={t('screeningUnknown')} />}
      {data && <ContrastHistory of={data.history} patient={patient} />}
      {children && (isLoading && !isFetched ? <Spin /> : children)}
    </>
  );
}

/** The patient's contrast history, and the warnings of the waiting orders. */
export function PatientAlerts({ patient }: { patient: string }) {
  const { data } = usePatientScreening(patient);
  return (
    <>
      <ContrastReactions patient={patient} />
      {data?.waiting.map(sheet => <SheetAlert key={sheet.id} of={sheet} subject={sheet.examination} />)}
    </>
  );
}

/** The answers of the patient's waiting orders. `PatientAlerts` belong above them. */
export function PatientSheets({ patient }: { patient: string }) {
  return usePatientScreening(patient).data?.waiting.map(sheet => <Card key={sheet.id} size="small"><SheetView of={sheet} /></Card>);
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
      {data && (isEnabled || data.answered) && (
        <>
          <SheetAlert of={data} />
          <Card size="small"><SheetView of={data} performer={performer} /></Card>
        </>
      )}
    </>
  );
}
