// Gives a PET series without SUV the light viewer's one window. OHIF would stretch each slice to its own maximum.
import { Windows } from '../light/windows';
import type { Image, Stack } from './cornerstone';
import { imagesOf, placeIn } from './order';
import { allPanes, drawnImageId, isStack, onDrawn } from './panes';
import { wrap } from './patch';
import { type DisplaySet, ohif } from './services';

const windowsOf = new WeakMap<DisplaySet, Windows>();

const valuesOf = ({ minPixelValue: low, maxPixelValue: high }: Image): [centre: number, width: number] => [(low + high) / 2, high - low];

function shownIn(viewport: Stack) {
  if (viewport.modality !== 'PT') return undefined;
  const set = allPanes().find(pane => pane.id === viewport.id)?.series;
  const slice = placeIn(set, drawnImageId(viewport));
  if (!set || !slice || viewport._getPTPreScaledRange()) return undefined;
  let windows = windowsOf.get(set);
  if (!windows) {
    windows = new Windows();
    windows.learn(imagesOf(set));
    windowsOf.set(set, windows);
  }
  return { slice, slices: imagesOf(set), windows };
}

function seriesRange(viewport: Stack) {
  const shown = shownIn(viewport);
  const [centre, width] = shown?.windows.of(shown.slice) ?? [];
  return centre !== undefined && width ? ohif.cornerstone.utilities.windowLevel.toLowHighRange(width, centre) : undefined;
}

/** Unless the reader has set a window. */
function apply(viewport: Stack) {
  const range = !viewport.voiUpdatedWithSetProperties && seriesRange(viewport);
  if (!range || (range.lower === viewport.voiRange?.lower && range.upper === viewport.voiRange.upper)) return;
  viewport.setVOI(range);
  viewport.render();
}

async function settle(viewport: Stack) {
  const shown = shownIn(viewport);
  const image = viewport.getCornerstoneImage();
  if (!shown || !image) return;
  const { slice, slices, windows } = shown;
  await windows.sample(slice, valuesOf(image), slices, peer => ohif.cornerstone.imageLoader.loadAndCacheImage(peer.imageId).then(valuesOf));
  apply(viewport);
}

export function shareUptakeWindows() {
  wrap(ohif.cornerstone.StackViewport.prototype, '_getVOIRangeForCurrentImage', (viewport, own) => seriesRange(viewport) ?? own());
  onDrawn(viewport => isStack(viewport) && void settle(viewport));
}
