// The page's one change stream: a long poll for each topic's stamp and the alarm's counts. The alarm has a ticket of its own, so it goes on
// after the session has ended.
import { useSyncExternalStore } from 'react';
import { api, BACKGROUND, call, type Schema, sessionEvents } from './client';

const STORAGE_KEY = 'tessera.alarm';
/** Limits how often a busy node is read again. */
const PAUSE_MS = 300;
/** After a failure, and in a tab that the node does not let wait because others of this browser do. */
export const RETRY_MS = 3000;
/** The node answers within 20 s. */
export const TIMEOUT_MS = 30_000;
const QUIET: Schema['AlarmState'] = { findings: 0, emergencies: 0, unanswered: 0 };

export type Stamps = Record<string, string | undefined>;

/** An interruption keeps the last stamps and counts. */
let state = { stamps: {} as Stamps, alarm: QUIET, hasTicket: false, isInterrupted: false };
const listeners = new Set<() => void>();
/** The last request got no answer. */
let isDown = false;
let wanted: string[] = [];
let onWanted = () => {};
/** For a browser without storage. */
let unstored = '';

export function onStream(listener: () => void) {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

export const currentStamps = () => state.stamps;
export const isStreamDown = () => isDown;
export const useStream = () => useSyncExternalStore(onStream, () => state);

/** Names the topics that end a wait, besides the session and the alarm. */
export function want(topics: string[]) {
  wanted = topics;
  onWanted();
}

function storedTicket() {
  try {
    return localStorage.getItem(STORAGE_KEY) ?? unstored;
  } catch {
    return unstored;
  }
}

export function storeTicket(ticket: string) {
  try {
    localStorage.setItem(STORAGE_KEY, ticket);
  } catch {
    unstored = ticket;
  }
}

function publish(answer: Schema['ChangeStamps'] | undefined, hasTicket: boolean) {
  const [before, alarm] = [state.stamps, hasTicket ? answer?.alarm : QUIET];
  state = { stamps: answer?.stamps ?? before, alarm: alarm ?? state.alarm, hasTicket, isInterrupted: !answer || alarm?.findings == null };
  // Without the stream, only the session's own poll locks the page on time.
  if (state.stamps.session !== before.session || (!answer && !isDown)) sessionEvents.dispatchEvent(new Event('stale'));
  isDown = !answer;
  listeners.forEach(listener => listener());
}

const positionOf = (topics: string[]) => topics.filter(it => state.stamps[it]).map(it => `${it}.${state.stamps[it]}`).join();

/** Returns what stops it. */
export function followStream(isSignedIn: boolean, needsTicket: boolean) {
  let [request, awaited] = [new AbortController(), [] as string[]];
  let timer: number | undefined;

  async function ask(after: string | undefined, signal: AbortSignal) {
    const options = { ...BACKGROUND, signal };
    if (needsTicket) storeTicket((await call(api.GET('/alarm/ticket', options))).ticket);
    needsTicket = false;
    const ticket = storedTicket();
    if (!ticket && !isSignedIn) return { hasTicket: false, answer: { stamps: {} } };
    return { hasTicket: !!ticket, answer: await call(api.POST('/changes', { params: { query: { after } }, body: { ticket }, ...options })) };
  }

  function cancel() {
    clearTimeout(timer);
    request.abort();
    request = new AbortController();
    awaited = [];
  }

  // A hidden tab throttles intervals to one a minute, but not a timer that an answer sets.
  async function poll(mayWait: boolean) {
    cancel();
    const [own, began, topics] = [request, performance.now(), ['session', 'alarm', ...wanted]];
    const after = mayWait ? positionOf(topics) : undefined;
    if (after) awaited = topics;
    timer = setTimeout(() => own.abort(), TIMEOUT_MS);
    const result = await ask(after, own.signal).catch(() => undefined);
    if (own !== request) return;
    cancel();
    publish(result?.answer, result?.hasTicket ?? !!storedTicket());
    const hasChanged = result && positionOf(topics) !== after;
    timer = setTimeout(() => poll(!!result), hasChanged ? PAUSE_MS : began + RETRY_MS - performance.now());
  }

  onWanted = () => {
    if (awaited.length && wanted.some(it => !awaited.includes(it))) void poll(true);
  };
  void poll(false);
  return cancel;
}
