// The critical findings of a case's study that were raised outside the case.
import { useQuery } from '@tanstack/react-query';
import { api, BACKGROUND, call } from '../../api/client';
import type { Case } from '../../api/consultation';
import { TOPICS } from '../../api/topics';
import { useSession } from '../../session/state';

export function useOutsideFindings({ summary: { id }, outgoing }: Case) {
  const { isLocked } = useSession();
  return useQuery({
    queryKey: [...TOPICS.findings, 'outside', id],
    queryFn: () => call(api.GET('/consultations/{id}/outside-findings', { params: { path: { id } }, ...BACKGROUND })),
    enabled: outgoing && !isLocked,
  });
}
