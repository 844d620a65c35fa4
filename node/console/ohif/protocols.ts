// Hanging protocols: the series, image and window with which each pane opens.
import { bestPair, ctWindow, type Hung, layout, principal, type WindowName, WINDOWS } from '../light/hanging';
import { imagesOf } from './order';
import { isReading, parameter } from './page';
import { isNamed } from './panes';
import { need, wrap } from './patch';
import { type Series, seriesOf } from './series';
import { type Cell, type DisplaySet, ohif, type Protocol } from './services';

const COMPARISON = '@ohif/hpCompare';

const opened = (at: number) => seriesOf(parameter('StudyInstanceUIDs')[at]);
const namesStart = () => ['initialSeriesInstanceUID', 'initialSopInstanceUID'].some(it => parameter(it).length);

/** Where the image and frame that the address names are in a pane. OHIF's own function counts objects, not frames. */
function startIn([set]: DisplaySet[]) {
  const named = parameter('initialSopInstanceUID');
  const images = imagesOf(set);
  const frames = images.filter(image => named.includes(image.uid));
  const frame = Math.min(Math.max(parseInt(parameter('initialFrame').join()) || 1, 1), frames.length);
  const start = frames.find(image => image.frame === frame);
  return start && { index: images.indexOf(start), useOnce: true };
}

/** A series that the address names is always taken, with its own window. */
function compared(): Hung<Series>[] {
  const [current = [], prior = []] = [opened(0), opened(1)].map(all => {
    const named = all.filter(it => it.images && isNamed(it.set));
    return named.length ? named : principal(all);
  });
  const [one, other] = bestPair(current, prior);
  const window = one && isReading && !namesStart() ? ctWindow(one) : undefined;
  // Without both, OHIF's own rules apply, so that a prior never takes the current study's place.
  if (!one || !other) return [];
  return [one, other].map(series => ({ series, window: series.modality === 'CT' ? window : undefined }));
}

/** OHIF may put another series into the pane when it returns from MPR, and that one keeps its own window. */
function plannedWindow(this: { uid: string; window?: WindowName }, [set]: DisplaySet[]) {
  if (!this.window || set?.displaySetInstanceUID !== this.uid) return undefined;
  const [windowWidth, windowCenter] = WINDOWS[this.window];
  return { windowWidth, windowCenter };
}

/** One of OHIF's protocols, which starts with these panes. */
function hang(base: Protocol, panes: Hung<Series>[]): Protocol {
  const displaySetSelectors = { ...base.displaySetSelectors };
  const viewports = panes.map(({ series: { set: { displaySetInstanceUID: uid } }, window }, at) => {
    const id = `pane-${at}`;
    displaySetSelectors[id] = { seriesMatchingRules: [{ attribute: 'displaySetInstanceUID', weight: 100, constraint: { equals: uid } }] };
    return {
      viewportOptions: { viewportId: at ? id : 'default', initialImageOptions: { custom: 'sopInstanceLocation' } },
      // OHIF remembers a series' window under the ID of its options.
      displaySets: [{ id, options: window && { id: window, voi: { custom: 'plannedWindow', uid, window } } }],
    };
  });
  const rows = panes.length > 3 ? 2 : 1;
  const viewportStructure = { layoutType: 'grid', properties: { rows, columns: panes.length / rows } } as const;
  // OHIF's largest stage, four panes of a comparison or else a single one, stays one key away.
  return { ...base, displaySetSelectors, stages: [{ viewportStructure, viewports }, ...base.stages.slice(-1)] };
}

function plan(id: string, choose: () => Hung<Series>[]) {
  const service = ohif.services.hangingProtocolService;
  const own = service.getProtocolById(id);
  const base = { ...own, stages: [...own.stages].sort((a, b) => a.viewports.length - b.viewports.length) };
  // OHIF accepts a function as a protocol, but cannot return to one from MPR.
  wrap(service, 'run', (_, run, ...values) => {
    const panes = choose();
    service.addProtocol(id, panes.length ? hang(base, panes) : base);
    run(...values);
  });
}

export function addProtocols() {
  const { hangingProtocolService: service, viewportGridService: grid } = ohif.services;
  need(JSON.stringify(service.getProtocolById('default')).includes('sopInstanceLocation'), 'sopInstanceLocation');
  service.addCustomAttribute('sopInstanceLocation', 'The image that the address names', startIn);
  service.addCustomAttribute('plannedWindow', "The examination's window", plannedWindow);
  // A series may be split, and OHIF would take any part of it rather than the one with the named image.
  wrap(service.customAttributeRetrievalCallbacks.isDisplaySetFromUrl, 'callback', (_, isFromAddress, set) =>
    isFromAddress(set) && (!!startIn([set]) || !ohif.services.displaySetService.getDisplaySetsForSeries(set.SeriesInstanceUID).some(it => startIn([it]))));
  plan(COMPARISON, compared);
  if (!isReading) return;
  plan('default', () => (namesStart() ? [] : layout(opened(0))));
  // A pane would pass its planned window on to the next series, even to a radiograph.
  const isPlanned = (cell: Cell) => grid.getState().viewports.get(cell.viewportId)?.displaySetOptions?.[0]?.options?.voi;
  wrap(grid, 'setDisplaySetsForViewports', (_, set, cells) => set(cells.map(it => (isPlanned(it) ? { displaySetOptions: [{}], ...it } : it))));
}
