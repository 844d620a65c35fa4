// Links the first pane with the first one that shows another study, and on the reading screen also with its own study's
// parallel series. Whichever pane changes, leads.
import { nearest } from '../light/levels';
import { counterparts } from '../light/order';
import { addButton } from './bar';
import type { Stack } from './cornerstone';
import { axesOf, type Axis, cosines, cross, dot, type Vector, vector } from './geometry';
import { addShortcut } from './keys';
import { imagesOf } from './order';
import { addStyle, create, frame, isReading, onTurn, say } from './page';
import { allPanes, drawnImageId, hasPanes, isNamed, isStack, type Pane } from './panes';
import { needMethods, patch } from './patch';
import { type DisplaySet, ohif } from './services';

type Side = 0 | 1;
type Pair<Item> = [Item, Item];
type Linked = { id: string; series: DisplaySet; viewport: Stack; imageIds: string[]; index: number; window?: string };
type Levels = { frame?: string; normal?: Vector; axis?: Axis; levels: number[] };
type Switches = Record<'index' | 'window', boolean>;

const SIDES: Side[] = [0, 1];
const opposite = (side: Side) => (side ? 0 : 1);

/** A stack's normal, and the level of each image along it, in mm. Without positions, the levels count images. */
function levelsOf({ imageIds }: Linked): Levels {
  const instances = imageIds.map(id => ohif.cornerstone.metaData.get('instance', id));
  const { ImageOrientationPatient: plane, ImagePositionPatient, FrameOfReferenceUID: frame, NumberOfFrames = 1 } = instances[instances.length >> 1] ?? {};
  // A clip's frames are times, not places.
  if (!plane || !ImagePositionPatient) return { frame, levels: imageIds.map((_, at) => (NumberOfFrames > 1 ? NaN : at)) };
  const across = cross(cosines(plane, 0), cosines(plane, 1));
  const [axis] = axesOf(across);
  const normal = vector(at => across[at] * Math.sign(across[axis]));
  // A scout inside the series has no level.
  const isSlice = (own: number[] = []) => SIDES.every(at => Math.abs(dot(normal, cosines(own, at))) < Math.SQRT1_2);
  return { frame, normal, axis, levels: instances.map(it => (it?.ImagePositionPatient && isSlice(it.ImageOrientationPatient) ? dot(normal, it.ImagePositionPatient) : NaN)) };
}

/** The lowest and the highest level. */
const extent = ({ levels }: Levels): Pair<number> => [Math.min(...levels.filter(Number.isFinite)), Math.max(...levels.filter(Number.isFinite))];

/**
 * What to add to a level of the first stack to get the second's, or `undefined` if they cannot scroll together. Table
 * positions mean nothing across frames of reference, so axial stacks start level at the head end, and others in the middle.
 */
function estimateOffset([one, other]: Pair<Levels>) {
  const [AXIAL, PARALLEL_MIN] = [2, 0.9999];
  const [[low, high], [otherLow, otherHigh]] = [extent(one), extent(other)];
  if (one.axis !== other.axis || !(low < high && otherLow < otherHigh)) return undefined;
  if (!one.normal || !other.normal) return 0;
  if (one.frame && one.frame === other.frame && dot(one.normal, other.normal) > PARALLEL_MIN && low < otherHigh && otherLow < high) return 0;
  return one.axis === AXIAL ? otherHigh - high : (otherLow + otherHigh - low - high) / 2;
}

/** CT values mean the same on every scanner. Others do not, so each image's own window changes in proportion. */
function copyWindow({ viewport: from }: Linked, { viewport: to }: Linked) {
  const own = (it: Stack) => it._getPTPreScaledRange() ?? it._getVOIRangeForCurrentImage();
  const [{ voiRange, isComputedVOI }, source, target, isAbsolute] = [from.getProperties(), own(from), own(to), from.modality === 'CT'];
  if (!voiRange) return;
  let ends = [voiRange.lower, voiRange.upper];
  if (!isAbsolute) {
    if (!source || !target || !(source.upper > source.lower)) return;
    // MONOCHROME1 counts from white.
    const [start, end] = from.initialInvert === to.initialInvert ? [target.lower, target.upper] : [target.upper, target.lower];
    ends = ends.map(it => start + ((it - source.lower) * (end - start)) / (source.upper - source.lower));
  }
  to.setProperties({ voiRange: { lower: Math.min(...ends), upper: Math.max(...ends) } });
  to.voiUpdatedWithSetProperties = isAbsolute || !isComputedVOI;
  to.render();
}

