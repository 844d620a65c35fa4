// Words a description, for both viewers.
import { type Description, isRadiograph, sideConflict } from './description';
import type { Place } from './order';
import { t } from './text';

const rounded = (value: number): number => Number(value.toFixed(1));
const present = (labels: (string | false | undefined)[]): string[] => labels.filter((label): label is string => !!label);

export const sideLabel = ({ side }: Description): string | undefined => side && t(`side${side}`);

/** A slice's plane is left out, since its edges name it. */
function techniqueLabels(image: Description): (string | false | undefined)[] {
  const { view, hasContrast, contrastPhase } = image;
  const contrast = contrastPhase ?? (hasContrast ? 'enhanced' : 'plain');
  return [isRadiograph(image) && view && t(view), hasContrast !== undefined && (hasContrast || !isRadiograph(image)) && t(contrast)];
}

/** What sets an image apart, other than its side. */
export function imageLabels({ description, phase }: Pick<Place, 'description' | 'phase'>): string[] {
  const { echoTime, bValue } = description;
  return present([
    ...techniqueLabels(description),
    phase && t('phase', phase),
    echoTime !== undefined && `TE ${rounded(echoTime)} ms`,
    bValue !== undefined && `b ${Math.round(bValue)}`,
  ]);
}

/** What a list adds to the name of a series with these images. */
export function seriesLabels(images: Description[]): string[] {
  const labels = present([...images.map(sideLabel), ...images.flatMap(techniqueLabels)]);
  return [...new Set(labels)].filter(label => !images[0]?.name?.includes(label));
}

export interface SideWarning {
  text: string;
  /** Otherwise the sides only may differ. */
  isCertain: boolean;
}

/** `names` tell the reader which image is which. */
export function sideWarning(one: Description, other: Description, names: string[]): SideWarning | undefined {
  const conflict = sideConflict(one, other);
  if (!conflict) return undefined;
  const [first = '', second = ''] = [one, other].map((image, at) => `${names[at] ?? ''} ${sideLabel(image) ?? t('sideUnstated')}`.trim());
  const isCertain = conflict === 'different';
  return { text: t(isCertain ? 'sidesDiffer' : 'sidesUnknown', { first, second }), isCertain };
}
