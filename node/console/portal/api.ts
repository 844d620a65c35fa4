// Calls the portal's routes. Addresses are relative, so the page works under any path prefix.
import type { Stated } from '../light/source';

const TIMEOUT_MS = 45_000;
/** How often a read is sent while the node is busy, or is fetching the study from the PACS. */
const ATTEMPTS_MAX = new Map([['busy', 4], ['preparing', 15]]);
const RETRY_MS = 1000;

export interface Session {
  role: 'patient' | 'expert';
  study: string;
  /** The ID of the film or the expert link. */
  sharing_id: string;
  expires: string;
}

export interface Series {
  uid: string;
  number: string;
  modality: string;
  description: string;
  instances: { uid: string; frames: number; rows: number; columns: number }[];
  examples: Stated[];
}

export interface Report {
  uid: string;
  title: string;
  author: string;
  time: string;
  format: 'text' | 'pdf';
  text: string | null;
}

export interface Study {
  hospital: string;
  patient_name: string;
  sex: string;
  age: string;
  study_date: string;
  description: string;
  accession: string;
  modalities: string[];
  film_expires: string;
  series: Series[];
  reports: Report[];
  report_withdrawn: boolean;
  incomplete: boolean;
  /** Changes when a report or an image is taken out of the study. */
  edition: number;
  download_bytes: number;
  videos: { series: string; uid: string; description: string }[];
  full_viewer: boolean;
  /** A code can be sent to an expert's telephone. */
  sends_codes: boolean;
}

/** `code` is the portal's, or `offline`. */
export class Problem extends Error {
  constructor(readonly code: string, readonly attemptsLeft?: number) {
    super(code);
  }
}

export const codeOf = (error: unknown): string => (error instanceof Problem ? error.code : 'unexpected');

let clockOffsetMs = 0;
let sessionEnded: (() => void) | undefined;

/** By the node's clock, because a phone's may be wrong. */
export const msUntil = (time: string): number => Date.parse(time) - Date.now() - clockOffsetMs;

export function onSessionEnd(listener: (() => void) | undefined): void {
  sessionEnded = listener;
}

async function send(method: string, path: string, body?: object, signal?: AbortSignal): Promise<Response> {
  const abort = new AbortController();
  if (signal?.aborted) abort.abort();
  signal?.addEventListener('abort', () => abort.abort());
  const timer = setTimeout(() => abort.abort(), TIMEOUT_MS);
  const content = body && { headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) };
  try {
    const response = await fetch(`api/${path}`, { method, credentials: 'same-origin', signal: abort.signal, ...content });
    // The header is rounded down to a second.
    const offset = Date.parse(response.headers.get('Date') ?? '') + 1000 - Date.now();
    if (!Number.isNaN(offset)) clockOffsetMs = offset;
    return response;
  } catch {
    throw new Problem('offline');
  } finally {
    clearTimeout(timer);
  }
}

async function request(method: string, path: string, body?: object, signal?: AbortSignal): Promise<Response> {
  for (let attempt = 1; ; attempt++) {
    const response = await send(method, path, body, signal);
    if (response.ok) return response;
    // A proxy answers with pages of its own.
    const { code = 'unavailable', reason, attempts_left }: { code?: string; reason?: string; attempts_left?: number } =
      await response.json().catch(() => ({}));
    if (code === 'no_session') sessionEnded?.();
    if (method !== 'GET' || attempt >= (ATTEMPTS_MAX.get(code) ?? 1)) throw new Problem(reason ?? code, attempts_left);
    await new Promise(resolve => setTimeout(resolve, RETRY_MS));
  }
}

const cutOff = (): never => {
  throw new Problem('offline');
};

export async function call<T = void>(method: 'GET' | 'POST' | 'DELETE', path: string, body?: object): Promise<T> {
  const response = await request(method, path, body);
  return response.status === 204 ? (undefined as T) : response.json().catch(cutOff);
}

export const fetchFrame = (path: string, signal?: AbortSignal): Promise<Response> => request('GET', path, undefined, signal);
