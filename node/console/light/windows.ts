// Gives the slices of a series one window, so that equal values have equal greys. Scanners store a window for each
// slice, or none, and rescale each PET slice to its own maximum.
import { type Description, isSectional, type Window } from './description';
import type { Slice } from './source';

/** The slices from which a series without a stored window gets one. */
const SAMPLES = 5;
/** A usual PET slice peaks near the liver's uptake, and is read up to about twice that. */
const UPTAKE_HEADROOM = 2;

/** Phases share a window, which shows their enhancement. Echoes and b-values do not, and nor do radiographs. */
function keyOf(uid: string, image: Description): string | undefined {
  const isSlice = isSectional(image) && (!image.isScreenshot || !!image.normal);
  if (!image.isWindowed || image.isScout || !(isSlice || image.isMultiFrame)) return undefined;
  return [isSlice || uid, image.echoTime, image.bValue, image.kind].join();
}

const middle = <Item>(all: Item[]): Item | undefined => all[all.length >> 1];

/** One window for slices whose values span these. */
export function commonWindow(modality: string, ranges: Window[]): Window | undefined {
  const highs = ranges.map(([centre, width]) => centre + width / 2).sort((one, other) => one - other);
  const isUptake = ['PT', 'NM'].includes(modality);
  const low = isUptake ? 0 : Math.min(...ranges.map(([centre, width]) => centre - width / 2));
  const high = isUptake ? UPTAKE_HEADROOM * (middle(highs) ?? 0) : Math.max(...highs);
  return low < high ? [(low + high) / 2, high - low] : undefined;
}

export class Windows {
  private readonly known = new Map<string, Window>();
  private readonly sampled = new Set<string>();

  /** @param example It stands for the slices until they are listed. */
  constructor(private readonly example?: Slice) {
    if (example) this.learn([example]);
  }

  /** Absent if the image keeps its own. */
  of(slice: Slice): Window | undefined {
    return this.known.get(this.keyOf(slice.description ? slice : this.example) ?? '');
  }

  /** Takes the stored window of the middle slice, because those at the ends suit little but skin. */
  learn(slices: Slice[]): void {
    const stored = new Map<string, Window[]>();
    for (const slice of slices) {
      const key = this.keyOf(slice);
      const window = slice.description?.window;
      if (key && window && !stored.get(key)?.push(window)) stored.set(key, [window]);
    }
    for (const [key, windows] of stored) if (!this.known.has(key)) this.known.set(key, middle(windows)!);
  }

  /**
   * Derives a window for a slice that lacks one from the values of a few of its kind. Returns whether there is a new one.
   * @param own The slice's own range, which serves if no other can be had.
   */
  async sample<Peer extends Slice>(slice: Slice, own: Window, all: Peer[], rangeOf: (slice: Peer) => Promise<Window | null | undefined>): Promise<boolean> {
    const key = this.keyOf(slice);
    if (!key || all.length < 2 || this.known.has(key) || this.sampled.has(key)) return false;
    this.sampled.add(key);
    const peers = all.filter(peer => !peer.missing && this.keyOf(peer) === key);
    const chosen = new Set(Array.from({ length: SAMPLES }, (_, at) => peers[Math.floor(((at + 0.5) * peers.length) / SAMPLES)]));
    const ranges = await Promise.all([...chosen].map(peer => peer && rangeOf(peer).catch(() => undefined)));
    const found = ranges.filter((range): range is Window => !!range);
    this.known.set(key, commonWindow(slice.description!.modality, found.length ? found : [own]) ?? own);
    return true;
  }

  private keyOf(slice?: Slice): string | undefined {
    return slice?.description && keyOf(slice.uid, slice.description);
  }
}
