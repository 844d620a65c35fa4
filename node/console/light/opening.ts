// Applies the rules of hanging.ts to the light viewer's studies, so that it opens like OHIF's first pane.
import { bestPair, ctWindow, layout, principal, type SeriesFacts, type WindowName } from './hanging';
import { describeIn, examplesOf, type Series, type Slice, type Source } from './source';

interface Opening {
  series: Series;
  /** Of a series whose images are views of their own. */
  slice?: Slice;
  window?: WindowName;
}

type Candidate = SeriesFacts & Omit<Opening, 'window'>;
type Start = { study: string; series: string; slice: Slice };

/** Each radiograph is a candidate, as in OHIF, since one series may hold both sides. */
function candidatesIn(source: Source, series: Series, named?: Slice): Candidate[] {
  const examples = examplesOf(source, series);
  const images = series.count || 1;
  if (examples.length < 2) return [{ ...(examples[0]?.description ?? describeIn(source, series)), images, series }];
  const asked = examples.filter(example => example.uid === named?.uid);
  return (asked.length ? asked : examples).map(slice => ({ ...slice.description, images, series, slice }));
}

/** One pane for each of one or two studies. A series that is asked for is always taken. It and a film keep their own window. */
export function openingOf(sources: Source[], start?: Start): Opening[] {
  const [current = [], prior] = sources.map(source => {
    const named = source.series.filter(series => source.uid === start?.study && series.uid === start.series);
    return principal((named.length ? named : source.series).flatMap(series => candidatesIn(source, series, start?.slice)));
  });
  const chosen = prior ? bestPair(current, prior) : [layout(current)[0]?.series];
  const window = start || sources[0]?.isFilm ? undefined : ctWindow(chosen[0]!);
  return chosen.map(candidate => ({ series: candidate!.series, slice: candidate!.slice, window: candidate!.modality === 'CT' ? window : undefined }));
}
