// Follows the node's changes to cases with one long poll, for the lists, the open case and the alerts.
import { type QueryClient, useQueryClient } from '@tanstack/react-query';
import { createContext, type ReactNode, useContext, useEffect, useState, useSyncExternalStore } from 'react';
import { useAbilities } from '../../abilities';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { CASES } from '../../api/consultation';
import { useSession } from '../../session/state';

/** Limits how often a busy node is read again. */
const PAUSE_MS = 300;
const HIDDEN_PAUSE_MS = 20_000;
const RETRY_MS = 3000;
/** The node answers within 20 s. */
const TIMEOUT_MS = 30_000;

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

/** A read that is under way may have missed the change. Cancelling it could starve the page on a busy node. */
async function readAgain(client: QueryClient) {
  const invalidate = () => client.invalidateQueries({ queryKey: [CASES] }, { cancelRefetch: false });
  if (client.isFetching({ queryKey: [CASES] })) await invalidate();
  await invalidate();
}

/** A hidden tab does not wait at the node, because all tabs share the browser's six connections. Returns what stops it. */
function follow(isVisible: boolean, onAnswer: (changes?: Schema['CaseChanges']) => void, onChange: () => void) {
  let [request, isStopped] = [new AbortController(), false];
  let timer: number | undefined;

  async function poll(after?: number) {
    request = new AbortController();
    timer = setTimeout(() => request.abort(), TIMEOUT_MS);
    const options = { params: { query: { after } }, signal: request.signal, ...BACKGROUND };
    const changes = await call(api.GET('/consultations/changes', options)).catch(() => undefined);
    if (isStopped) return;
    clearTimeout(timer);
    onAnswer(changes);
    if (isVisible && changes && changes.revision !== after) onChange();
    timer = isVisible ? setTimeout(() => poll(changes?.revision), changes ? PAUSE_MS : RETRY_MS) : setTimeout(() => poll(), HIDDEN_PAUSE_MS);
  }

  void poll();
  return () => {
    isStopped = true;
    clearTimeout(timer);
    request.abort();
  };
}

export function CaseChanges({ children }: { children: ReactNode }) {
  const client = useQueryClient();
  const { isLocked, is_observer } = useSession();
  const isEnabled = useAbilities().may('consultations') && !isLocked && !is_observer;
  const isVisible = useIsVisible();
  const [changes, setChanges] = useState(NONE);
  useEffect(() => {
    if (!isEnabled) return;
    const onAnswer = (answer?: Schema['CaseChanges']) =>
      setChanges(answer ? { ...answer, clockOffsetMs: Date.parse(answer.now) - Date.now(), isInterrupted: false } : old => ({ ...old, isInterrupted: true }));
    return follow(isVisible, onAnswer, () => void readAgain(client));
  }, [isEnabled, isVisible]);
  return <ChangesContext value={changes}>{children}</ChangesContext>;
}
