// Draws over an image what it shows, the patient's directions, the scale and the picture's quality.
import { type Description, isSectional } from './description';
import { type Child, el } from './elements';
import { imageLabels, sideLabel } from './labels';
import { levelOf } from './order';
import type { Picture } from './picture';
import type { Series, Slice } from './source';
import { direction, t } from './text';
import { CENTRE, type View } from './view';

const EDGES = ['left', 'top', 'right', 'bottom'];
const SCALE_LENGTHS_MM = [200, 100, 50, 20, 10, 5, 2, 1];
const SCALE_PX_MAX = 100;

export function markers(picture: Picture, view: View, { phase }: Slice, description: Description): Child[] {
  const { edges } = picture.legend;
  const side = sideLabel(description);
  const remarks = [
    ...imageLabels({ description, phase }),
    picture.quality === 'original' && picture.lossy && t('lossy'),
    view.isMirrored && t('mirrored'),
    view.turns > 0 && t('rotated'),
    view.isInverted && t('inverted'),
  ];
  return [
    ...(edges ? view.orient(edges) : []).map((letters, at) => el('b', `edge ${EDGES[at]}`, direction(letters))),
    el('b', 'remarks', side && el('span', 'side', side), remarks.filter(Boolean).join('\n')),
    picture.quality === 'draft' && el('b', 'draft', t('draft')),
  ];
}

/** A slice's thickness and position. */
export function geometry({ position }: Slice, description: Description): Child {
  const { thickness } = description;
  const level = levelOf({ position, description });
  const lines = [thickness && t('thickness', { mm: Number(thickness.toFixed(2)) }), !Number.isNaN(level) && t('level', { mm: level.toFixed(1) })];
  return !description.isScout && el('b', 'geometry', lines.filter(Boolean).join('\n'));
}

export function scaleBar(picture: Picture, view: View, series: Series): Child {
  const pitch = (picture.legend.width_mm ?? 0) / picture.columns;
  const spacing = picture.quality === 'original' ? picture.spacing : { x: pitch, y: pitch, basis: isSectional(series) ? 'patient' as const : 'rough' as const };
  if (!spacing?.x) return undefined;
  const [from, to] = [view.toPicture(CENTRE), view.toPicture({ x: 1, y: 0 })];
  const mmPerPx = Math.hypot((to.x - from.x) * spacing.x, (to.y - from.y) * spacing.y);
  const length = SCALE_LENGTHS_MM.find(it => it / mmPerPx <= SCALE_PX_MAX);
  if (!length) return undefined;
  const bar = el('b', 'scale', t(spacing.basis, { length }));
  bar.style.width = `${length / mmPerPx}px`;
  return bar;
}
