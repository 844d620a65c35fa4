// Where the images that were read are, if a contract leaves them with the requester, and their return for a dispute.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button } from 'antd';
import { api, BACKGROUND, call } from '../../api/client';
import type { Case } from '../../api/consultation';
import { Failure, Notice } from '../../components/feedback';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';

const PROGRESS_MS = 2_000;

export function PinnedEvidence({ of }: { of: Case }) {
  const { t } = useText();
  const { isLocked } = useSession();
  const params = { path: { id: of.summary.id } };
  const query = useQuery({
    queryKey: ['pinned-evidence', of.summary.id, of.timeline.length],
    queryFn: () => call(api.GET('/consultations/{id}/pinned-evidence', { ...BACKGROUND, params })),
    enabled: !isLocked && of.reports.length > 0,
    refetchInterval: ({ state }) => state.data?.may_reclaim ? PROGRESS_MS : false,
  });
  const reclaim = useMutation({
    mutationFn: () => call(api.POST('/consultations/{id}/pinned-evidence/returns', { params })),
    onSettled: () => query.refetch(),
  });
  if (!query.data?.items.length) return null;
  const { items, may_reclaim: mayReclaim } = query.data;
  const has = (place: string) => items.some(it => it.place === place);
  return (
    <>
      <Notice type={has('unavailable') ? 'warning' : 'info'} title={t('pinnedEvidence')} lines={items.map(it => it.text)} />
      {mayReclaim && <div><Button loading={reclaim.isPending || has('returning')} onClick={() => reclaim.mutate()}>{t('reclaimEvidence')}</Button></div>}
      <Failure error={reclaim.error} />
    </>
  );
}
