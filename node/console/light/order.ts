// Puts a series' images in order, for both viewers: one side, phase or echo after the other, and each by position.
import { agreements, axisOf, type Description, same, score } from './description';

/** The least cosine between the normals of parallel slices. */
const PARALLEL_MIN = 0.999;
/** Slices that are closer share a position. */
const GAP_MM_MIN = 0.01;
/** How far a gap may be from a multiple of the smallest, as a share of that. */
const UNEVENNESS_MAX = 0.2;

export interface Image {
  uid: string;
  /** From 1. */
  frame: number;
  position?: number[] | null;
  description: Description;
}

/** An image's place in its ordered series. */
export interface Place {
  description: Description;
  /** Numbers the series' stacks. The images of one stack differ only in position, or in a gated cine only in time. */
  stack: number;
  /** If the series covers its region several times. */
  phase?: { number: number; count: number };
}

type Key = string | number | undefined;
type Comparison = (one: Image, other: Image) => number;

export const dot = (one: number[], other: number[]): number => one.reduce((sum, part, axis) => sum + part * (other[axis] ?? 0), 0);

/** A slice's position in millimetres along its normal, counted towards the patient's left, back or head. */
export function levelOf({ position, description: { normal } }: Pick<Image, 'position' | 'description'>): number {
  return position && normal ? dot(position, normal) * Math.sign(normal[axisOf(normal)]!) : NaN;
}

/** An unknown value comes last. */
function ascending(key: (image: Description) => Key): Comparison {
  return (one, other) => {
    const first = key(one.description);
    const second = key(other.description);
    if (first === second) return 0;
    return second === undefined || (first !== undefined && first < second) ? -1 : 1;
  };
}

/** Devices count upwards in their UIDs, so of two the shorter is the earlier. */
const byUid: Comparison = (one, other) => one.uid.length - other.uid.length || Number(one.uid > other.uid) - Number(one.uid < other.uid);
const byFrame: Comparison = (one, other) => one.frame - other.frame;
const byNumber = ascending(image => image.number);
const byTime = ascending(image => image.acquiredAt);
const byAcquisition = ascending(image => image.acquisition);

/** By the first comparison that tells two apart. */
function sorted<Item extends Image>(images: Item[], ...comparisons: Comparison[]): Item[] {
  return [...images].sort((one, other) => comparisons.reduce((order, compare) => order || compare(one, other), 0));
}

/** In the order of their first images. */
function groups<Item>(images: Item[], key: (image: Item) => Key): Item[][] {
  const found = new Map<Key, Item[]>();
  for (const image of images) {
    const own = key(image);
    if (!found.get(own)?.push(image)) found.set(own, [image]);
  }
  return [...found.values()];
}

/** Cuts the items wherever the next one does not continue the run. */
function runs<Item>(items: Item[], continues: (run: Item[], next: Item) => boolean): Item[][] {
  const all: Item[][] = [];
  for (const item of items) {
    const run = all[all.length - 1];
    if (run && continues(run, item)) run.push(item);
    else all.push([item]);
  }
  return all;
}

const steps = (levels: number[]): number[] => levels.slice(1).map((level, at) => level - levels[at]!);
const isParallel = (one: Image, other: Image): boolean => Math.abs(dot(one.description.normal ?? [], other.description.normal ?? [])) >= PARALLEL_MIN;
const placeOf = (image: Image): string => [levelOf(image), ...(image.description.normal ?? [])].map(part => Math.round(part / GAP_MM_MIN)).join();
const hasRepeats = (images: Image[], key: (image: Image) => Key): boolean => new Set(images.map(key)).size < images.length;

function extent(images: Image[]): [low: number, high: number] {
  const levels = images.map(levelOf);
  return [levels.reduce((low, level) => Math.min(low, level)), levels.reduce((high, level) => Math.max(high, level))];
}

/** The length that two stacks both cover, as a share of the shorter. It is negative if they lie apart. */
function overlap(one: Image[], other: Image[]): number {
  const [low, high] = extent(one);
  const [otherLow, otherHigh] = extent(other);
  return (Math.min(high, otherHigh) - Math.max(low, otherLow) + GAP_MM_MIN) / (Math.min(high - low, otherHigh - otherLow) + GAP_MM_MIN);
}

/** Whether the slices are at distinct positions, and either evenly spaced apart from missing ones, or already in order. */
function isOnePass(images: Image[]): boolean {
  if (!images.every(image => isParallel(image, images[0]!))) return !hasRepeats(images, placeOf);
  const levels = images.map(levelOf);
  const gaps = steps([...levels].sort((one, other) => one - other));
  const least = gaps.reduce((smallest, gap) => Math.min(smallest, gap), Infinity);
  if (least < GAP_MM_MIN) return false;
  return new Set(steps(levels).map(Math.sign)).size < 2 || gaps.every(gap => Math.abs(gap / least - Math.round(gap / least)) <= UNEVENNESS_MAX);
}

