// Loads rendered frames: the one to show first, then its neighbours.
import { fetchBlob } from './api';

const CACHED_MAX = 100;
const IN_FLIGHT_MAX = 4;
/** Leaves room for the frame that the reader turns to. */
const PRELOADS_MAX = 2;

export type Frame = { url: string } | { error: unknown };

/** By path, least recently wanted first. */
const cache = new Map<string, Frame>();
let inFlight = new Set<string>();
let wanted: string[] = [];
let arrived: (frame: Frame) => void;

function evict(path: string): void {
  const frame = cache.get(path);
  if (frame && 'url' in frame) URL.revokeObjectURL(frame.url);
  cache.delete(path);
}

async function load(path: string): Promise<void> {
  const requests = inFlight.add(path);
  const result = await fetchBlob(path).then(blob => ({ blob }), (error: unknown) => ({ error }));
  // The session has ended meanwhile.
  if (requests !== inFlight) return;
  inFlight.delete(path);
  const frame = 'blob' in result ? { url: URL.createObjectURL(result.blob) } : result;
  cache.set(path, frame);
  [...cache.keys()].slice(0, -CACHED_MAX).forEach(evict);
  if (path === wanted[0]) arrived(frame);
  startLoads();
}

function startLoads(): void {
  const [first = '', ...neighbours] = wanted;
  const frame = cache.get(first);
  const [paths, limit] = !frame ? [[first], IN_FLIGHT_MAX] : ['url' in frame ? neighbours : [], PRELOADS_MAX];
  for (const path of paths) {
    if (inFlight.size < limit && !cache.has(path) && !inFlight.has(path)) void load(path);
  }
}

/** Replaces the earlier request, and retries failures. `onFrame` gets the first of `paths`, at once if it is cached. */
export function requestFrames(paths: string[], onFrame: (frame: Frame) => void): void {
  [wanted, arrived] = [paths, onFrame];
  for (const path of paths) {
    const frame = cache.get(path);
    cache.delete(path);
    if (frame && 'url' in frame) cache.set(path, frame);
  }
  const first = cache.get(paths[0] ?? '');
  if (first) onFrame(first);
  startLoads();
}

export function discardFrames(): void {
  [...cache.keys()].forEach(evict);
  [inFlight, wanted] = [new Set(), []];
}
