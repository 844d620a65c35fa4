// The image viewer: series, position, zoom and window presets. The node renders the frames.
import type { Series, Study } from './api';
import { button, card, type Child, el, fill, muted, warning } from './dom';
import { formatName, joined } from './format';
import { type Frame, requestFrames } from './frames';
import { type Point, watchGestures } from './gestures';
import { explain, t, type TextKey } from './text';

const ZOOM_MAX = 8;
const ZOOM_STEP = 1.5;
/** The longer side of a frame, and of a large one when it is zoomed. */
const [SIZE, SIZE_ZOOMED] = [1024, 2048];
/** Preloaded in this order, counted in the direction of scrolling. */
const NEIGHBOURS = [1, -1, 2, 3, -2, 4];
const CENTRE: Point = { x: 0, y: 0 };

interface Preset {
  name: TextKey;
  /** Centre and width, in Hounsfield units. */
  window?: string;
  /** A CSS filter, for modalities whose values have no fixed scale. */
  filter?: string;
}

const ORIGINAL: Preset = { name: 'original' };
const CT_PRESETS: Preset[] = [
  ORIGINAL,
  { name: 'lung', window: '-600,1500' },
  { name: 'softTissue', window: '40,400' },
  { name: 'bone', window: '400,1800' },
  { name: 'brain', window: '40,80' },
];
const OTHER_PRESETS: Preset[] = [
  ORIGINAL,
  { name: 'brighter', filter: 'brightness(1.4)' },
  { name: 'darker', filter: 'brightness(0.7)' },
  { name: 'contrast', filter: 'contrast(1.5)' },
];

export const imageCount = (series: Series): number => series.instances.reduce((sum, { frames }) => sum + frames, 0);

const clamp = (value: number, low: number, high: number): number => Math.min(Math.max(value, low), high);

/** Keeps its place while another tab or language is shown. */
export class Viewer {
  private series = 0;
  private index = 0;
  private direction = 1;
  private preset = ORIGINAL;
  private zoom = 1;
  private offset = CENTRE;
  private readonly image = el('img', { draggable: 'false' });
  /** Names the image that is shown, which lags behind the slider on a slow link. */
  private readonly position = el('span', 'position');
  private readonly status = el('div', 'status');
  private readonly stage = el('div', 'stage');
  private readonly slider = el('input', { type: 'range', min: '1' });
  private readonly presets = el('div', 'choices');

  constructor(private readonly path: string, private readonly study: Study, private readonly sharingId: string) {
    this.slider.addEventListener('input', () => this.goTo(Number(this.slider.value) - 1));
    watchGestures(this.stage, {
      isZoomed: () => this.zoom > 1,
      scroll: images => this.goTo(this.index + images),
      move: (factor, from, to) => this.move(factor, from, to),
    });
  }

  draw(): Child[] {
    const { series, patient_name, hospital } = this.study;
    if (!series.length) return [card(muted(t('noImages')))];
    const nameOf = (it: Series): string => joined([it.number, it.modality, it.description]);
    const options = series.map(it => el('option', '', t('seriesChoice', { name: nameOf(it), count: imageCount(it) })));
    const choice = el('select', { 'aria-label': t('series') }, ...options);
    choice.selectedIndex = this.series;
    choice.addEventListener('change', () => this.chooseSeries(choice.selectedIndex));
    const icon = (sign: string, name: TextKey, action: () => void): HTMLElement => button(sign, action, { class: 'icon', 'aria-label': t(name) });
    const zoomBy = (factor: number) => (): void => this.move(factor, CENTRE, CENTRE);
    const label = el('span', 'label', joined([formatName(patient_name), hospital]));
    const mark = el('span', 'mark', t('sharedMark', { id: this.sharingId }));
    fill(this.stage, this.image, label, mark, this.position, this.status);
    this.slider.setAttribute('aria-label', t('image'));
    this.drawPresets();
    this.load();
    const [previous, next] = [icon('‹', 'previous', () => this.goTo(this.index - 1)), icon('›', 'next', () => this.goTo(this.index + 1))];
    const zoom = [icon('−', 'zoomOut', zoomBy(1 / ZOOM_STEP)), button(t('fit'), zoomBy(0)), icon('+', 'zoomIn', zoomBy(ZOOM_STEP))];
    const controls = [el('div', 'scroller', previous, this.slider, next), this.presets, el('div', 'choices', ...zoom), muted(t('viewerHelp'))];
    return [choice, this.stage, el('div', 'controls', ...controls)];
  }

