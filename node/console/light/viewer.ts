// The light viewer: one study, or two that scroll together. It needs no WebGL and no library.
import { Controls, CT_LOOKS } from './controls';
import { el, fill } from './elements';
import type { Frames } from './frames';
import { sideWarning } from './labels';
import { estimateOffset, isBeyond, type Levels, levelsOf, nearest } from './levels';
import { openingOf } from './opening';
import { counterparts } from './order';
import { DEFAULT_LOOK, type Host, type Look, Pane, type Tool } from './pane';
import { hasPlace, type Series, type Slice, type Source } from './source';
import { CENTRE } from './view';
import './viewer.css';

export interface Place {
  study: string;
  series: string;
  slice: Slice;
}

const ZOOM_TOLERANCE = 1e-6;

const refit = (root: ParentNode): void => root.querySelectorAll('.light .stage').forEach(it => it.dispatchEvent(new Event('refit')));

// Older phones have no ResizeObserver.
window.addEventListener('resize', () => refit(document));

/** Keeps its place while another tab or language is shown. */
export class Viewer implements Host {
  readonly panes: Pane[];
  readonly isComparing: boolean;
  active: Pane;
  tool: Tool = 'scroll';
  private readonly element = el('div', 'light');
  private readonly controls = new Controls(this);
  private readonly mark = el('p', 'trace written');
  private readonly warning = el('p', { class: 'side-warning', role: 'alert' });
  private readonly sizes = typeof ResizeObserver === 'undefined' ? undefined : new ResizeObserver(() => refit(this.element));
  private wantsLink = true;
  private levels: Levels[] = [];
  /** The second pane's level minus the first's: as estimated, and as the reader has aligned them. */
  private estimate = NaN;
  private alignment?: number;
  /** The pane that stays where it is when a series has been listed. */
  private leader: Pane;

  /** Takes one source or two, each with at least one series. */
  constructor(sources: Source[], readonly frames: Frames, start?: Place) {
    const opening = openingOf(sources, start);
    const named = sources.findIndex((it, at) => it.uid === start?.study && opening[at]!.series.uid === start.series);
    this.isComparing = sources.length > 1;
    this.panes = sources.map((it, at) => new Pane(it, this, opening[at]!.series, at === named ? start?.slice : opening[at]!.slice));
    this.panes.forEach((pane, at) => (pane.look = CT_LOOKS.find(it => it.name === opening[at]!.window) ?? DEFAULT_LOOK));
    this.leader = this.active = this.panes[Math.max(named, 0)]!;
    this.element.addEventListener('keydown', event => this.controls.onKey(event));
    for (const { stage } of this.panes) this.sizes?.observe(stage);
  }

  /** The caller attaches the result at once. */
  draw(): HTMLElement {
    const panes = el('div', this.isComparing ? 'panes paired' : 'panes', ...this.panes.map(it => it.build()));
    fill(this.element, el('div', 'screen', this.warning, panes), this.controls.element, this.mark);
    this.active.element.classList.add('chosen');
    this.refresh();
    void Promise.resolve().then(() => refit(this.element));
    return this.element;
  }

  /** Takes in what has changed in the sources, and retries what has failed. */
  refresh(): void {
    for (const pane of this.panes) {
      Object.assign(pane.stack.series, pane.source.series.find(it => it.uid === pane.stack.series.uid));
      pane.describe(this.partnerOf(pane)?.source);
      pane.stack.retry();
    }
    this.controls.draw();
  }

  /** The watermark has a line of its own, off the anatomy. */
  setMark(text: string): void {
    this.mark.textContent = text;
  }

  close(): void {
    for (const { stack } of this.panes) stack.close();
    this.sizes?.disconnect();
    this.frames.discard();
    this.element.remove();
  }

  /** What the reader is looking at. */
  get place(): Place | undefined {
    const { source, stack } = this.active;
    const slice = stack.shown?.slice ?? stack.slices[stack.index];
    return slice && { study: source.uid, series: stack.series.uid, slice };
  }

  get canLink(): boolean {
    return !Number.isNaN(this.estimate);
  }

  get isLinked(): boolean {
    return this.wantsLink && this.canLink;
  }

