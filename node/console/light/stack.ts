// A place in a series. Decides which frames to load, and which of those that have arrived to show.
import type { Description } from './description';
import { CACHED_BYTES_MAX, type Frames, type Job } from './frames';
import { clamp, legendOf, type Picture, readDraft, readOriginal } from './picture';
import { describeIn, examplesOf, renderingQuery, type Series, type Slice, sliceKey, slicesOf, type Source, type Window } from './source';
import { Windows } from './windows';

/** The longer side of a draft while the reader scrolls, of the film's at rest, and of that when it is zoomed. */
export const [SIZE_SMALL, SIZE, SIZE_ZOOMED] = [384, 1024, 2048];
/** An original that takes longer gets a draft ahead of it. */
const LATE_MS = 150;
/** On a slow link, the reader scrolls through drafts, and the better frame follows after this rest. */
const REST_MS = 250;
/** Preloaded in this order, counted in the direction of scrolling. */
const NEAR = [1, 2, -1, 3, 4, 5, 6, -2];
const FAR = [...NEAR, ...Array.from({ length: 24 }, (_, at) => at + 7), -3, -4, -5, -6];
const [PRELOADS_MAX, PRELOADS_ARRIVING_MAX] = [4, 2];
/** The least that the node renders, for a draft of which only the legend is read. */
const SIZE_PROBE = 64;
/** For images that state no frame time. */
const FRAME_MS = 100;
/** A clip that is late by up to this catches up by leaving out frames. */
const CATCH_UP_MS = 200;

/** A picture never travels without its slice, so no label can belong to another one. */
export interface Shown {
  picture: Picture;
  slice: Slice;
  /** The reader's window, or else the series'. Without one, it has its own. */
  window?: Window;
}

interface Needs {
  window?: Window;
  isZoomed: boolean;
  isMeasuring: boolean;
}

export class Stack {
  slices: Slice[];
  /** The wanted slice. The shown one lags behind it on a slow link. */
  index = 0;
  shown?: Shown;
  isListed: boolean;
  unlisted = 0;
  isBusy = true;
  isPlaying = false;
  private frameError?: unknown;
  private listError?: unknown;
  private needsList = true;
  private readonly examples: Slice[];
  private readonly windows: Windows;
  /** Neither the reader nor the opening has chosen a slice. */
  private isAtCover: boolean;
  /** When the playing clip's present frame was due. */
  private dueAt = 0;
  private listings = 0;
  /** Where the reader has turned before the series was listed. */
  private pending?: (index: number) => number;
  private direction = 1;
  private isMoving = false;
  private isStale = false;
  private isClosed = false;
  private timer = 0;

  constructor(
    private readonly source: Source,
    readonly series: Series,
    private readonly frames: Frames,
    private readonly pane: { needs(): Needs; draw(): void; drawStatus(): void; onListed(hasMoved: boolean): void; onPlayed(): void },
    start?: Slice,
  ) {
    const first = start ?? series.cover;
    this.slices = series.slices ?? (first ? [first] : []);
    this.index = Math.max(this.indexOf(first), 0);
    this.isAtCover = !start;
    this.isListed = !!series.slices;
    this.examples = examplesOf(source, series);
    this.windows = new Windows(this.examples.length === 1 ? this.examples[0] : undefined);
  }

  get count(): number {
    return this.isListed ? this.slices.length : this.series.count;
  }

  get error(): unknown {
    return this.frameError ?? this.listError;
  }

  indexOf(slice?: Slice): number {
    return this.slices.findIndex(it => it.uid === slice?.uid && it.frame === slice.frame);
  }

  /** Until the series is listed, only what its name and the picture's legend say is known of most slices. */
  descriptionOf({ slice, picture }: Shown): Description {
    const listed = slice.description ?? this.examples.find(example => sliceKey(example) === sliceKey(slice))?.description;
    return listed ?? describeIn(this.source, this.series, { ImageLaterality: picture.legend.laterality });
  }

  turn(to: (index: number) => number): void {
    this.isAtCover = false;
    if (!this.isListed) {
      const earlier = this.pending;
      this.pending = index => to(earlier ? earlier(index) : index);
      if (this.needsList) void this.list();
      return;
    }
    const steps = clamp(to(this.index), 0, Math.max(this.count - 1, 0)) - this.index;
    if (!steps) return;
    [this.direction, this.index] = [Math.sign(steps), this.index + steps];
    this.load(true);
  }

  togglePlay(): void {
    [this.isPlaying, this.direction] = [!this.isPlaying, 1];
    this.dueAt = performance.now();
    this.load();
  }

