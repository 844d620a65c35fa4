// One study on the screen: its caption, its picture, and the choice of series and slice.
import type { Description } from './description';
import { button, type Child, el, fill, joined } from './elements';
import type { Frames } from './frames';
import { type Drag, type Point, swipe, watchGestures } from './gestures';
import { seriesLabels } from './labels';
import { geometry, markers, scaleBar } from './legend';
import { clamp } from './picture';
import { Rulers } from './rulers';
import { examplesOf, type Series, type Slice, sliceKey, type Source, type Window } from './source';
import { type Shown, Stack } from './stack';
import { t, type TextKey } from './text';
import { View } from './view';

/** A drag of this length doubles the window's width, or moves its centre by one width. */
const WINDOW_DRAG_PX = 200;
/** Colour has no window, so its brightness and contrast are changed as if it had this one. */
const COLOUR_WINDOW: Window = [128, 256];
const BUTTON_TOOLS: Record<number, Tool> = { 1: 'pan', 2: 'windowing' };

export type Tool = 'scroll' | 'windowing' | 'pan' | 'length' | 'value';

/** A preset, which has a name, or what the reader has dragged to. */
export interface Look {
  name?: TextKey;
  window?: Window;
  colour?: Window;
  /** A CSS filter, for modalities whose values have no fixed scale. */
  filter?: string;
}

export const DEFAULT_LOOK: Look = { name: 'original' };

export interface Host {
  readonly tool: Tool;
  readonly frames: Frames;
  partnerOf(pane: Pane): Pane | undefined;
  activate(pane: Pane): void;
  chooseSeries(series: Series): void;
  chooseLook(look: Look): void;
  onDrawn(): void;
  onTurned(pane: Pane): void;
  onListed(pane: Pane, hasMoved: boolean): void;
}

export function seriesName(source: Source, series: Series): string {
  const labels = seriesLabels(examplesOf(source, series).map(example => example.description));
  return t('seriesChoice', { name: joined([series.number, series.modality, series.description, ...labels]), count: series.count });
}

const ownWindow = ({ picture }: Shown): Window | null | undefined => (picture.quality === 'original' ? picture : picture.legend).window;

export class Pane {
  readonly element = el('div', 'pane');
  readonly stage = el('div', { class: 'stage', tabindex: '0', role: 'group' });
  readonly view = new View();
  readonly rulers = new Rulers(this.view, () => this.stack.shown, () => this.draw());
  stack: Stack;
  look = DEFAULT_LOOK;
  /** The series does not reach the other pane's level. */
  isBeyond = false;
  private readonly overlay = el('div', 'overlay');
  private readonly position = el('b', 'position');
  private readonly status = el('div', 'stage-status');
  private readonly caption = el('p', 'pane-caption');
  private readonly choice = el('select', 'written');
  private readonly slider = el('input', { type: 'range', min: '1' });
  private statusText = '';

  constructor(readonly source: Source, private readonly host: Host, series: Series, start?: Slice) {
    this.stack = this.stackOf(series, start);
    fill(this.stage, this.view.canvas, this.overlay, this.position, this.status);
    for (const name of ['pointerdown', 'focusin', 'wheel', 'input']) this.element.addEventListener(name, () => host.activate(this), { capture: true, passive: true });
    this.choice.addEventListener('change', () => host.chooseSeries(source.series[this.choice.selectedIndex]!));
    this.slider.addEventListener('input', () => {
      const index = Number(this.slider.value) - 1;
      this.turn(() => index);
    });
    this.stage.addEventListener('refit', () => this.draw());
    watchGestures(this.stage, { press: (at, event) => this.press(at, event), scroll: steps => this.scroll(steps), move: (...how) => this.move(...how) });
  }

  /** In the current language. */
  build(): HTMLElement {
    const step = (sign: string, name: TextKey, steps: number): Child => button(sign, () => this.scroll(steps), { class: 'sign', 'aria-label': t(name) });
    this.choice.setAttribute('aria-label', t('series'));
    this.slider.setAttribute('aria-label', t('image'));
    this.stage.setAttribute('aria-label', t('stage'));
    fill(this.element, this.caption, this.stage, el('div', 'scroller', this.choice, step('‹', 'previous', -1), this.slider, step('›', 'next', 1)));
    return this.element;
  }

  describe(other?: Source): void {
    const { patient, date, hospital, series } = this.source;
    const age = !!date && !!other?.date && date !== other.date && (date < other.date ? 'prior' : 'newer');
    const examined = date ? t('examinedOn', { date }) : t('undated');
    fill(this.caption, age && el('b', `age-${age}`, t(age)), el('b', 'written', patient), ' ', el('span', 'written', joined([examined, hospital])));
    fill(this.choice, ...series.map((it, at) => el('option', '', `${series.length > 1 ? `[${at + 1}/${series.length}] ` : ''}${seriesName(this.source, it)}`)));
    this.choice.selectedIndex = series.findIndex(it => it.uid === this.stack.series.uid);
  }

  open(series: Series, look: Look): void {
    this.stack.close();
    [this.stack, this.look, this.isBeyond] = [this.stackOf(series), look, false];
    this.choice.selectedIndex = this.source.series.indexOf(series);
    this.view.reset();
    this.stack.load();
  }

  turn(to: (index: number) => number): void {
    this.isBeyond = false;
    this.stack.turn(to);
    this.host.onTurned(this);
  }

