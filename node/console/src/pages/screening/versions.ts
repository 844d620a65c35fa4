// Who entered which screening answers, and which of them a registrar cannot change.
import { useQuery } from '@tanstack/react-query';
import { api, call } from '../../api/client';
import { SCREENING, type Sheet } from './contrast';

export function useVersions(of: Sheet) {
  const params = { path: { id: of.id } };
  return useQuery({
    queryKey: [SCREENING, 'versions', of.id, of.answered?.answers.version, of.referred[0]?.answers.version, of.given?.dose.version],
    queryFn: () =>
      of.state
        ? call(api.POST('/screenings/{id}/versions', { params, body: { patient: of.patient } }))
        : call(api.GET('/patient-referrals/{id}/screening/versions', { params })),
  });
}
