// Draws a picture on a canvas: zoomed, panned, turned and mirrored.
import { el } from './elements';
import type { Point } from './gestures';
import { clamp, type Picture, shade } from './picture';
import type { Window } from './source';

const ZOOM_MAX = 16;
export const CENTRE: Point = { x: 0, y: 0 };

export class View {
  readonly canvas = el('canvas', { role: 'img' });
  zoom = 1;
  /** Clockwise quarter turns, which precede the mirror. */
  turns = 0;
  isMirrored = false;
  isInverted = false;
  /** The screen's pixels for a millimetre at which the picture would just fit, if it has a scale. */
  fitPerMm?: number;
  private offset = CENTRE;
  /** From the picture's pixels to the stage, whose origin is its centre. */
  private matrix = new DOMMatrix();
  /** The windowed original, which panning and measuring reuse. */
  private readonly buffer = el('canvas', '');
  private buffered?: { picture: Picture; window?: Window; pixels: ImageData };

  reset(): void {
    [this.zoom, this.offset, this.turns, this.isMirrored, this.isInverted] = [1, CENTRE, 0, false, false];
  }

  /** Scales the picture, and moves its point under `from` to `to`. */
  move(factor: number, from: Point, to: Point): void {
    const before = this.zoom;
    // Without the rounding, zooming in and out again might stop just short of 1.
    const zoom = clamp(Number((before * factor).toFixed(9)), 1, ZOOM_MAX);
    const shift = (axis: keyof Point, side: number): number =>
      clamp(to[axis] - ((from[axis] - this.offset[axis]) * zoom) / before, (-side * zoom) / 2, (side * zoom) / 2);
    this.offset = factor < 1 && zoom === 1 ? CENTRE : { x: shift('x', this.canvas.clientWidth), y: shift('y', this.canvas.clientHeight) };
    this.zoom = zoom;
  }

  rotate(): void {
    [this.turns, this.offset] = [(this.turns + (this.isMirrored ? 3 : 1)) % 4, { x: -this.offset.y, y: this.offset.x }];
  }

  mirror(): void {
    [this.isMirrored, this.offset] = [!this.isMirrored, { x: -this.offset.x, y: this.offset.y }];
  }

  /** Reorders what belongs to the picture's left, top, right and bottom, to match the screen's. */
  orient(edges: string[]): string[] {
    return (this.isMirrored ? [2, 1, 0, 3] : [0, 1, 2, 3]).map(at => edges[(at + 4 - this.turns) % 4] ?? '');
  }

  toStage(point: Point): Point {
    return this.matrix.transformPoint(point);
  }

  toPicture(point: Point): Point {
    return this.matrix.inverse().transformPoint(point);
  }

  /** @param otherPerMm The same as `fitPerMm`, of a compared picture. Both are drawn at the smaller scale. */
  draw(picture?: Picture, window?: Window, otherPerMm = Infinity): void {
    const { canvas } = this;
    const { width, height } = canvas.getBoundingClientRect();
    const [across, down] = [Math.round(width * devicePixelRatio), Math.round(height * devicePixelRatio)];
    if (canvas.width !== across || canvas.height !== down) [canvas.width, canvas.height] = [across, down];
    const context = canvas.getContext('2d')!;
    context.setTransform(1, 0, 0, 1, 0, 0);
    context.clearRect(0, 0, across, down);
    this.fitPerMm = undefined;
    if (!picture || !across || !down) return;
    const { columns, rows, aspect } = picture;
    const [wide, high] = this.turns % 2 ? [rows * aspect, columns] : [columns, rows * aspect];
    const fit = Math.min(width / wide, height / high);
    const pixelMm = (picture.legend.width_mm ?? 0) / columns;
    if (pixelMm) this.fitPerMm = fit / pixelMm;
    const scale = this.zoom * (pixelMm ? Math.min(fit, otherPerMm * pixelMm) : fit);
    this.matrix = new DOMMatrix([this.isMirrored ? -1 : 1, 0, 0, 1, this.offset.x, this.offset.y])
      .rotate(90 * this.turns).scale(scale, scale * aspect).translate((1 - columns) / 2, (1 - rows) / 2);
    const { a, b, c, d, e, f } = new DOMMatrix([across / width, 0, 0, down / height, across / 2, down / 2]).multiply(this.matrix);
    context.setTransform(a, b, c, d, e, f);
    // Plain interpolation would skip pixels of a radiograph that is shrunk. Enlarging needs nothing better.
    context.imageSmoothingQuality = scale * devicePixelRatio < 1 ? 'high' : 'low';
    context.drawImage(this.shaded(picture, window), -0.5, -0.5);
  }

  private shaded(picture: Picture, window?: Window): CanvasImageSource {
    if (picture.quality === 'draft') return picture.image;
    const [{ buffer, buffered }, { columns, rows }] = [this, picture];
    if (buffered?.picture === picture && buffered.window === window) return buffer;
    const fits = buffered?.pixels.width === columns && buffered.pixels.height === rows;
    if (!fits) [buffer.width, buffer.height] = [columns, rows];
    const pixels = fits ? buffered.pixels : new ImageData(columns, rows);
    shade(picture, window, pixels);
    buffer.getContext('2d')!.putImageData(pixels, 0, 0);
    this.buffered = { picture, window, pixels };
    return buffer;
  }
}