  activate(pane: Pane): void {
    if (pane === this.active) return;
    this.active = pane;
    for (const it of this.panes) it.element.classList.toggle('chosen', it === pane);
    this.controls.draw();
  }

  chooseTool(tool: Tool): void {
    this.element.dataset.tool = this.tool = tool;
    for (const pane of this.panes) {
      if (pane.needs().isMeasuring) pane.stack.isPlaying = false;
      pane.stack.load();
    }
  }

  chooseSeries(series: Series): void {
    const partner = this.partnerOf(this.active);
    [this.estimate, this.alignment, this.leader] = [NaN, undefined, partner ?? this.active];
    this.active.open(series, partner && this.shares(partner.look, partner, series) ? partner.look : DEFAULT_LOOK);
    this.clearBeyond();
    this.controls.draw();
  }

  chooseLook(look: Look): void {
    const { active } = this;
    const wasPreset = !!active.look.name;
    for (const pane of this.panes.filter(it => it === active || this.shares(look, it, active.stack.series))) {
      pane.look = look;
      if (look.name) pane.stack.load();
      else pane.stack.followWindow();
    }
    if (wasPreset) this.controls.draw();
  }

  /** Switching it on takes the slices on the screen to be level. */
  toggleLink(): void {
    if (!this.canLink) return;
    const [one = NaN, other = NaN] = this.panes.map(it => this.levelOf(it));
    if (!Number.isNaN(other - one)) this.alignment = other - one;
    this.wantsLink = !this.wantsLink;
    this.clearBeyond();
  }

  onListed(pane: Pane, hasMoved: boolean): void {
    if (this.isComparing && this.panes.every(it => hasPlace(it.stack.slices[0]))) {
      this.levels = this.panes.map(it => levelsOf(it.stack.slices));
      this.estimate = estimateOffset(this.levels[0]!, this.levels[1]!);
      this.onTurned(hasMoved ? pane : this.leader);
    }
    this.controls.draw();
  }

  onDrawn(): void {
    const { active } = this;
    const partner = this.partnerOf(active);
    if (!partner) return;
    this.warnOfSides();
    const ratio = active.view.zoom / partner.view.zoom;
    if (active.view.fitPerMm && partner.view.fitPerMm && Math.abs(ratio - 1) > ZOOM_TOLERANCE) partner.move(ratio, CENTRE, CENTRE);
  }

  onTurned(leader: Pane): void {
    this.leader = leader;
    const [follower, isFirst] = [this.partnerOf(leader), leader === this.panes[0]];
    const level = this.levelOf(leader) + (isFirst ? 1 : -1) * (this.alignment ?? this.estimate);
    if (!follower || !this.isLinked || Number.isNaN(level)) return;
    const [levels, wasBeyond] = [this.levels[Number(isFirst)]!, follower.isBeyond];
    [follower.isBeyond, follower.stack.isPlaying] = [isBeyond(levels, level), false];
    const slice = leader.stack.slices[leader.stack.index];
    const others = follower.stack.slices.filter(hasPlace);
    follower.stack.turn(index => nearest(levels.all, level, index, hasPlace(slice) ? counterparts(slice, others, index) : []));
    if (follower.isBeyond !== wasBeyond) follower.draw();
  }

  partnerOf(pane: Pane): Pane | undefined {
    return this.panes.find(it => it !== pane);
  }

  private warnOfSides(): void {
    const [one, other] = this.panes.map(pane => pane.description);
    const warning = one && other && sideWarning(one, other, this.panes.map(pane => pane.source.date));
    const text = warning?.text ?? '';
    if (text === this.warning.textContent) return;
    this.warning.textContent = text;
    this.warning.classList.toggle('certain', !!warning?.isCertain);
    if (!this.sizes) refit(this.element);
  }

  private levelOf(pane: Pane): number {
    return this.levels[this.panes.indexOf(pane)]?.all[pane.stack.index] ?? NaN;
  }

  /** Only CT values mean the same on every scanner, so other modalities share presets but no dragged window. */
  private shares(look: Look, pane: Pane, { modality }: Series): boolean {
    return pane.stack.series.modality === modality && (modality === 'CT' || !!look.name);
  }

  private clearBeyond(): void {
    for (const pane of this.panes) {
      pane.isBeyond = false;
      pane.draw();
    }
  }
}
