// Takes a study out of an open history once it is withdrawn or another patient's.
import { useQuery } from '@tanstack/react-query';
import { Alert, Button } from 'antd';
import { useEffect, useState } from 'react';
import { api, BACKGROUND, call } from '../../api/client';
import { onClosure } from '../../api/closures';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { type Study, useTargets } from './studies';

const REASONS = ['moved', 'unlinked'];
const WATCH_MS = 15_000;

export function useHistoryChanges(patient: string, stamp?: string | null) {
  const { isLocked } = useSession();
  return useQuery({
    queryKey: ['history-changes', stamp],
    queryFn: () => call(api.POST('/patients/history/changes', { body: { patient, stamp: stamp ?? '' }, ...BACKGROUND })),
    enabled: !!stamp && !isLocked,
    refetchInterval: WATCH_MS,
    refetchOnWindowFocus: true,
  }).data;
}

/** The listed studies that have moved since `readAt`. A lookup is audited and budgeted, so only the user repeats it. */
export function useMovedStudies(listed: Study[], readAt: number, removed: string[] = []): Study[] {
  const [movedAt, setMovedAt] = useState<Record<string, number>>({});
  useEffect(() => onClosure(({ study, reason }) => {
    if (REASONS.includes(reason)) setMovedAt(old => ({ ...old, [study]: performance.now() }));
  }), []);
  return listed.filter(it => (movedAt[it.study_uid] ?? 0) > readAt || removed.includes(it.record));
}

export function MovedStudies({ studies, isRevised, isPartlyWatched, onRefresh }: { studies: Study[]; isRevised: boolean; isPartlyWatched: boolean; onRefresh: () => unknown }) {
  const [{ t }, targetOf] = [useText(), useTargets()];
  const names = studies.map(it => <p key={it.record}>{targetOf(it).title} · {it.site_name}</p>);
  const action = <Button size="small" onClick={() => onRefresh()}>{t('refreshHistory')}</Button>;
  if (!studies.length) return isRevised || isPartlyWatched ? <Alert type="info" showIcon title={t(isRevised ? 'historyRevised' : 'historyPartlyWatched')} action={action} /> : null;
  return <Alert type="error" showIcon title={t('studiesMoved')} description={names} action={action} />;
}
