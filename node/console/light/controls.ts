// The viewer's commands. One table gives the buttons and the keyboard shortcuts.
import { button, el, fill } from './elements';
import { WINDOWS } from './hanging';
import { DEFAULT_LOOK, type Look, seriesName, type Tool } from './pane';
import { t, type TextKey } from './text';
import { CENTRE } from './view';
import type { Viewer } from './viewer';

const ZOOM_STEP = 1.5;
/** In the order of OHIF's keys. */
export const CT_LOOKS = (['soft', 'lung', 'bone', 'brain', 'liver'] as const).map((name): Look => ({ name, window: [WINDOWS[name][1], WINDOWS[name][0]] }));
const OTHER_LOOKS: Look[] = [
  { name: 'brighter', filter: 'brightness(1.4)' },
  { name: 'darker', filter: 'brightness(0.7)' },
  { name: 'contrast', filter: 'contrast(1.5)' },
];
const KEY_ALIASES: Record<string, string> = { ' ': 'C', '=': '+', Delete: 'X', Backspace: 'X' };
const SLICE_KEYS: Record<string, number> = { ArrowUp: -1, ArrowLeft: -1, ArrowDown: 1, ArrowRight: 1, Home: -1e9, End: 1e9 };
const SERIES_KEYS: Record<string, number> = { PageUp: -1, PageDown: 1 };

type Command = [name: TextKey, key: string, run: () => unknown, isOn?: boolean];

/** The tools, the windows, and what changes the view. Tools that OHIF has too keep its keys. */
function commands(viewer: Viewer): Command[][] {
  const pane = viewer.active;
  const { view, stack } = pane;
  const isCt = stack.series.modality === 'CT';
  const tool = (it: Tool, name: TextKey, key: string): Command => [name, key, () => viewer.chooseTool(it), viewer.tool === it];
  const tools: Command[] = [
    tool('scroll', 'scroll', 'B'),
    tool('windowing', 'windowing', 'W'),
    tool('pan', 'pan', 'P'),
    tool('length', 'length', 'M'),
    tool('value', isCt ? 'ctValue' : 'pixelValue', 'D'),
    ['clear', 'X', () => pane.rulers.clear()],
  ];
  if (viewer.isComparing) tools.push(['linked', 'S', () => viewer.toggleLink(), viewer.isLinked]);
  const views: Command[] = [
    ['zoomIn', '+', () => pane.move(ZOOM_STEP, CENTRE, CENTRE)],
    ['zoomOut', '-', () => pane.move(1 / ZOOM_STEP, CENTRE, CENTRE)],
    ['fit', 'F', () => view.reset()],
    ['rotate', 'R', () => view.rotate()],
    ['mirror', 'H', () => view.mirror(), view.isMirrored],
    ['invert', 'I', () => (view.isInverted = !view.isInverted), view.isInverted],
  ];
  if (stack.count > 1) (viewer.isComparing ? views : tools).push([stack.isPlaying ? 'pause' : 'play', 'C', () => stack.togglePlay(), stack.isPlaying]);
  const looks = [DEFAULT_LOOK, ...(isCt ? CT_LOOKS : OTHER_LOOKS)];
  return [tools, looks.map((it, at) => [it.name!, String(at), () => viewer.chooseLook(it), pane.look === it]), views];
}

export class Controls {
  readonly element = el('div', 'controls');

  constructor(private readonly viewer: Viewer) {}

  /** Keeps the keyboard's focus, and the places in the scrolled lists. */
  draw(): void {
    const { element, viewer } = this;
    const buttons = (): HTMLElement[] => [...element.querySelectorAll('button')];
    const focused = buttons().findIndex(it => it === document.activeElement);
    const scrolled = element.querySelector('.series-list')?.scrollTop;
    const [tools, ...others] = commands(viewer).map(group => el('div', 'commands', ...group.map(it => this.buttonOf(it))));
    const list = !viewer.active.source.isFilm && this.seriesList();
    const [strip, shifted] = [el('div', 'command-strip', ...others), element.querySelector('.command-strip')?.scrollLeft];
    fill(element, tools, strip, list, list ? el('p', 'mouse-help written', t('mouseHelp')) : el('p', '', t('filmHelp')));
    if (list && scrolled) list.scrollTop = scrolled;
    if (shifted) strip.scrollLeft = shifted;
    if (focused >= 0) (buttons()[focused] ?? viewer.active.stage).focus();
  }

  onKey(event: KeyboardEvent): void {
    const [{ key, target }, { active }] = [event, this.viewer];
    const isNative = target instanceof HTMLSelectElement || (key === ' ' && target instanceof HTMLButtonElement);
    if (event.ctrlKey || event.altKey || event.metaKey || isNative) return;
    const command = commands(this.viewer).flat().find(it => it[1] === (KEY_ALIASES[key] ?? key.toUpperCase()));
    const [slices, all] = [SLICE_KEYS[key], active.source.series];
    const series = all[all.findIndex(it => it.uid === active.stack.series.uid) + (SERIES_KEYS[key] ?? NaN)];
    if (command) this.run(command);
    else if (slices) active.scroll(slices);
    else if (series) this.viewer.chooseSeries(series);
    else return;
    event.preventDefault();
  }

  private run([, , action]: Command): void {
    action();
    this.viewer.active.draw();
    this.draw();
  }

  private buttonOf(command: Command): HTMLElement {
    const [name, key, , isOn] = command;
    const control = button(t(name), () => this.run(command), { title: t(name === 'linked' ? 'linkHelp' : 'shortcut', { key }) });
    if (isOn !== undefined) control.setAttribute('aria-pressed', String(isOn));
    control.disabled = name === 'linked' && !this.viewer.canLink;
    return control;
  }

  private seriesList(): HTMLElement {
    const { source, stack } = this.viewer.active;
    return el('div', 'series-list', ...source.series.map(it =>
      button(seriesName(source, it), () => this.viewer.chooseSeries(it), { class: 'written', 'aria-pressed': String(it.uid === stack.series.uid) })));
  }
}
