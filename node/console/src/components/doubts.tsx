// What an answer may lack: a warning for what matters to this patient, and a footnote for the rest.
import type { Schema } from '../api/client';
import { Notice, Said } from './feedback';

type Line = Schema['Message'];

export const isFootnote = (line: Line): boolean => !!line.code?.startsWith('footnote.');

/** Whether only hospitals in other counties, which do not know the patient, keep the answer from being complete. */
export const isOnlyRemoteDoubt = (lines: Line[] = []): boolean => lines.some(line => line.code === 'footnote.remote');

export function DoubtWarning({ title, lines = [] }: { title: string; lines?: Line[] }) {
  const warnings = lines.filter(line => !isFootnote(line));
  return warnings.length ? <Notice type="warning" title={title} lines={warnings} /> : null;
}

export function Footnotes({ lines = [] }: { lines?: Line[] }) {
  const distinct = new Map(lines.filter(isFootnote).map(line => [line.text, line]));
  return <>{[...distinct.values()].map(line => <p key={line.text} className="muted small"><Said text={line} /></p>)}</>;
}