/** A scanner may number each rotation or table position, so an acquisition begins a phase only if it covers old ground. */
function byAcquisitions<Item extends Image>(images: Item[]): Item[][] {
  const acquisitions = groups(sorted(images, byAcquisition), image => image.description.acquisition);
  const continues = (run: Item[][], next: Item[]): boolean => run.every(earlier => !isParallel(earlier[0]!, next[0]!) || overlap(earlier, next) <= 0);
  return runs(acquisitions, continues).map(run => run.flat());
}

/** For images that state no phase: by the table's passes, or else by how often each position has been taken before. */
function byRepetition<Item extends Image>(images: Item[]): Item[][] {
  const restarts = hasRepeats(images, image => `${image.description.number}/${image.frame}`);
  const timed = restarts ? sorted(images, byTime, byUid) : sorted(images, byTime);
  const keepsDirection = (run: Item[], next: Item): boolean => {
    const step = levelOf(next) - levelOf(run[run.length - 1]!);
    return Math.abs(step) >= GAP_MM_MIN && (run.length < 2 || step * (levelOf(run[1]!) - levelOf(run[0]!)) > 0);
  };
  const passes = runs(timed, keepsDirection);
  const places = groups(timed, placeOf);
  const isGrid = places.length < images.length && places.every(place => place.length === places[0]!.length);
  if (!isGrid && passes.length <= Math.sqrt(images.length)) return passes;
  const repetitions: Item[][] = [];
  for (const place of places) place.forEach((image, at) => (repetitions[at] ??= []).push(image));
  return repetitions;
}

function phasesOf<Item extends Image>(images: Item[]): Item[][] {
  const timed = isOnePass(images) ? [images] : groups(sorted(images, ascending(image => image.temporalPosition)), image => image.description.temporalPosition);
  return timed.flatMap(byAcquisitions).flatMap(phase => (isOnePass(phase) ? [phase] : byRepetition(phase)));
}

const inNumbering = <Item extends Image>(images: Item[]): Item[] => sorted(images, byNumber, byUid, byFrame);

/** Sorts each run of parallel slices, in the direction that its numbering mostly takes. */
function inSpace<Item extends Image>(images: Item[]): Item[] {
  return runs(inNumbering(images), (run, next) => isParallel(run[0]!, next)).flatMap(slab => {
    const falls = steps(slab.map(levelOf)).filter(step => step < 0).length;
    const direction = 2 * falls > slab.length - 1 ? -1 : 1;
    return sorted(slab, (one, other) => direction * (levelOf(one) - levelOf(other)));
  });
}

interface Stack<Item> {
  images: Item[];
  phase?: Place['phase'];
}

/** The stacks of one side. */
function stacksOf<Item extends Image>(images: Item[]): Stack<Item>[] {
  const isOne = isOnePass(images);
  if (!isOne && new Set(images.map(image => image.description.cardiacDelay)).size > 1) {
    return groups(images, placeOf).map(beat => ({ images: sorted(beat, ascending(image => image.cardiacDelay)) }));
  }
  const signalOf = ({ description }: Image): Key => [description.echoNumber, description.echoTime, description.bValue, description.kind].join();
  const signals = isOne ? [images] : groups(sorted(images, ascending(image => image.echoTime), ascending(image => image.bValue)), signalOf);
  return signals.flatMap(signal => {
    const phases = phasesOf(signal);
    // Two passes that only meet, as over the chest and the abdomen, are no phases.
    const arePhases = phases.length > 1 && phases.every(phase => isParallel(phase[0]!, phases[0]![0]!) && overlap(phase, phases[0]!) > 0.5);
    return phases.map((phase, at) => ({ images: inSpace(phase), phase: arePhases ? { number: at + 1, count: phases.length } : undefined }));
  });
}

/** Images without a position, such as radiographs and clips, keep their numbering, within an acquisition if it restarts. */
function unplaced<Item extends Image>(images: Item[]): Stack<Item> {
  const restarts = hasRepeats(images, image => `${image.description.number}/${image.frame}`);
  return { images: restarts ? sorted(images, byAcquisition, byTime, byNumber, byUid, byFrame) : images };
}

export function inOrder<Item extends Image>(images: Item[]): (Item & Place)[] {
  const numbered = inNumbering(images);
  // An image without a position, such as a reformatted series' overview, does not keep the slices from being sorted.
  const parts = groups(numbered, image => (Number.isNaN(levelOf(image)) ? undefined : `side ${image.description.side}`));
  const stacks = parts.flatMap(part => (Number.isNaN(levelOf(part[0]!)) ? [unplaced(part)] : stacksOf(part)));
  return stacks.flatMap(({ images: own, phase }, stack) => own.map(image => ({ ...image, stack, phase })));
}

/**
 * Which images of another series may stand beside this one: those of its side, view, echo and phase, as far as there
 * are any. If that leaves the choice open, the other series stays in the stack that it shows.
 */
export function counterparts(image: Place, others: Place[], shown: number): boolean[] {
  const scores = others.map(({ description, phase, stack }) => score([
    ...agreements(image.description, description),
    same(image.phase?.count, phase?.count) ? image.phase?.number === phase?.number : undefined,
    // A gated cine has a stack for each position.
    description.cardiacDelay !== undefined || stack === others[shown]?.stack,
  ]));
  const best = scores.reduce((highest, own) => Math.max(highest, own), 0);
  return scores.map(own => own === best);
}
