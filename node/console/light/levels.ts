// Works out which slices of two series lie at the same level of the body.
import { axisOf } from './description';
import { dot } from './order';
import type { Slice } from './source';

const AXIAL = 2;
/** How far outside a series a level may lie and still count as reached. */
const MARGIN_MM = 5;

export interface Levels {
  /** The patient's axis that is nearest to the normal. Without positions it is absent, and the levels count slices. */
  axis?: number;
  /** NaN for a slice in another plane, such as a scout. */
  all: number[];
  low: number;
  high: number;
}

export function levelsOf(slices: Slice[]): Levels {
  const { normal, position } = slices[slices.length >> 1] ?? {};
  if (!normal || !position) return { all: slices.map((_, at) => at), low: 0, high: slices.length - 1 };
  const axis = axisOf(normal);
  const all = slices.map(it =>
    (it.position && it.normal && Math.abs(dot(it.normal, normal)) > Math.SQRT1_2 ? dot(it.position, normal) * Math.sign(normal[axis]!) : NaN));
  const sorted = all.filter(Number.isFinite).sort((one, other) => one - other);
  return { axis, all, low: sorted[0] ?? NaN, high: sorted.pop() ?? NaN };
}

/**
 * What to add to a level of the first series to get the second's, or NaN if they cannot scroll together. Table positions
 * mean nothing across studies, so axial series start level at the head end, and others in the middle.
 */
export function estimateOffset(one: Levels, other: Levels): number {
  if (one.axis !== other.axis || !(one.low < one.high && other.low < other.high)) return NaN;
  if (one.axis === undefined) return 0;
  return one.axis === AXIAL ? other.high - one.high : (other.low + other.high - one.low - one.high) / 2;
}

/** The image nearest to a level, among those that are eligible. Of equals, the one nearest to the shown one. */
export function nearest(levels: number[], level: number, shown: number, eligible: boolean[]): number {
  const cost = (at: number): number =>
    (Number.isNaN(levels[at]) || eligible[at] === false ? Infinity : Math.abs(levels[at]! - level) + 1e-6 * Math.abs(at - shown));
  return levels.reduce((best, _, at) => (cost(at) < cost(best) ? at : best), shown);
}

export const isBeyond = ({ low, high }: Levels, level: number): boolean => level < low - MARGIN_MM || level > high + MARGIN_MM;