  /** The node windows a draft, so a drag waits for each before it asks for the next. */
  followWindow(): void {
    if (this.isBusy) this.isStale = true;
    else this.load(true, false);
  }

  /** After a failure, or when more of the study has arrived. */
  retry(): void {
    this.needsList ||= !this.series.slices || !!this.listError;
    this.listError = undefined;
    this.load();
  }

  close(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
  }

  load(isMoving = false, preloads = true): void {
    clearTimeout(this.timer);
    this.frames.failures.clear();
    [this.isMoving, this.isStale] = [isMoving, false];
    const slice = this.slices[this.index];
    const needs = this.pane.needs();
    if (!slice) {
      if (this.needsList) void this.list();
      return this.pane.draw();
    }
    const { original, best, small } = this.jobs(slice, needs);
    const wanted = this.has(original, slice) ? original : isMoving && this.scrollsDrafts() && !this.frames.get(best) ? small : best;
    let isSettled = false;
    const ask = (urgent: Job[], neighbours: Job[] = []): void =>
      this.frames.request(this.pane, { urgent, neighbours, parallel: this.source.isArriving ? PRELOADS_ARRIVING_MAX : PRELOADS_MAX, onChange });
    const onChange = (): void => {
      if (this.isClosed) return;
      // A neighbour may have failed.
      if (isSettled) return this.pane.drawStatus();
      this.frameError = this.frames.failures.get(wanted.key);
      isSettled = !!this.frameError || this.has(wanted, slice);
      this.show(slice, needs);
      // Listing pauses a transfer, so it waits for the first picture.
      if (!this.isBusy && this.needsList) void this.list();
      if (!isSettled) return;
      void this.sampleWindow();
      clearTimeout(this.timer);
      ask(this.frames.get(wanted) ? [wanted] : [], preloads && !this.frameError ? this.neighbours(needs) : []);
      if (!this.frameError) this.proceed(wanted === small);
    };
    onChange();
    if (isSettled) return;
    ask([wanted]);
    if (wanted === original) this.after(LATE_MS, () => ask([wanted, small]));
  }

  private jobs(slice: Slice, { window = this.windows.of(slice), isZoomed, isMeasuring }: Needs): Record<'original' | 'best' | 'sharp' | 'small', Job> {
    const [{ source, series }, { side = Infinity }] = [this, slice];
    const key = `${source.uid}/${series.uid}/${sliceKey(slice)}`;
    const identity = { study: source.uid, frame: key };
    const draft = (size: number): Job =>
      ({ ...identity, key: `${key}?${renderingQuery({ size, window })}`, load: signal => source.draft(series, slice, { size, window }, signal).then(readDraft) });
    const original: Job = { ...identity, key, load: signal => source.samples(series, slice, signal).then(readOriginal) };
    const sharp = draft(isZoomed && side > SIZE ? SIZE_ZOOMED : SIZE);
    return { original, best: source.isFilm && !isMeasuring ? sharp : original, sharp, small: draft(side > SIZE_SMALL ? SIZE_SMALL : SIZE) };
  }

  /** The shown original, if it is this slice's. The cache may have dropped it. */
  private kept(slice: Slice): Picture | undefined {
    const { shown } = this;
    return shown?.picture.quality === 'original' && sliceKey(shown.slice) === sliceKey(slice) ? shown.picture : undefined;
  }

  private has(job: Job, slice: Slice): boolean {
    return !!(this.kept(slice) ?? this.frames.get(job));
  }

  private scrollsDrafts(): boolean {
    const { original, draft } = this.frames.tookMs;
    return !!this.source.isFilm || (!this.source.isArriving && original > Math.max(LATE_MS, 3 * draft));
  }

  private neighbours(needs: Needs): Job[] {
    const areDrafts = this.scrollsDrafts();
    const steps = areDrafts ? NEAR : FAR.slice(0, CACHED_BYTES_MAX / 3 / (this.shown?.picture.bytes ?? Infinity));
    let ahead = this.index;
    const indexes = steps.map(step => (this.isPlaying ? (ahead = this.following(ahead)) : this.index + step * this.direction));
    const jobs = indexes.flatMap(index => this.slices[index] ?? []).map(slice => this.jobs(slice, needs));
    return jobs.map(({ original, small }) => (areDrafts && !this.frames.get(original) ? small : original));
  }

  private available(slice: Slice, needs: Needs): Shown | undefined {
    const { original, sharp, small } = this.jobs(slice, needs);
    const picture = this.kept(slice) ?? this.frames.get(original) ?? this.frames.get(sharp) ?? this.frames.get(small);
    return picture && { picture, slice, window: needs.window ?? this.windows.of(slice) };
  }

