// Keeps a list's rows where they are while the pointer is over it, so that a click hits the row that was aimed at.
//
// Meanwhile a row that has left stays as an inert trace, and new ones go to the end. The list is sorted again when the
// pointer leaves, and at the user's own click or key, whose outcome must show.
import { type ReactNode, useEffect, useRef, useState } from 'react';
import { useText } from '../i18n';
import './steady_rows.css';

const ROW = 'li, tr, button';
const CONTROL = 'a, button, input, label, li[title], [role=option]';

export interface Placed<Row> {
  key: string;
  row: Row;
  isGone: boolean;
}

interface Options<Row> {
  /** False while the list is still being filled. */
  isSettled?: boolean;
  /** Words a row that must be seen at once. */
  alarmOf?: (row: Row) => string | undefined;
}

/** Undoes whatever moves the row under the pointer, such as a banner above the list. Returns what stops that. */
function anchorPointedRow(list: HTMLElement): () => void {
  const page = document.documentElement;
  let row = list.querySelector(`:is(${ROW}):hover`);
  let top = row?.getBoundingClientRect().top ?? 0;
  let padding = 0;

  function measure(event: Event) {
    if (event.type === 'pointermove') row = (event.target as Element).closest(ROW);
    top = row?.getBoundingClientRect().top ?? 0;
  }

  function restore() {
    const shift = () => (row?.isConnected ? row.getBoundingClientRect().top - top : 0);
    const moved = shift();
    if (Math.abs(moved) < 1) return;
    page.style.minHeight = `${scrollY + moved + innerHeight}px`;
    scrollBy(0, moved);
    // The page cannot be scrolled above its top.
    padding = Math.max(0, padding - shift());
    list.style.paddingTop = `${padding}px`;
  }

  const changes = new MutationObserver(restore);
  changes.observe(document.body, { subtree: true, childList: true, characterData: true });
  list.addEventListener('pointermove', measure);
  addEventListener('scroll', measure);
  return () => {
    changes.disconnect();
    list.removeEventListener('pointermove', measure);
    removeEventListener('scroll', measure);
    page.style.minHeight = '';
    list.style.paddingTop = '';
  };
}

function useIsPointedAt(list: HTMLElement | null): boolean {
  const [isPointedAt, setPointedAt] = useState(false);
  useEffect(() => {
    if (!list) return;
    const listening = new AbortController();
    const { signal } = listening;
    const release = () => setPointedAt(false);
    list.addEventListener('pointermove', () => setPointedAt(true), { signal });
    list.addEventListener('pointerleave', release, { signal });
    document.addEventListener('keydown', release, { signal });
    document.addEventListener('click', ({ target }) => (target as Element).closest?.(CONTROL) && release(), { signal });
    return () => listening.abort();
  }, [list]);
  // A dialog does not scroll with the page.
  useEffect(() => (list && isPointedAt && !list.closest('dialog, [role=dialog]') ? anchorPointedRow(list) : undefined), [list, isPointedAt]);
  return isPointedAt;
}

/** `rows` are in their proper order, by their keys. Give `frame` to the `SteadyList` around them. */
export function useSteadyRows<Row>(rows: Map<string, Row>, { isSettled = true, alarmOf }: Options<Row> = {}) {
  const [list, ref] = useState<HTMLElement | null>(null);
  const isPointedAt = useIsPointedAt(list);
  const last = useRef({ shown: rows, sorted: rows, isSettled });
  const isHeld = isPointedAt && isSettled && last.current.isSettled && last.current.shown.size > 0;
  const shown = isHeld ? new Map([...last.current.shown, ...rows]) : rows;
  const sorted = isHeld ? last.current.sorted : rows;
  useEffect(() => {
    last.current = { shown, sorted, isSettled };
  });

  const newAlarmOf = ([key, row]: [string, Row]) => {
    const before = sorted.get(key);
    return before && alarmOf?.(before) ? undefined : alarmOf?.(row);
  };
  const placed = [...shown].map(([key, row]): Placed<Row> => ({ key, row, isGone: !rows.has(key) }));
  const keys = [...rows.keys()];
  const isUnsorted = placed.filter(({ isGone }) => !isGone).some(({ key }, index) => key !== keys[index]);
  const alarm = isUnsorted ? [...rows].map(newAlarmOf).find(Boolean) : undefined;
  return { placed, frame: { ref, isUnsorted, alarm } };
}

export const traceProps = (isGone: boolean) => (isGone ? { 'inert': true, 'data-gone': '' } : {});

/** Says above the rows, without moving them, that they are out of order. */
export function SteadyList({ frame: { ref, isUnsorted, alarm }, children }: { frame: ReturnType<typeof useSteadyRows>['frame']; children: ReactNode }) {
  const { t } = useText();
  return (
    <div ref={ref}>
      {isUnsorted && (
        <div className="rows-changed" role={alarm ? 'alert' : 'status'}>
          <button type="button">{alarm ? t('rowsAlarm', { row: alarm }) : t('rowsChanged')}</button>
        </div>
      )}
      {children}
    </div>
  );
}
