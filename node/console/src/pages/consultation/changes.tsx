// Provides the cases with critical findings, and the numbers of cases that wait.
import { useQuery } from '@tanstack/react-query';
import { createContext, type ReactNode, useContext, useMemo, useSyncExternalStore } from 'react';
import { useAbilities } from '../../abilities';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { RETRY_MS, TIMEOUT_MS, useStream } from '../../api/stream';
import { TOPICS } from '../../api/topics';
import { InAlertBar } from '../../components/alert_bar';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';

interface Changes extends Pick<Schema['CaseChanges'], 'worklist' | 'pool' | 'held' | 'alerts' | 'more_requested' | 'more_assigned'> {
  /** How far the node's clock is ahead of the browser's. */
  clockOffsetMs: number;
  isInterrupted: boolean;
}

const NONE: Changes = { worklist: 0, held: 0, alerts: [], clockOffsetMs: 0, isInterrupted: false };
const ChangesContext = createContext(NONE);

export const useChanges = () => useContext(ChangesContext);

function subscribeToVisibility(changed: () => void) {
  document.addEventListener('visibilitychange', changed);
  return () => document.removeEventListener('visibilitychange', changed);
}

export const useIsVisible = () => useSyncExternalStore(subscribeToVisibility, () => !document.hidden);

async function readAlerts() {
  const request = new AbortController();
  setTimeout(() => request.abort(), TIMEOUT_MS);
  const answer = await call(api.GET('/consultations/changes', { params: { query: { critical: true } }, ...BACKGROUND, signal: request.signal }));
  return { ...answer, clockOffsetMs: Date.parse(answer.now) - Date.now() };
}

export function CaseChanges({ children }: { children: ReactNode }) {
  const { t } = useText();
  const { isLocked, is_observer } = useSession();
  const enabled = useAbilities().may('consultations') && !isLocked && !is_observer;
  const { data, dataUpdatedAt, errorUpdatedAt } = useQuery({
    queryKey: TOPICS['case-alerts'],
    queryFn: readAlerts,
    enabled,
    refetchInterval: ({ state }) => !!state.error && RETRY_MS,
    refetchIntervalInBackground: true,
  });
  const isInterrupted = (useStream().isInterrupted || errorUpdatedAt > dataUpdatedAt) && enabled;
  const changes = useMemo(() => ({ ...(data ?? NONE), isInterrupted }), [data, isInterrupted]);
  return (
    <ChangesContext value={changes}>
      {children}
      {isInterrupted && <InAlertBar count={0}><p className="alarm-state">{t('alarmsMayBeMissing')}</p></InAlertBar>}
    </ChangesContext>
  );
}
