// Marks the patient's directions at the four edges of each pane, by the rules of the node's own renderings (legend.rs),
// and says what its image shows.
// OHIF's markers ignore Patient Orientation, and are missing until the camera has moved.
import { imageLabels, sideLabel } from '../light/labels';
import type { Viewport } from './cornerstone';
import { axesOf, between, type Point, type Vector, vector } from './geometry';
import { placeIn } from './order';
import { addStyle, isChinese } from './page';
import { allPanes, onDrawn } from './panes';
import { type Instance, ohif } from './services';

/** Each axis of the patient's coordinates, in its positive and its negative direction. */
const AXES = [['L', 'R'], ['P', 'A'], ['H', 'F']] as const;

/** The letters of a direction, the strongest first. */
function lettersOf(towards: Vector) {
  const OBLIQUE_MIN = 0.25;
  const axes = axesOf(towards).filter(axis => Math.abs(towards[axis]) / Math.hypot(...towards) >= OBLIQUE_MIN);
  return axes.map(axis => AXES[axis][Number(towards[axis] < 0)]).join('');
}

/** A direction that has these letters. */
function direction(letters: string) {
  const weight = (letter: string) => (letters.includes(letter) ? 4 - letters.indexOf(letter) : 0);
  return vector(axis => weight(AXES[axis][0]) - weight(AXES[axis][1]));
}

/** Left, top, right and bottom, or none if the image states no orientation. */
function edges(viewport: Viewport, instance?: Instance) {
  const reach = (point: Point) => between(viewport.canvasToWorld([0, 0]), viewport.canvasToWorld(point));
  let directions = [reach([100, 0]), reach([0, 100])];
  if (instance && !instance.ImageOrientationPatient) {
    const stated = [instance.PatientOrientation].flat().map(it => String(it).trim());
    if (stated.length !== 2 || !stated.every(it => /^[LRPAHF]{1,3}$/.test(it))) return [];
    // OHIF lays such an image's rows along x and its columns along y.
    const [row, column] = [direction(stated[0]!), direction(stated[1]!)];
    directions = directions.map(([x, y]) => vector(axis => x * row[axis] + y * column[axis]));
  }
  return [...directions.map(it => vector(axis => -it[axis])), ...directions].map(lettersOf);
}

export function markSides() {
  const PLACES = ['left', 'top', 'right', 'bottom', 'laterality', 'labels'];
  const CHINESE: Record<string, string> = { L: '左', R: '右', P: '后', A: '前', H: '头', F: '足' };
  const named = (letters = '') => (isChinese && letters ? `${letters} ${letters.replace(/./g, it => CHINESE[it] ?? it)}` : letters);
  addStyle(`
    .ViewportOrientationMarkers { display: none }
    [data-tessera-side] { position: absolute; pointer-events: none; color: #ffe58f; font: 600 14px/20px sans-serif; text-shadow: 0 0 2px #000, 0 0 3px #000 }
    [data-tessera-side=left] { left: 6px; top: calc(50% - 10px) }
    [data-tessera-side=right] { right: 20px; top: calc(50% - 10px) }
    [data-tessera-side=top] { top: 4px; left: 50%; transform: translateX(-50%) }
    [data-tessera-side=bottom] { bottom: 4px; left: 50%; transform: translateX(-50%) }
    [data-tessera-side=laterality] { top: 76px; left: 8px; font-size: 20px; line-height: 26px }
    [data-tessera-side=labels] { top: 76px; left: 8px; white-space: pre }
    [data-tessera-side=laterality]:not(:empty) + [data-tessera-side=labels] { top: 102px }`);

  onDrawn(viewport => {
    const imageId = viewport.getCornerstoneImage?.()?.imageId;
    const instance = imageId ? ohif.cornerstone.metaData.get('instance', imageId) : undefined;
    const hasImage = (instance || ['orthographic', 'volume3d'].includes(viewport.type)) && viewport.getImageData();
    const texts = hasImage ? edges(viewport, instance).map(named) : [];
    const image = placeIn(allPanes().find(pane => pane.id === viewport.id)?.series, imageId);
    texts[PLACES.indexOf('laterality')] = (image && sideLabel(image.description)) ?? '';
    texts[PLACES.indexOf('labels')] = image ? imageLabels(image).join('\n') : '';
    PLACES.forEach((place, at) => {
      const marker = viewport.element.querySelector<HTMLElement>(`[data-tessera-side=${place}]`) ?? viewport.element.appendChild(document.createElement('b'));
      marker.dataset.tesseraSide ??= place;
      if (marker.textContent !== (texts[at] ?? '')) marker.textContent = texts[at] ?? '';
    });
  });
}
