// The viewer of the open case, in the page or on a second screen. It outlasts the case's page, and so stays loaded.
//
// Two frames take turns: one shows the case, and a hidden one opens the next. The second screen has no logic of its own:
// this page draws it, so it changes together with the editor, and is empty while no case is open.
import { useQueryClient } from '@tanstack/react-query';
import { type CSSProperties, useEffect, useLayoutEffect, useState, useSyncExternalStore } from 'react';
import { createPortal } from 'react-dom';
import { useText } from '../../i18n';
import { useRoute } from '../../route';
import { useActivityReports, useSession } from '../../session/state';
import { SecondScreenAlarm } from './alarm';
import { hasUnsavedMarks, type Marks } from './marks';
import { useShortcutsIn } from './shortcuts';

/** Lets the open case's images appear before a hidden frame leaves or opens a study. */
const AHEAD_DELAY_MS = 1500;
const FILL: CSSProperties = { position: 'absolute', inset: 0, width: '100%', height: '100%', border: 0 };

interface State {
  /** Of each frame that exists. */
  addresses: string[];
  front: number;
  open?: { id: string; title: string; marks: Marks; isPriorWithheld?: boolean };
  screen?: Window;
  /** The user has turned to another case in another window. */
  isAway?: boolean;
}

const listeners = new Set<() => void>();
const windows = new BroadcastChannel('tessera.case');
let state: State = { addresses: [], front: 0 };

function update(change: Partial<State>) {
  state = { ...state, ...change };
  listeners.forEach(changed => changed());
}

function subscribe(changed: () => void) {
  listeners.add(changed);
  return () => listeners.delete(changed);
}

const withAddress = (frame: number, address: string) => Object.assign([...state.addresses], { [frame]: address });
export const useHasSecondScreen = () => useSyncExternalStore(subscribe, () => !!state.screen);
/** The window that shows the images. */
export const useImageWindow = () => useSyncExternalStore(subscribe, () => state.screen ?? window);

/** Returns whether the browser has allowed the window. */
export function openSecondScreen() {
  const screen = window.open('', '_blank', `popup,width=${window.screen.availWidth},height=${window.screen.availHeight}`);
  if (!screen) return false;
  Object.assign(screen.document.body.style, { margin: 0, overflow: 'hidden', background: '#000', color: '#fff', font: '16px sans-serif' });
  screen.addEventListener('pagehide', () => state.screen === screen && closeSecondScreen());
  update({ screen });
  return true;
}

export function closeSecondScreen() {
  const { screen } = state;
  update({ screen: undefined });
  screen?.close();
}

/** Shows the address for as long as the caller is on the page, and opens the next one out of sight. */
export function useStage({ id, title, marks, isPriorWithheld }: NonNullable<State['open']>, address?: string, next?: string) {
  useLayoutEffect(() => {
    if (!address) return;
    const front = state.addresses[1 - state.front] === address ? 1 - state.front : state.front;
    update({ front, addresses: withAddress(front, address), open: { id, title, marks, isPriorWithheld } });
    return () => update({ open: undefined });
  }, [address, title, marks, isPriorWithheld]);
  useEffect(() => {
    const ahead = (address && next) || '';
    if (!ahead && !state.addresses[1 - state.front]) return;
    const timer = setTimeout(() => update({ addresses: withAddress(1 - state.front, ahead) }), AHEAD_DELAY_MS);
    return () => clearTimeout(timer);
  }, [address, next]);
}

/** Tells the console's other windows which case the user is working on. */
function useAttention(id?: string) {
  useEffect(() => {
    function claim() {
      if (!id || document.hidden) return;
      windows.postMessage(id);
      update({ isAway: false });
    }
    claim();
    windows.onmessage = ({ data }) => update({ isAway: data !== id });
    window.addEventListener('focus', claim);
    return () => window.removeEventListener('focus', claim);
  }, [id]);
}

function useLeaving() {
  const client = useQueryClient();
  useEffect(() => {
    function guard(event: BeforeUnloadEvent) {
      if (hasUnsavedMarks(client)) event.returnValue = true;
    }
    window.addEventListener('beforeunload', guard);
    window.addEventListener('pagehide', closeSecondScreen);
    return () => {
      window.removeEventListener('beforeunload', guard);
      window.removeEventListener('pagehide', closeSecondScreen);
      closeSecondScreen();
      update({ addresses: [], front: 0 });
    };
  }, []);
}

/** The frames keep their size between two cases, because a new one has every image drawn again. */
function keepSize(element: HTMLDivElement) {
  const observer = new ResizeObserver(([entry]) => {
    const { width, height } = entry!.contentRect;
    if (!width) return;
    element.style.setProperty('--width', `${width}px`);
    element.style.setProperty('--height', `${height}px`);
  });
  observer.observe(element);
  return () => observer.disconnect();
}

export function Stage() {
  const { t, language } = useText();
  const { isLocked } = useSession();
  const { addresses, front, open, screen, isAway } = useSyncExternalStore(subscribe, () => state);
  const [page, part] = useRoute().split('/');
  const id = page === 'consultation' ? part : undefined;
  useAttention(id);
  useLeaving();
  useEffect(() => {
    if (!id) update(page === 'worklist' ? { addresses: state.addresses.map(() => '') } : { addresses: [], front: 0 });
  }, [id, page]);
  useEffect(() => {
    if (open) return;
    const timer = setTimeout(() => state.addresses.length && !state.open && update({ addresses: withAddress(state.front, '') }), AHEAD_DELAY_MS);
    return () => clearTimeout(timer);
  }, [open]);
  useLayoutEffect(() => {
    if (!screen) return;
    screen.document.documentElement.lang = document.documentElement.lang;
    screen.document.title = t('viewer');
  }, [screen, language]);
  const shown = !isLocked && open?.id === id && !(screen && isAway) ? open : undefined;
  const frames = !isLocked && addresses.map((address, at) => (
    <Frame key={`${at}${language}`} address={address} marks={at === front ? shown?.marks : undefined} isPriorWithheld={shown?.isPriorWithheld} style={screen && FILL} />
  ));
  if (!screen) return <div ref={keepSize} className={shown ? 'frame' : 'frame idle'}>{frames}</div>;
  const caption = <p style={{ margin: 0, lineHeight: '32px', textAlign: 'center' }}>{shown?.title ?? t('secondScreenIdle')}</p>;
  return createPortal(
    <div style={{ ...FILL, display: 'flex', flexDirection: 'column' }}>
      <SecondScreenAlarm screen={screen} />
      {caption}
      <div style={{ position: 'relative', flex: 1 }}>{frames}</div>
    </div>,
    screen.document.body,
  );
}

/** It is out of sight unless it has a case's marks. */
function Frame({ address, marks, isPriorWithheld, style }: { address: string; marks?: Marks; isPriorWithheld?: boolean; style?: CSSProperties }) {
  const { t } = useText();
  const [events, setEvents] = useState<Document | null>(null);
  // Scrolling through loaded images makes no request, and must still count as activity.
  useActivityReports(!!events, events ?? window);
  useShortcutsIn(events);
  return (
    <iframe
      ref={frame => void (frame && Object.assign(frame, { marks }))}
      title={t('viewer')}
      src={`${window.location.origin}/viewer-standby`}
      data-address={address}
      data-reading={marks ? 'shown' : 'hidden'}
      data-withholding={isPriorWithheld || undefined}
      style={{ ...style, visibility: marks ? 'visible' : 'hidden' }}
      onLoad={event => setEvents(event.currentTarget.contentDocument)}
    />
  );
}
