// What the light viewer needs of a study. The console and the cloud film each implement it.
import { type Attributes, describe, type Description, type Window } from './description';
import { inOrder, type Place } from './order';

export type { Window };

/** One frame of an instance. It has a place once its series is listed. */
export interface Slice extends Partial<Place> {
  uid: string;
  /** From 1. */
  frame: number;
  position?: number[] | null;
  normal?: number[] | null;
  /** Its longer side in pixels, if known. */
  side?: number;
  /** Only its header has arrived. */
  missing?: boolean;
}

/** A frame as the node lists it. */
export type Stated = Slice & { attributes: Attributes };

export const sliceKey = ({ uid, frame }: Slice): string => `${uid}/${frame}`;

export interface Series {
  uid: string;
  number: string;
  modality: string;
  description: string;
  count: number;
  /** The frames that stand for it: the middle one, or each radiograph. */
  examples: Stated[];
  /** The slice to show until the series is listed. */
  cover?: Slice;
  /** All slices, if they are known without a request. */
  slices?: Slice[];
}

export interface Listing {
  /** Those that all frames have in common. */
  attributes: Attributes;
  frames: Stated[];
  /** Objects that have not arrived, and whose place is unknown. */
  unlisted: number;
}

/** What a frame's object states about it. */
export interface Legend {
  /** The patient's directions at the left, top, right and bottom. */
  edges?: string[] | null;
  laterality?: string | null;
  width_mm?: number | null;
  /** Absent for colour. */
  window?: Window | null;
  frame_ms?: number | null;
}

export interface Rendering {
  /** Of the longer side, at most. */
  size: number;
  window?: Window;
}

export interface Source {
  uid: string;
  patient: string;
  description: string;
  /** Sorts by time. Empty if unknown. */
  date: string;
  hospital: string;
  /** Those with images. */
  series: Series[];
  /** Saves mobile data: originals are loaded only for measuring. */
  isFilm?: boolean;
  isArriving?: boolean;
  list(series: Series): Promise<Listing>;
  /** A JPEG with the header `Tessera-Legend`. */
  draft(series: Series, slice: Slice, rendering: Rendering, signal: AbortSignal): Promise<Response>;
  samples(series: Series, slice: Slice, signal: AbortSignal): Promise<Response>;
  explain(error: unknown): string;
  /** The node's own message, which is in English. */
  detail?(error: unknown): string;
}

export const describeIn = (source: Source, series: Series, attributes: Attributes = {}): Description =>
  describe({ ...attributes, Modality: series.modality, SeriesDescription: series.description, StudyDescription: source.description });

const described = (source: Source, series: Series, { attributes, ...slice }: Stated, common?: Attributes): Slice & { description: Description } =>
  ({ ...slice, description: describeIn(source, series, { ...common, ...attributes }) });

export const examplesOf = (source: Source, series: Series): (Slice & { description: Description })[] =>
  series.examples.map(example => described(source, series, example));

/** In the order in which they are scrolled. */
export const slicesOf = (source: Source, series: Series, { frames, attributes }: Listing): Slice[] =>
  inOrder(frames.map(frame => described(source, series, frame, attributes)));

export const hasPlace = (slice?: Slice): slice is Slice & Place => slice?.stack !== undefined;

export const renderingQuery = ({ size, window }: Rendering): string => `${window ? `window=${window.join()}&` : ''}size=${size}`;
