// Loads and caches frames: those to show first, then their neighbours.
import type { Picture } from './picture';

export const CACHED_BYTES_MAX = 128 << 20;
/** A browser has six connections, and the page needs one to learn that a study has closed. */
const IN_FLIGHT_MAX = 5;

export interface Job {
  key: string;
  study: string;
  /** The key of the frame's original, which its drafts share. */
  frame: string;
  load: (signal: AbortSignal) => Promise<Picture>;
}

export interface Wish {
  urgent: Job[];
  /** They wait until no pane lacks an urgent frame. */
  neighbours: Job[];
  /** How many neighbours may load at once. */
  parallel: number;
  /** Some frame has arrived or failed. */
  onChange: () => void;
}

export class Frames {
  /** Least recently wanted first. */
  private readonly cache = new Map<string, Picture>();
  private bytes = 0;
  private readonly inFlight = new Map<string, AbortController>();
  /** By pane, of which a comparison has two. */
  private readonly wishes = new Map<object, Wish>();
  /** A failed frame is not requested again until this is cleared. */
  readonly failures = new Map<string, unknown>();
  /** The study of each frame that has failed, and has not loaded since in any quality. */
  private readonly unloaded = new Map<string, string>();
  /** How long the last frame of each quality took. */
  readonly tookMs = { original: 0, draft: Infinity };

  get({ key }: Job): Picture | undefined {
    return this.cache.get(key);
  }

  lacksFramesOf(study: string): boolean {
    return [...this.unloaded.values()].includes(study);
  }

  /** Replaces the pane's earlier wish. */
  request(pane: object, wish: Wish): void {
    this.wishes.set(pane, wish);
    for (const { key } of [...wish.urgent, ...wish.neighbours].reverse()) {
      const picture = this.cache.get(key);
      if (picture && this.cache.delete(key)) this.cache.set(key, picture);
    }
    this.startLoads();
  }

  discard(): void {
    this.inFlight.forEach(it => it.abort());
    for (const map of [this.cache, this.inFlight, this.wishes, this.failures, this.unloaded]) map.clear();
    this.bytes = 0;
  }

  private startLoads(): void {
    const isOpen = ({ key }: Job): boolean => !this.cache.has(key) && !this.failures.has(key);
    const urgent = [...this.wishes.values()].flatMap(it => it.urgent).filter(isOpen);
    for (const job of urgent) {
      if (this.inFlight.has(job.key)) continue;
      if (this.inFlight.size >= IN_FLIGHT_MAX) this.abortOne(urgent);
      void this.load(job);
    }
    for (const [pane, { neighbours, parallel }] of urgent.length ? [] : this.wishes) {
      const open = neighbours.filter(isOpen);
      if (!open.length) this.wishes.delete(pane);
      for (const job of open) if (this.inFlight.size < parallel && !this.inFlight.has(job.key)) void this.load(job);
    }
  }

  /** Takes the newest request, so that older ones finish and a fast scroll on a slow link still shows images. */
  private abortOne(spared: Job[]): void {
    const key = [...this.inFlight.keys()].reverse().find(it => !spared.some(job => job.key === it)) ?? '';
    this.inFlight.get(key)?.abort();
    this.inFlight.delete(key);
  }

  private async load({ key, study, frame, load }: Job): Promise<void> {
    const [request, began] = [new AbortController(), performance.now()];
    this.inFlight.set(key, request);
    const result = await load(request.signal).catch((error: unknown) => ({ error }));
    if (request.signal.aborted) return;
    this.inFlight.delete(key);
    if ('error' in result) {
      this.failures.set(key, result.error);
      if (!this.cache.has(frame)) this.unloaded.set(frame, study);
    } else {
      this.unloaded.delete(frame);
      this.tookMs[result.quality] = performance.now() - began;
      this.store(key, result);
    }
    for (const { onChange } of [...this.wishes.values()]) onChange();
    this.startLoads();
  }

  /** Urgent frames stay even beyond the limit. An evicted neighbour is given up, or it would be loaded over and over. */
  private store(key: string, picture: Picture): void {
    this.cache.set(key, picture);
    this.bytes += picture.bytes;
    const wishes = [...this.wishes.values()];
    for (const [old, { bytes }] of this.cache) {
      if (this.bytes <= CACHED_BYTES_MAX) break;
      if (wishes.some(it => it.urgent.some(job => job.key === old))) continue;
      this.cache.delete(old);
      this.bytes -= bytes;
      for (const wish of wishes) wish.neighbours = wish.neighbours.filter(it => it.key !== old);
    }
  }
}