  private get current(): Series {
    return this.study.series[this.series]!;
  }

  private chooseSeries(series: number): void {
    [this.series, this.index, this.direction, this.preset] = [series, 0, 1, ORIGINAL];
    this.clear();
    this.move(0, CENTRE, CENTRE);
    this.drawPresets();
    this.load();
  }

  private drawPresets(): void {
    const choose = (preset: Preset) => (): void => {
      this.preset = preset;
      this.drawPresets();
      this.load();
    };
    const presets = this.current.modality === 'CT' ? CT_PRESETS : OTHER_PRESETS;
    fill(this.presets, ...presets.map(it => button(t(it.name), choose(it), { 'aria-pressed': String(it === this.preset) })));
  }

  private goTo(wanted: number): void {
    const index = clamp(wanted, 0, imageCount(this.current) - 1);
    if (index === this.index) return;
    [this.direction, this.index] = [Math.sign(index - this.index), index];
    this.load();
  }

  private move(factor: number, from: Point, to: Point): void {
    const [before, zoom] = [this.zoom, clamp(this.zoom * factor, 1, ZOOM_MAX)];
    const shift = (axis: keyof Point, side: number): number =>
      clamp(to[axis] - ((from[axis] - this.offset[axis]) * zoom) / before, (side * (1 - zoom)) / 2, (side * (zoom - 1)) / 2);
    this.offset = { x: shift('x', this.stage.clientWidth), y: shift('y', this.stage.clientHeight) };
    this.zoom = zoom;
    this.image.style.transform = `translate(${this.offset.x}px, ${this.offset.y}px) scale(${zoom})`;
    if (before > 1 !== zoom > 1) this.load();
  }

  private framePath(index: number): string | undefined {
    if (index < 0) return undefined;
    for (const { uid, frames, rows, columns } of this.current.instances) {
      if (index < frames) {
        const size = this.zoom > 1 && Math.max(rows, columns) > SIZE ? SIZE_ZOOMED : SIZE;
        return `${this.path}/instances/${uid}/frames/${index + 1}?size=${size}${this.preset.window ? `&window=${this.preset.window}` : ''}`;
      }
      index -= frames;
    }
    return undefined;
  }

  private load(): void {
    this.slider.max = String(imageCount(this.current));
    this.slider.value = String(this.index + 1);
    this.stage.setAttribute('aria-busy', 'true');
    fill(this.status, el('p', { class: 'waiting', role: 'status' }, t('loading')));
    const paths = [0, ...NEIGHBOURS].map(step => this.framePath(this.index + step * this.direction));
    requestFrames(paths.filter((path): path is string => !!path), frame => this.display(frame));
  }

  private display(frame: Frame): void {
    this.stage.setAttribute('aria-busy', 'false');
    if ('error' in frame) {
      this.clear();
      return fill(this.status, warning(explain(frame.error)), button(t('retry'), () => this.load()));
    }
    fill(this.status);
    this.position.textContent = `${this.index + 1} / ${imageCount(this.current)}`;
    this.image.alt = `${t('image')} ${this.position.textContent}`;
    this.image.style.filter = this.preset.filter ?? '';
    this.image.src = frame.url;
  }

  private clear(): void {
    this.image.removeAttribute('src');
    fill(this.position);
  }
}
