// Gives the light viewer a film's study.
import { Frames } from '../light/frames';
import { type Listing, renderingQuery, type Slice, sliceKey, type Source } from '../light/source';
import { SIZE_SMALL } from '../light/stack';
import { Viewer } from '../light/viewer';
import { call, fetchFrame, type Series, type Study } from './api';
import { card, muted } from './dom';
import { formatDate, formatName } from './format';
import { explain, t } from './text';

const frames = new Frames();

export const discardFrames = (): void => frames.discard();

export const imageCount = (series: Series): number => series.instances.reduce((sum, it) => sum + it.frames, 0);

const slicesOf = ({ instances }: Series): Slice[] =>
  instances.flatMap(it => Array.from({ length: it.frames }, (_, at) => ({ uid: it.uid, frame: at + 1, side: Math.max(it.rows, it.columns) })));

/** A film's summary lacks the slices' positions, and its outline their sizes. */
async function listed(slices: Slice[], seriesPath: string): Promise<Listing> {
  const listing = await call<Listing>('GET', `${seriesPath}/outline`);
  const known = new Map(slices.map(slice => [sliceKey(slice), slice]));
  return { ...listing, frames: listing.frames.map(frame => ({ ...known.get(sliceKey(frame)), ...frame })) };
}

function sourceOf([path, study]: [string, Study]): Source {
  const pathOf = ({ uid, frame }: Slice): string => `${path}/instances/${uid}/frames/${frame}`;
  return {
    uid: path,
    patient: formatName(study.patient_name),
    description: study.description,
    date: formatDate(study.study_date),
    hospital: study.hospital,
    series: study.series.map((it, at) => ({ ...it, uid: String(at), count: imageCount(it), slices: slicesOf(it) })),
    isFilm: true,
    list: ({ uid, slices = [] }) => listed(slices, `${path}/series/${study.series[Number(uid)]?.uid}`),
    draft: (_, slice, how, signal) => fetchFrame(`${pathOf(slice)}?${renderingQuery(how)}${how.size === SIZE_SMALL ? '&draft=true' : ''}`, signal),
    samples: (_, slice, signal) => fetchFrame(`${pathOf(slice)}/samples`, signal),
    explain,
  };
}

/** Returns what draws one study, or a comparison of two. */
export function imagesOf(studies: [path: string, study: Study][], sharingId: string): () => HTMLElement {
  let viewer: Viewer | undefined;
  return () => {
    if (studies.some(([, it]) => !it.series.length)) return card(muted(t('noImages')));
    viewer ??= new Viewer(studies.map(sourceOf), frames);
    viewer.setMark(t('sharedMark', { id: sharingId }));
    return viewer.draw();
  };
}
