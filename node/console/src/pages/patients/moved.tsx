// Takes a study out of an open history once it is withdrawn or another patient's.
import { useQuery } from '@tanstack/react-query';
import { Alert, Button } from 'antd';
import { useEffect, useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { onClosure } from '../../api/closures';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { type Study, useTargets } from './studies';
import { isBeingRegistered } from './warnings';

const REASONS = ['moved', 'unlinked'];
const WATCH_MS = 15_000;
/** While one of the patient's studies is about to be registered. */
const AWAIT_MS = 2000;

export function useHistoryChanges(patient: string, history?: Schema['History']) {
  const stamp = history?.stamp;
  const { isLocked } = useSession();
  return useQuery({
    queryKey: ['history-changes', stamp],
    queryFn: () => call(api.POST('/patients/history/changes', { body: { patient, stamp: stamp ?? '' }, ...BACKGROUND })),
    enabled: !!stamp && !isLocked,
    refetchInterval: history?.coded_missing?.some(isBeingRegistered) ? AWAIT_MS : WATCH_MS,
    refetchOnWindowFocus: true,
  }).data;
}

/** The listed studies that have moved since `readAt`. A lookup is audited and budgeted, so it is not repeated for them. */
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
