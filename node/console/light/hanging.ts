// Chooses the series that an examination opens with, their windows, and the matching series of a prior.
import { type Description, isRadiograph, isSectional, likeness, score } from './description';

export interface SeriesFacts extends Description {
  /** Zero for reports, overlays and whatever else is no image. */
  images: number;
}

/** Width and centre, in HU. */
export const WINDOWS = { lung: [1500, -600], soft: [400, 40], liver: [150, 90], bone: [2500, 480], brain: [80, 40] } as const;
export type WindowName = keyof typeof WINDOWS;
/** Without a window, the series keeps its own. */
export type Hung<Series> = { series: Series; window?: WindowName };

/** Vessels and bones have windows of their own, whichever region they are in. */
const SPECIAL = /CT[AVP]|angio|coronary|cardiac|spine|\bribs?\b|sinus|orbit|temporal|femoral|neck|[动静冠]脉|血管|灌注|心脏|[椎骨窦眶颌颈耳鼻]/i;
const REGIONS: [RegExp, WindowName[]][] = [
  [/chest|thorax|lung|[胸肺]/i, ['lung', 'soft']],
  [/head|brain|[头颅脑]/i, ['brain', 'bone']],
  [/abdom|pelvi|[腹盆]/i, ['soft']],
];
const SEQUENCES = [/^(?!.*(flair|dark.?fluid|stir|tirm)).*t2/i, /t1/i, /^(?!.*t1).*(flair|dark.?fluid|stir|tirm)/i, /^(?!.*adc).*(dwi|diff)/i];

/** Scouts and screenshots, such as a dose report, rank below other images and above documents. */
export function rank({ images, modality, isScout, isScreenshot }: SeriesFacts) {
  if (!images) return 0;
  if (isScout) return 1;
  return (isScreenshot ? 2 : 4) + Number(isSectional({ modality }) && images > 2);
}

/** The series of the highest rank. */
export function principal<Series extends SeriesFacts>(all: Series[]) {
  const best = Math.max(1, ...all.map(rank));
  return all.filter(it => rank(it) === best);
}

/** Of equals, the first. */
const highest = <Item>(all: Item[], value: (item: Item) => number) => [...all].sort((a, b) => value(b) - value(a))[0];

/** The windows in which a CT's region is read. There are none if the region is unclear. */
function regionWindows(series: SeriesFacts) {
  if (series.modality !== 'CT' || rank(series) < 4 || SPECIAL.test(`${series.bodyPart} ${series.studyName}`)) return [];
  const [own, named] = [series.bodyPart, series.studyName].map(text => REGIONS.filter(([pattern]) => pattern.test(text ?? '')));
  // Scanners keep the body part of the protocol that an examination began with.
  const regions = own?.length ? own.filter(it => !named?.length || named.includes(it)) : named;
  return regions?.length === 1 ? regions[0]![1] : [];
}

/** The window in which a series is read first. */
export const ctWindow = (series: SeriesFacts): WindowName | undefined => regionWindows(series)[0];

/** Lung and bone need the sharp reconstruction, which the scanner gives a wide window. */
function fitness(series: SeriesFacts, window = ctWindow(series)) {
  if (!window) return 0;
  const [width, centre] = WINDOWS[window];
  const [ownCentre = NaN, ownWidth = NaN] = series.window ?? [];
  return score([series.view === 'axial', ownWidth >= 1000 === width >= 1000, ownCentre < -200 === centre < -200]);
}

/** The most alike of two studies' series. */
export function bestPair<Series extends SeriesFacts>(current: Series[], prior: Series[]) {
  const pairs = current.flatMap(one => prior.map(other => [one, other] as const));
  // The first series only decides between pairs that are equally alike.
  return highest(pairs, ([one, other]) => 100 * likeness(one, other) + (isRadiograph(one) ? -viewOrder(one) : fitness(one))) ?? [current[0], prior[0]];
}

/** Frontal before lateral. Mammograms stand back to back, the craniocaudal views on top. */
function viewOrder({ modality, view, side }: SeriesFacts) {
  const isSecond = !!view && view !== 'frontal' && view !== 'craniocaudal';
  return score([isSecond, modality === 'MG' && side === 'L']);
}

/** One to four panes for a study whose series are given in order, or none if it has no images. */
export function layout<Series extends SeriesFacts>(all: Series[]): Hung<Series>[] {
  const candidates = principal(all);
  const [first] = candidates;
  if (!first) return [];
  const windows = regionWindows(first);
  const region = candidates.filter(it => ctWindow(it) === windows[0]);
  if (windows.length) return windows.map(window => ({ series: highest(region, it => fitness(it, window)) ?? first, window }));
  let chosen = [first];
  if (first.modality === 'MR') {
    const named = SEQUENCES.flatMap(pattern => candidates.find(it => pattern.test(it.name ?? '')) ?? []);
    chosen = [...new Set([...named, ...candidates])];
  } else if (isRadiograph(first)) {
    chosen = candidates.filter(isRadiograph).slice(0, 4).sort((a, b) => viewOrder(a) - viewOrder(b));
  }
  return chosen.slice(0, 4).map(series => ({ series }));
}