/** A pane with what it shows now, once it has loaded. */
function loaded({ id, series, viewport }: Pane): Linked | undefined {
  const imageId = drawnImageId(viewport);
  if (!series || !isStack(viewport) || !imageId?.includes(`/series/${series.SeriesInstanceUID}/`)) return undefined;
  // Scrolling a stack that is being loaded again would keep OHIF from finishing that.
  if (!viewport.hasImageId(imageId) || viewport.stackInvalidated) return undefined;
  const { voiRange, isComputedVOI } = viewport.getProperties();
  const window = isComputedVOI && series.Modality !== 'CT' ? '' : JSON.stringify(voiRange);
  return { id, series, viewport, imageIds: viewport.getImageIds(), index: viewport.getCurrentImageIdIndex(), window };
}

function loadedPair(panes: Pair<Pane>): Pair<Linked> | undefined {
  const [one, other] = panes.map(loaded);
  return one && other && [one, other];
}

const isOneStudy = ([one, other]: Pair<Pane>) => one.series?.StudyInstanceUID === other.series?.StudyInstanceUID;

function pairsToLink() {
  const [first, ...others] = hasPanes() ? allPanes().filter(it => it.series?.numImageFrames) : [];
  const pairs = first ? others.map((it): Pair<Pane> => [first, it]) : [];
  const compared = pairs.find(it => !isOneStudy(it));
  return pairs.filter(it => it === compared || (isReading && isOneStudy(it)));
}

/** The link between two panes, for as long as the studies are open. */
class Link {
  isPossible: Switches = { index: false, window: false };
  /** The pane whose series does not reach the other's level. */
  beyond?: Linked;
  private isNew = true;
  private stacks: Pair<Levels> = [{ levels: [] }, { levels: [] }];
  /** The user's alignments, which hold for all series with the same coordinates. */
  private offsets = new Map<string, number>();
  private estimate?: number;

  /** @param panes As last seen. */
  constructor(public panes: Pair<Linked>) {}

  private get key() {
    return SIDES.map(at => [this.stacks[at].frame ?? this.panes[at].series.SeriesInstanceUID, this.stacks[at].normal]).join();
  }

  private level(side: Side) {
    return this.stacks[side].levels[this.panes[side].index] ?? NaN;
  }

  /** Takes the images on the screen to be level. One study's series are level by their coordinates. */
  align() {
    const offset = this.level(1) - this.level(0);
    if (Number.isFinite(offset) && !isOneStudy(this.panes)) this.offsets.set(this.key, offset);
  }

  private scroll(leader: Side) {
    const MARGIN = 5;
    const [follower, stack, offset] = [this.panes[opposite(leader)], this.stacks[opposite(leader)], this.offsets.get(this.key) ?? this.estimate ?? 0];
    const [level, [low, high]] = [this.level(leader) + (leader ? -offset : offset), extent(stack)];
    const image = imagesOf(this.panes[leader].series)[this.panes[leader].index];
    const eligible = image ? counterparts(image, imagesOf(follower.series), follower.index) : [];
    const steps = nearest(stack.levels, level, follower.index, eligible) - follower.viewport.getTargetImageIdIndex();
    this.beyond = level < low - MARGIN || level > high + MARGIN ? follower : undefined;
    // A resize would undo a debounced step, and that would look like the user's.
    if (steps) follower.viewport.scroll(steps, false);
  }

  private survey() {
    this.stacks = [levelsOf(this.panes[0]), levelsOf(this.panes[1])];
    [this.estimate, this.beyond] = [estimateOffset(this.stacks), undefined];
    this.isPossible = isOneStudy(this.panes)
      ? { index: this.estimate === 0 && !!this.stacks[0].normal, window: false }
      : { index: this.estimate !== undefined, window: new Set(this.panes.map(it => it.series.Modality.replace('CR', 'DX'))).size === 1 };
  }