  scroll(steps: number): void {
    this.turn(index => index + steps);
  }

  move(factor: number, from: Point, to: Point): void {
    const wasZoomed = this.view.zoom > 1;
    this.view.move(factor, from, to);
    if (wasZoomed === this.view.zoom > 1) this.draw();
    else this.stack.load();
  }

  needs(): { window?: Window; isZoomed: boolean; isMeasuring: boolean } {
    return { window: this.look.window, isZoomed: this.view.zoom > 1, isMeasuring: ['length', 'value'].includes(this.host.tool) };
  }

  onListed(hasMoved: boolean): void {
    this.host.onListed(this, hasMoved);
  }

  onPlayed(): void {
    this.stack.isPlaying = this.stage.isConnected;
    this.host.onTurned(this);
  }

  /** The picture and all that describes it change in this one step. */
  draw(): void {
    const { stack, stage, view, slider } = this;
    const { shown, count } = stack;
    const partner = this.host.partnerOf(this);
    const fitted = view.fitPerMm;
    view.draw(shown?.picture, shown?.window, partner?.view.fitPerMm);
    view.canvas.style.filter = `${this.look.filter ?? ''} ${view.isInverted ? 'invert(1)' : ''}`.trim();
    fill(this.overlay, ...(shown ? this.legend(shown) : []));
    fill(this.position, shown && `${stack.isListed ? stack.indexOf(shown.slice) + 1 : '…'} / ${count}`);
    view.canvas.setAttribute('aria-label', `${t('image')} ${this.position.textContent || '…'}`);
    [slider.max, slider.value] = [String(count), String(stack.index + 1)];
    stage.setAttribute('aria-busy', String(stack.isBusy));
    if (shown) {
      const { quality, columns, rows, aspect } = shown.picture;
      Object.assign(stage.dataset, { quality, image: sliceKey(shown.slice), shape: [columns, rows, aspect].join() });
    } else for (const name of ['quality', 'image', 'shape']) delete stage.dataset[name];
    this.drawStatus();
    if (view.fitPerMm !== fitted) partner?.draw();
    this.host.onDrawn();
  }

  /** Of the image on the screen. */
  get description(): Description | undefined {
    const { stack } = this;
    return stack.shown && stack.descriptionOf(stack.shown);
  }

  private stackOf(series: Series, start?: Slice): Stack {
    return new Stack(this.source, series, this.host.frames, this, start);
  }

  private legend(shown: Shown): Child[] {
    const window = !this.look.filter && ownWindow(shown) && (shown.window ?? ownWindow(shown));
    const [centre = 0, width = 0] = (window || []).map(it => Number(it.toPrecision(4)));
    const description = this.stack.descriptionOf(shown);
    return [
      ...markers(shown.picture, this.view, shown.slice, description),
      geometry(shown.slice, description),
      scaleBar(shown.picture, this.view, this.stack.series),
      window && el('b', 'window', t('windowValues', { centre, width })),
      ...this.rulers.draw(shown),
    ];
  }

  /** Unchanged text is left alone, or the delay before "Loading" would start again. */
  drawStatus(): void {
    const { error, isBusy, shown, unlisted } = this.stack;
    const problem = !!error && t('unopened', { reason: this.source.explain(error) });
    const detail = !!error && this.source.detail?.(error);
    const isIncomplete = !error && this.host.frames.lacksFramesOf(this.source.uid);
    const cautions = [isIncomplete && t('unloaded'), unlisted > 0 && t('unlisted', { count: unlisted }), this.isBeyond && t('beyond')];
    const waiting = !error && (isBusy ? t('loading') : shown?.picture.quality === 'draft' && this.needs().isMeasuring && t('awaitsOriginal'));
    const text = joined([problem, detail, waiting, ...cautions]);
    if (text === this.statusText) return;
    this.statusText = text;
    fill(
      this.status,
      ...[...cautions, problem].map(it => it && el('p', { role: 'alert' }, it)),
      problem && button(t('retry'), () => this.stack.retry()),
      detail && el('samp', { lang: 'en' }, detail),
      waiting && el('p', { role: 'status' }, waiting),
    );
  }

  private press(at: Point, event: PointerEvent): Drag | undefined {
    const tool = BUTTON_TOOLS[event.button] ?? this.host.tool;
    if (tool === 'length' || tool === 'value') return this.rulers.begin(tool, at, event.pointerType === 'touch');
    if (tool === 'windowing') return { move: (from, to) => this.dragWindow(to.x - from.x, to.y - from.y) };
    return tool === 'pan' || this.view.zoom > 1 ? { move: (from, to) => this.move(1, from, to) } : swipe(steps => this.scroll(steps));
  }

  private dragWindow(x: number, y: number): void {
    if (!this.stack.shown) return;
    const own = ownWindow(this.stack.shown);
    const [centre, width] = own ? this.look.window ?? this.stack.shown.window ?? own : this.look.colour ?? COLOUR_WINDOW;
    const rounded = (value: number): number => (width > 300 ? Math.round(value) : Number(value.toPrecision(6)));
    const window: Window = [rounded(centre + (width * y) / WINDOW_DRAG_PX), clamp(rounded(width * 2 ** (x / WINDOW_DRAG_PX)), 1e-3, 1e9)];
    this.host.chooseLook(own ? { window } : { colour: window, filter: `brightness(${128 / Math.max(window[0], 16)}) contrast(${256 / window[1]})` });
  }
}
