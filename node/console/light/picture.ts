// Decodes the node's frames, and turns original samples into shades (PS3.3 C.11.2).
import type { Legend, Window } from './source';

export type Basis = 'patient' | 'calibrated' | 'magnification' | 'detector';

/** Millimetres from one column, and from one row, to the next. */
interface Spacing {
  x: number;
  y: number;
}

interface Shape {
  rows: number;
  columns: number;
  /** A pixel's height divided by its width. */
  aspect: number;
  legend: Legend;
  /** The memory that it takes. */
  bytes: number;
}

/** Lossy and already windowed, so it has nothing to measure. */
export interface Draft extends Shape {
  quality: 'draft';
  image: HTMLImageElement;
}

export interface Original extends Shape {
  quality: 'original';
  format: 'grey16' | 'float64' | 'rgb';
  slope: number;
  intercept: number;
  unit: string | null;
  /** Values that are no part of the patient. */
  padding: [low: number, high: number] | null;
  window: Window | null;
  function: 'linear' | 'linear_exact' | 'sigmoid';
  voi_lut: { first: number; shades: number[] } | null;
  inverted: boolean;
  spacing: (Spacing & { basis: Basis }) | null;
  regions: (Spacing & { left: number; top: number; right: number; bottom: number })[];
  lossy: boolean;
  samples: Uint8Array | Uint16Array | Float64Array;
  /** Shutters and overlays: a shade for each pixel, or `UNMASKED`. */
  mask?: Uint8Array;
}

export type Picture = Draft | Original;

const UNMASKED = 1;
const OPAQUE = 0xff000000;
const PIXEL_BYTES = { grey16: 2, float64: 8, rgb: 3 };

export const clamp = (value: number, low: number, high: number): number => Math.min(Math.max(value, low), high);

export const legendOf = (response: Response): Legend => JSON.parse(response.headers.get('Tessera-Legend') ?? '{}');

/** Uses a data address, because older phones lack `createImageBitmap` and the console's policy forbids blobs. */
export async function readDraft(response: Response): Promise<Draft> {
  const [blob, reader, image] = [await response.blob(), new FileReader(), new Image()];
  await new Promise((resolve, reject) => {
    [image.onload, image.onerror, reader.onerror] = [resolve, reject, reject];
    reader.onload = () => (image.src = reader.result as string);
    reader.readAsDataURL(blob);
  });
  const [columns, rows] = [image.naturalWidth, image.naturalHeight];
  return { quality: 'draft', image, columns, rows, aspect: 1, legend: legendOf(response), bytes: 4 * columns * rows };
}

/** Undoes zigzag differences, whose low bytes precede their high bytes. */
function accumulate(bytes: Uint8Array, count: number): Uint16Array {
  const samples = new Uint16Array(count);
  for (let at = 0, sample = 0; at < count; at++) {
    const zigzag = bytes[at]! | (bytes[count + at]! << 8);
    samples[at] = sample = (sample + ((zigzag >> 1) ^ -(zigzag & 1))) & 0xffff;
  }
  return samples;
}

/** Throws if the body is cut short. */
export async function readOriginal(response: Response): Promise<Original> {
  const buffer = await response.arrayBuffer();
  const start = 4 + new DataView(buffer).getUint32(0, true);
  const header: Original & { has_mask: boolean } = JSON.parse(new TextDecoder().decode(new Uint8Array(buffer, 4, start - 4)));
  const { format, has_mask } = header;
  const count = header.rows * header.columns;
  const body = new Uint8Array(buffer, start, count * PIXEL_BYTES[format]);
  const samples = format === 'grey16' ? accumulate(body, count) : format === 'rgb' ? body : new Float64Array(buffer, start, count);
  const mask = has_mask ? new Uint8Array(buffer, start + body.length, count).slice() : undefined;
  return { ...header, quality: 'original', samples, mask, bytes: buffer.byteLength };
}

/** Maps a value to a shade, which may lie outside 0 to 255. */
function curveOf(picture: Original, chosen?: Window): (value: number) => number {
  const [table, [centre, width]] = [picture.voi_lut, chosen ?? picture.window ?? [128, 256]];
  if (table && !chosen) return value => table.shades[clamp(Math.floor(value - table.first), 0, table.shades.length - 1)]!;
  if (picture.function === 'sigmoid') return value => 255 / (1 + Math.exp((-4 * (value - centre)) / width));
  if (picture.function === 'linear_exact' || width < 1) return value => 255 * ((value - centre) / width + 0.5);
  if (width === 1) return value => (value > centre - 0.5 ? 255 : 0);
  return value => 255 * ((value - centre + 0.5) / (width - 1) + 0.5);
}

const grey = (shade: number): number => OPAQUE | (shade * 0x010101);

function shadeGrey(picture: Original, window: Window | undefined, pixels: Int32Array): void {
  const [{ samples, slope, intercept, inverted }, curve] = [picture, curveOf(picture, window)];
  function colourOf(sample: number): number {
    const value = sample * slope + intercept;
    if (Number.isNaN(value)) return grey(0);
    const level = Math.round(clamp(curve(value), 0, 255));
    return grey(inverted ? 255 - level : level);
  }
  if (!(samples instanceof Uint16Array)) return samples.forEach((sample: number, at: number) => (pixels[at] = colourOf(sample)));
  // The lookup table is filled on demand. An opaque colour is never 0.
  const table = new Int32Array(1 << 16);
  for (let at = 0; at < pixels.length; at++) pixels[at] = table[samples[at]!] ||= colourOf(samples[at]!);
}

/** Without a window, the image looks as its device meant it to. */
export function shade(picture: Original, window: Window | undefined, target: ImageData): void {
  const [{ samples, mask }, pixels] = [picture, new Int32Array(target.data.buffer)];
  if (picture.format !== 'rgb') shadeGrey(picture, window, pixels);
  else for (let at = 0; at < pixels.length; at++) pixels[at] = OPAQUE | samples[3 * at]! | (samples[3 * at + 1]! << 8) | (samples[3 * at + 2]! << 16);
  if (mask) for (let at = 0; at < pixels.length; at++) if (mask[at] !== UNMASKED) pixels[at] = grey(mask[at]!);
}