  /** @param isUsed Whether the user has done anything since the studies opened. */
  update(panes: Pair<Linked>, isOn: Switches, isUsed: boolean) {
    const before = this.isNew ? undefined : this.panes;
    const changed = (name: keyof Linked) => SIDES.filter(at => panes[at].imageIds !== before?.[at].imageIds || panes[at][name] !== before[at][name]);
    const opener = isNamed(panes[1].series) ? 1 : 0;
    const active = panes[1].id === ohif.services.viewportGridService.getActiveViewportId() ? 1 : 0;
    [this.panes, this.isNew] = [panes, false];
    if (changed('imageIds').length) this.survey();
    if (!isOn.index) this.beyond = undefined;
    for (const name of ['index', 'window'] as const) {
      const [first, second] = changed(name);
      if (first === undefined || !isOn[name] || !this.isPossible[name]) continue;
      const mover = second === undefined ? first : before ? active : opener;
      // While it opens, OHIF may load a pane again, at its first image and with its own window.
      const isReset = !isUsed && (name === 'index' ? !panes[mover].index : changed('imageIds').includes(mover));
      const leader = isReset ? opener : mover;
      if (name === 'index') this.scroll(leader);
      else copyWindow(panes[leader], panes[opposite(leader)]);
      this.panes = loadedPair(panes) ?? panes;
    }
  }
}

const TEXTS = {
  index: {
    label: say('同步翻页', 'Link scrolling'),
    help: say('层面不一致时：先关闭同步，翻到同一层面后再开启', 'To realign: switch off, scroll to the same level, and switch on'),
    refusal: say('两侧不是同一方位的断层图像', 'The series are not slices in the same plane'),
  },
  window: {
    label: say('同步调窗', 'Link window'),
    help: say('两侧的窗宽窗位一起调整', 'Changes the window of both sides'),
    refusal: say('两侧的检查类型不同', 'The modalities differ'),
  },
};

function markBeyond(elements: HTMLElement[]) {
  for (const note of document.querySelectorAll('.tessera-beyond')) if (!elements.some(it => it.contains(note))) note.remove();
  const textContent = say('已超出该序列的扫描范围', 'This series does not reach that level');
  for (const it of elements) if (!it.querySelector('.tessera-beyond')) it.append(create('div', { className: 'tessera-beyond', textContent }));
}

export function linkPanes() {
  const REFRESH_MS = 250;
  const opening = () => ({ links: new Map<string, Link>(), isOn: { index: true, window: true }, isUsed: false });
  let state = opening();
  addStyle('.tessera-beyond { position: absolute; inset: auto 0 84px; text-align: center; pointer-events: none; background: #ffd54a; color: #000; font: 14px/24px sans-serif }');
  const buttons = (['index', 'window'] as const).map(name => ({ name, button: addButton(TEXTS[name].label, () => toggle(name)) }));

  function toggle(name: keyof Switches) {
    state.isOn[name] = !state.isOn[name];
    for (const link of state.links.values()) {
      if (name === 'index') link.align();
      else for (const pane of link.panes) pane.window = undefined;
    }
    update();
  }

  function follow(pair: Pair<Pane>) {
    const [panes, key] = [loadedPair(pair), isOneStudy(pair) ? pair[1].id : 'compared'];
    if (!panes) return [];
    const link = state.links.get(key) ?? new Link(panes);
    state.links.set(key, link);
    // A meeting's presenter moves all panes.
    link.update(panes, frame?.marks?.live?.followed ? { index: false, window: false } : state.isOn, state.isUsed);
    return [link];
  }

  function update() {
    const links = pairsToLink().flatMap(follow);
    for (const { name, button } of buttons) {
      const isPossible = links.some(it => it.isPossible[name]);
      const hidden = !isPossible && links.every(it => isOneStudy(it.panes));
      Object.assign(button, { hidden, disabled: !isPossible, title: TEXTS[name][isPossible ? 'help' : 'refusal'] });
      button.setAttribute('aria-pressed', String(state.isOn[name] && isPossible));
    }
    markBeyond(links.flatMap(it => it.beyond?.viewport.element ?? []));
  }

  patch('linked windows', 'comfort', () => needMethods(ohif.cornerstone.StackViewport.prototype, '_getPTPreScaledRange', '_getVOIRangeForCurrentImage'));
  addShortcut('s', ['同步翻页', 'Link scrolling'], () => toggle('index'));
  for (const name of ['PRE_STACK_NEW_IMAGE', 'IMAGE_RENDERED']) document.addEventListener(`CORNERSTONE_${name}`, () => queueMicrotask(update), true);
  for (const name of ['wheel', 'pointerdown', 'keydown']) window.addEventListener(name, () => (state.isUsed = true), true);
  setInterval(update, REFRESH_MS);
  onTurn('open', () => (state = opening()));
}
