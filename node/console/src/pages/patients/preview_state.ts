// Opens a study on the patient's page by the ordinary, audited routes: first its reports, then its images.
import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { api, ApiError, call, problemOf, type Schema } from '../../api/client';
import { outlineOf } from '../../api/pixels';
import { imagesOf, stampOf } from '../../api/qido';
import { useTransfersChanged } from '../../api/transfers';
import { useSession } from '../../session/state';
import { useClosure } from '../reports/reading';
import { useCare } from './care';
import { isUnreachable } from './remedies';
import { hasReport, isSameStudy, type Study } from './studies';

const THUMBNAILS_MAX = 4;

export type Preview = ReturnType<typeof usePreview>;

/** Evenly spaced images of the first series. Of one that is still arriving, only the image that the light viewer shows first. */
async function thumbnailsOf(study: string) {
  const series = (await outlineOf(study)).series.filter(it => it.images).slice(0, THUMBNAILS_MAX);
  const chosen = await Promise.all(series.map(async ({ uid, modality, description, missing, cover }) => {
    const [name, images] = [`${modality} ${description}`.trim(), missing && cover ? [{ uid: cover }] : await imagesOf(study, uid)];
    const length = Math.min(images.length, Math.floor(THUMBNAILS_MAX / series.length));
    const spaced = Array.from({ length }, (_, index) => images[Math.floor(((index + 0.5) * images.length) / length)]!);
    return spaced.map(image => ({ name, path: `studies/${study}/series/${uid}/instances/${image.uid}/thumbnail?viewport=256,256` }));
  }));
  return chosen.flat();
}

/** This node has no open copy of the revision that the prompt offers. */
const lacksRevision = (error: unknown) => problemOf(error).code === 'recognition.not_viewed';

/** A copy is refreshed only if it is outdated, so that a current one opens while its holder is unreachable. */
async function recordView(id: string, study: string, refresh: () => Promise<unknown>) {
  const record = () => call(api.POST('/recognition/prompts/{id}/views', { params: { path: { id } }, body: { study } }));
  try {
    return await record();
  } catch (error) {
    if (!lacksRevision(error)) throw error;
  }
  await refresh();
  return record().catch((error: unknown) => {
    throw lacksRevision(error) ? new ApiError({ code: 'recognition.outdated', message: 'the copy is newer than the prompt' }) : error;
  });
}

/** `prompts` are those that offer the study. `checkAgain` renews them and the history. */
export function usePreview(study: Study | undefined, prompts: Schema['Prompt'][], checkAgain: (done: () => void) => void) {
  const { patient, purpose, encounter, visit, refreshHistory } = useCare();
  const { isLocked } = useSession();
  const transfersChanged = useTransfersChanged();
  const [attempt, setAttempt] = useState(0);
  const body = { study: study?.study_uid ?? '', holder: study?.here ? undefined : study?.site, patient, purpose };
  const fetchImages = (wait: 'viewable' | 'complete', refresh = false) => call(api.POST('/fetches', { body: { ...body, wait, refresh } }));
  const step = (name: unknown, isDue: boolean) =>
    ({ queryKey: ['preview', visit, body, study?.revision, encounter?.notice, attempt, name], enabled: isDue && !isLocked, staleTime: Infinity });

  const reports = useQuery({
    ...step('reports', !!study),
    // The index learns of an own study's report only some time after it is signed.
    queryFn: async () => (study && (study.here || hasReport(study)) ? call(api.POST('/reports/search', { body })) : []),
  });
  const images = useQuery({
    ...step(prompts.map(it => it.id), reports.isSuccess),
    async queryFn() {
      if (body.holder) await fetchImages('viewable').finally(transfersChanged);
      for (const { id } of prompts.filter(it => !it.decision)) await recordView(id, body.study, () => fetchImages('viewable', true));
      return stampOf(body.study);
    },
  });
  const thumbnails = useQuery({ ...step(['thumbnails', images.data], images.isSuccess), queryFn: () => thumbnailsOf(body.study) });
  const persons = [...(reports.data ?? []), study].flatMap(it => it?.person ?? []);
  // Without a report, only the complete copy says whom the holder examined.
  const details = useQuery({
    ...step('details', images.isSuccess && !persons.length && !!body.holder),
    queryFn: () => fetchImages('complete').then(refreshHistory).then(() => true),
  });
  // Reports that came ahead of the images have a stamp of their own.
  const reportStamp = reports.data?.[0]?.stamp;
  const ofReports = useClosure(body.study, reportStamp, attempt);
  const ofImages = useClosure(body.study, images.data === reportStamp ? null : images.data, attempt);
  const closed = ofImages.data ?? ofReports.data;
  const [seen, setSeen] = useState<Study[]>([]);
  const wasSeen = (other: Pick<Study, 'site' | 'study_uid'>) => seen.some(shown => isSameStudy(other, shown));
  if (study && images.isSuccess && !wasSeen(study)) setSeen([...seen, study]);
  const reopen = () => setAttempt(it => it + 1);
  const renew = () => checkAgain(reopen);
  const error = reports.error ?? images.error ?? details.error;
  const isOutdated = problemOf(error).code.startsWith('recognition.');
  return {
    study,
    reports: reports.data,
    thumbnails: thumbnails.isError ? [] : thumbnails.data,
    persons: closed ? [] : persons,
    closed,
    isUnchecked: ofReports.isError || ofImages.isError,
    error,
    isOutdated,
    isHolderOff: isUnreachable(problemOf(error)),
    /** An open prompt warns that this study has a newer one. */
    isNewerTold: prompts.some(prompt => !prompt.decision && !prompt.performed && prompt.candidates.some(offer => offer.newer && isSameStudy(offer, study))),
    /** The study has been open on this page. */
    wasSeen,
    isViewable: images.isSuccess && !closed,
    /** The doctor has what a decision needs. */
    isReady: images.isSuccess && !closed && (!!persons.length || details.isSuccess),
    retry: closed || isOutdated ? renew : reopen,
    /** Checks the orders again, and then opens the study again. */
    renew,
  };
}
