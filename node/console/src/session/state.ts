// Keeps the page's view of the session current, and reports the user's activity to the node.
import { useQuery, useQueryClient } from '@tanstack/react-query';
import { createContext, useContext, useEffect } from 'react';
import { api, BACKGROUND, call, problemOf, type Schema, sessionEvents, setCsrfToken } from '../api/client';

export type Node = Schema['SessionState'];
export type SignedIn = Node & { session: Schema['Session'] };

const POLL_S = 20;
const POLL_TIMEOUT_MS = 10_000;
const ACTIVITY_INTERVAL_MS = 20_000;
const INPUT_EVENTS = ['pointerdown', 'keydown', 'wheel'];

export const SessionContext = createContext<(SignedIn & { isLocked: boolean }) | null>(null);
export const useSession = () => useContext(SessionContext)!;

/** Asks the node for the session again. */
export const refreshSession = () => sessionEvents.dispatchEvent(new Event('stale'));

/** The hospital information system has opened this page. The node reads the launch's ID from the Referer header. */
export const IS_LAUNCH = new URLSearchParams(window.location.search).has('launch');

/** Exchanges the link's code for a session. After a reload there is no code, and the cookie remains. */
async function redeemLink() {
  const code = IS_LAUNCH && /^#code=(\w+)$/.exec(window.location.hash)?.[1];
  if (!code) return undefined;
  const node = await call(api.POST('/session/launch', { body: { code } })).catch((error: unknown) => {
    if (problemOf(error).code !== 'account.invalid_launch_link') throw error;
    return undefined;
  });
  window.history.replaceState(null, '', window.location.search);
  return node;
}

async function readSession() {
  const abort = new AbortController();
  setTimeout(() => abort.abort(), POLL_TIMEOUT_MS);
  const node = (await redeemLink()) ?? (await call(api.GET('/session', { ...BACKGROUND, signal: abort.signal })));
  setCsrfToken(node.session?.csrf_token ?? '');
  return node;
}

/** The change stream reports on a console's session, which is therefore polled only as it nears its end. */
function pauseSeconds(session: Node['session'], hasFailed: boolean) {
  const left = session?.expires_in_s ?? POLL_S;
  const isReported = !IS_LAUNCH && !hasFailed && !session?.step;
  return isReported && left > 3 * POLL_S ? left - 2 * POLL_S : Math.min(POLL_S, left + 1);
}

export function useNode() {
  const client = useQueryClient();
  const query = useQuery({
    queryKey: ['session'],
    queryFn: readSession,
    refetchOnWindowFocus: true,
    refetchIntervalInBackground: true,
    refetchInterval: ({ state }) => pauseSeconds(state.data?.session, !!state.error) * 1000,
  });
  useEffect(() => {
    const refresh = () => void client.invalidateQueries();
    sessionEvents.addEventListener('stale', refresh);
    return () => sessionEvents.removeEventListener('stale', refresh);
  }, [client]);
  const { data: node, dataUpdatedAt, errorUpdatedAt } = query;
  // The page also locks on time when the node cannot be reached.
  const isLive = !!node?.session && errorUpdatedAt < dataUpdatedAt + node.session.expires_in_s * 1000;
  const live = isLive ? (node as SignedIn) : undefined;
  // A session with a step of the level-3 profile left can read nothing yet.
  const unfinished = live?.session.step ? live : undefined;
  return { query, node, unfinished, signedIn: unfinished ? undefined : live };
}

export function useActivityReports(isEnabled: boolean, target: EventTarget = window) {
  useEffect(() => {
    if (!isEnabled) return;
    let reportedAt = Date.now();
    const report = (event: Event) => {
      if (!event.isTrusted || Date.now() - reportedAt < ACTIVITY_INTERVAL_MS) return;
      reportedAt = Date.now();
      call(api.POST('/session/activity')).catch(refreshSession);
    };
    INPUT_EVENTS.forEach(name => target.addEventListener(name, report, { capture: true, passive: true }));
    return () => INPUT_EVENTS.forEach(name => target.removeEventListener(name, report, { capture: true }));
  }, [isEnabled, target]);
}
