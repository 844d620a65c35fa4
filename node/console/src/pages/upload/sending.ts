// Sends files by STOW-RS, one in each request and several at once, and tells what became of each.
import { csrfHeader, sessionEvents } from '../../api/client';
import type { Message } from '../../i18n/message';
import { isZip, listZip, type Source } from './zip';

export type Origin = 'own' | 'outside';
export type Outcome = 'stored' | 'quarantined' | 'skipped' | 'conflict' | 'full' | 'refused' | 'unreadable' | 'unsent';

export interface Result {
  name: string;
  outcome: Outcome;
  /** The node's or the browser's explanation. */
  detail?: Message;
}

/** Browsers open six connections to a host, and the page needs one. */
const PARALLEL = 5;
const FAILURES: Record<number, Outcome> = { 0x0122: 'skipped', 0xc40a: 'conflict', 0xa700: 'full' };

type Item = Record<string, { Value?: unknown[] } | undefined>;

const messageOf = (error: unknown) => (error instanceof Error ? error.message : String(error));

/** A ZIP archive stands for its files. One that cannot be opened stays one file, which then fails with the cause. */
export async function sourcesOf(files: File[]): Promise<Source[]> {
  const sources: Source[][] = [];
  for (const file of files) {
    const name = file.webkitRelativePath || file.name;
    try {
      const entries = (await isZip(file)) ? await listZip(file) : undefined;
      sources.push(entries?.map(it => ({ ...it, name: `${name}/${it.name}` })) ?? [{ name, read: () => Promise.resolve(file) }]);
    } catch (error) {
      sources.push([{ name, read: () => Promise.reject(new Error(messageOf(error))) }]);
    }
  }
  return sources.flat();
}

/** Discs also hold viewers and documents. A DICOM file without a preamble starts with a low group number. */
async function mayBeDicom(content: Blob): Promise<boolean> {
  const head = new Uint8Array(await content.slice(0, 132).arrayBuffer());
  const hasMagic = (at: number) => String.fromCharCode(...head.slice(at, at + 4)) === 'DICM';
  return hasMagic(128) || hasMagic(0) || ['2,0', '8,0', '0,8'].includes(head.slice(0, 2).join());
}

function post(content: Blob, origin: Origin, onProgress: (fraction: number) => void): Promise<XMLHttpRequest> {
  // Only XMLHttpRequest reports an upload's progress.
  const request = new XMLHttpRequest();
  request.open('POST', `/dicom-web/studies?origin=${origin}&messages=coded`);
  for (const [name, value] of Object.entries({ 'Content-Type': 'application/dicom', ...csrfHeader() })) request.setRequestHeader(name, value);
  request.upload.onprogress = event => onProgress(event.loaded / event.total);
  request.send(content);
  return new Promise(resolve => request.addEventListener('loadend', () => resolve(request)));
}

function outcomeOf(request: XMLHttpRequest): Omit<Result, 'name'> {
  if (request.status === 401 || request.status === 403) sessionEvents.dispatchEvent(new Event('stale'));
  if (request.getResponseHeader('Content-Type') !== 'application/dicom+json') {
    return { outcome: 'unsent', detail: request.status ? `HTTP ${request.status} ${request.responseText.slice(0, 300)}` : undefined };
  }
  const report = JSON.parse(request.responseText) as Item;
  const item = (report['00081198'] ?? report['0008119A'] ?? report['00081199'])?.Value?.[0] as Item | undefined;
  const coded = item?.['0040A160']?.Value?.[0] as string | undefined;
  const detail = coded && (JSON.parse(coded) as Message);
  if (request.status === 200) return { outcome: 'stored' };
  if (request.status === 202) return { outcome: 'quarantined', detail };
  const outcome = FAILURES[Number(item?.['00081197']?.Value?.[0])] ?? 'refused';
  return { outcome, detail: outcome === 'skipped' ? undefined : detail };
}

/** `onProgress` gets the number of files sent, with fractions. After `signal`, the remaining files are reported as not sent. */
export async function sendAll(sources: Source[], origin: Origin, signal: AbortSignal, onProgress: (files: number) => void): Promise<Result[]> {
  const results: Result[] = [];
  const queue = sources.entries();
  let sent = 0;
  async function send(source: Source, advance: (fraction: number) => void): Promise<Omit<Result, 'name'>> {
    if (signal.aborted) return { outcome: 'unsent' };
    const content = await source.read();
    return (await mayBeDicom(content)) ? outcomeOf(await post(content, origin, advance)) : { outcome: 'skipped' };
  }
  async function work() {
    for (const [index, source] of queue) {
      let counted = 0;
      const advance = (fraction: number) => {
        onProgress((sent += fraction - counted));
        counted = fraction;
      };
      const result = await send(source, advance).catch((error: unknown) => ({ outcome: 'unreadable' as const, detail: messageOf(error) }));
      results[index] = { name: source.name, ...result };
      advance(1);
    }
  }
  await Promise.all(Array.from({ length: PARALLEL }, work));
  return results;
}