  /** Until the wanted slice has arrived, shows the nearest one on the way to it. */
  private show(slice: Slice, needs: Needs): void {
    let shown = this.available(slice, needs);
    this.isBusy = !shown && !this.frameError;
    const gap = this.isBusy && this.isMoving && !this.isPlaying && this.shown ? this.indexOf(this.shown.slice) - this.index : 0;
    for (let step = 1; !shown && step < Math.min(Math.abs(gap), FAR.length); step++) {
      shown = this.available(this.slices[this.index + step * Math.sign(gap)]!, needs);
    }
    if (shown || this.frameError) this.shown = shown;
    this.pane.draw();
  }

  private after(ms: number, action: () => void): void {
    this.timer = window.setTimeout(action, ms);
  }

  private proceed(isSmall: boolean): void {
    if (this.isStale) this.load(true, false);
    else if (this.isPlaying) {
      const now = performance.now();
      const endsAt = Math.max(this.dueAt + this.frameMs(this.index, this.shown?.picture), now - CATCH_UP_MS);
      this.after(endsAt - now, () => this.playNext(endsAt));
    } else if (isSmall) this.after(REST_MS, () => this.load());
  }

  /** A clip, or a heartbeat at one position, repeats by itself. Other single images play as their series. */
  private following(index: number): number {
    const { slices } = this;
    const clipOf = (slice?: Slice): string | number | undefined => (slice?.description?.cardiacDelay === undefined ? slice?.uid : slice.stack);
    const clip = clipOf(slices[index]);
    let first = index;
    while (clipOf(slices[index + 1]) !== clip && first > 0 && clipOf(slices[first - 1]) === clip) first--;
    return first < index ? first : (index + 1) % slices.length;
  }

  private frameMs(index: number, picture?: Picture): number {
    const delayAt = (at: number): number => this.slices[at]?.description?.cardiacDelay ?? NaN;
    const times = [picture?.legend.frame_ms ?? NaN, delayAt(index + 1) - delayAt(index), delayAt(index) - delayAt(index - 1)];
    return times.find(ms => ms > 0) ?? FRAME_MS;
  }

  /** Leaves out the frames whose time has passed, so that a slow computer keeps the clip's rate. */
  private playNext(dueAt: number): void {
    const needs = this.pane.needs();
    const loaded = (index: number): Picture | undefined => this.available(this.slices[index]!, needs)?.picture;
    const now = performance.now();
    this.dueAt = dueAt;
    this.index = this.following(this.index);
    for (let skipped = 0; skipped < FAR.length; skipped++) {
      const picture = loaded(this.index);
      const next = this.following(this.index);
      const endsAt = this.dueAt + this.frameMs(this.index, picture);
      if (!picture || endsAt > now || next < this.index || !loaded(next)) break;
      this.dueAt = endsAt;
      this.index = next;
    }
    this.pane.onPlayed();
    this.load(true);
  }

  /** A series without a stored window gets one once it is listed. */
  private async sampleWindow(): Promise<void> {
    const { shown, source, series } = this;
    const own = shown?.picture.legend.window;
    if (!own || shown.window) return;
    const rangeOf = async (slice: Slice): Promise<Window | null | undefined> =>
      legendOf(await source.draft(series, slice, { size: SIZE_PROBE }, new AbortController().signal)).window;
    const isNew = await this.windows.sample(shown.slice, own, this.slices, rangeOf);
    if (isNew && !this.isClosed && !this.isPlaying) this.load();
  }

  /** Stays on the same slice, whose number may change. */
  private async list(): Promise<void> {
    const turn = ++this.listings;
    this.needsList = false;
    const listing = await this.source.list(this.series).catch((error: unknown) => ({ error }));
    if (this.isClosed || turn !== this.listings) return;
    if ('error' in listing) {
      this.listError = listing.error;
      return this.pane.draw();
    }
    const [current, pending] = [this.slices[this.index], this.pending];
    [this.slices, this.unlisted, this.isListed, this.pending] = [slicesOf(this.source, this.series, listing), listing.unlisted, true, undefined];
    this.windows.learn(this.slices);
    if (this.indexOf(this.shown?.slice) < 0) this.shown = undefined;
    this.index = Math.max(this.indexOf(current), 0);
    // Where the numbering restarts, the cover may be of any phase.
    if (this.isAtCover && this.slices[this.index]?.stack) this.index = 0;
    this.isAtCover = false;
    this.load();
    if (pending) this.turn(pending);
    this.pane.onListed(!!pending);
  }
}
