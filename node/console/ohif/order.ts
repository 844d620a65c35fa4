// Orders each series' images as the light viewer does, and remembers their places.
import { describe } from '../light/description';
import { inOrder, type Place } from '../light/order';
import { wrap } from './patch';
import { type DisplaySet, type Instance, ohif } from './services';

export interface Placed extends Place {
  uid: string;
  frame: number;
  imageId: string;
  /** Of which it is a frame. */
  instance: Instance;
}

const ordered = new WeakMap<DisplaySet, Placed[]>();

/** In the order in which they are scrolled. Empty for what is no stack of images. */
export const imagesOf = (set?: DisplaySet): Placed[] => (set && ordered.get(set)) ?? [];

export const placeIn = (set?: DisplaySet, imageId?: string): Placed | undefined => imagesOf(set).find(image => image.imageId === imageId);

const dataSource = () => ohif.extensionManager.getActiveDataSource()[0];

function framesOf(instance: Instance) {
  const count = Number(instance.NumberOfFrames) || 1;
  return Array.from({ length: count }, (_, at) => {
    const frame = at + 1;
    const imageId = dataSource().getImageIdsForInstance({ instance, frame: count > 1 ? frame : undefined });
    // OHIF resolves a frame's functional groups here.
    const own = (count > 1 && ohif.cornerstone.metaData.get('instance', imageId)) || instance;
    return { uid: instance.SOPInstanceUID, frame, imageId, instance, position: own.ImagePositionPatient, description: describe(own) };
  });
}

/** OHIF would show a series of several phases or echoes as a volume, also in 2D, where it could not be compared or marked. */
function keepAsStack(set: DisplaySet) {
  const isReconstructing = () => /mpr|3d/i.test(ohif.services.hangingProtocolService.getState()?.protocolId ?? '');
  Object.defineProperty(set, 'isDynamicVolume', { get: isReconstructing });
}

function arrange(set: DisplaySet) {
  if (!set.images || set.unsupported || ordered.has(set)) return;
  const images = inOrder(set.images.flatMap(framesOf));
  ordered.set(set, images);
  // `instances` is the same array.
  set.images.splice(0, Infinity, ...new Set(images.map(image => image.instance)));
  const isCine = images.some(image => image.description.cardiacDelay);
  if (set.isDynamicVolume && !isCine) keepAsStack(set);
}

export function orderSlices() {
  const adapted = new WeakSet<object>();
  wrap(ohif.services.displaySetService, 'makeDisplaySetForInstances', (_, make, ...values) => {
    const source = dataSource();
    // OHIF would run through a multi-frame object in the order in which it is stored.
    if (!adapted.has(source)) wrap(source, 'getImageIdsForDisplaySet', (__, list, set) => ordered.get(set)?.map(image => image.imageId) ?? list(set));
    adapted.add(source);
    const sets = make(...values);
    sets.forEach(arrange);
    return sets;
  });
}
