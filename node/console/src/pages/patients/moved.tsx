// Takes a study out of an open history once its preview, report or viewer learns that it is another patient's.
import { Alert, Button } from 'antd';
import { useEffect, useState } from 'react';
import { onClosure } from '../../api/closures';
import { useText } from '../../i18n';
import { type Study, useTargets } from './studies';

const REASONS = ['moved', 'unlinked'];

/** The listed studies that have moved since `readAt`. A lookup is audited and budgeted, so only the user repeats it. */
export function useMovedStudies(listed: Study[], readAt: number): Study[] {
  const [movedAt, setMovedAt] = useState<Record<string, number>>({});
  useEffect(() => onClosure(({ study, reason }) => {
    if (REASONS.includes(reason)) setMovedAt(old => ({ ...old, [study]: performance.now() }));
  }), []);
  return listed.filter(it => (movedAt[it.study_uid] ?? 0) > readAt);
}

export function MovedStudies({ studies, onRefresh }: { studies: Study[]; onRefresh: () => unknown }) {
  const [{ t }, targetOf] = [useText(), useTargets()];
  if (!studies.length) return null;
  const names = studies.map(it => <p key={it.record}>{targetOf(it).title} · {it.site_name}</p>);
  const action = <Button size="small" onClick={() => onRefresh()}>{t('refreshHistory')}</Button>;
  return <Alert type="error" showIcon title={t('studiesMoved')} description={names} action={action} />;
}
