// Describes the studies of a history.
import type { Schema } from '../../api/client';
import { isConcealed } from '../../components/classification';
import { formatDate, formatModalities } from '../../format';
import { useText } from '../../i18n';
import type { Target } from './opening';

export { hasReport, isSameStudy, newestFirst } from './relevant';

export type Study = Schema['HistoryStudy'];

export const isUndescribed = (study: Study) => !study.here && !study.study_uid && isConcealed(study.visibility);
export const isOpenable = (study: Study) => !!study.study_uid && !study.collides && (!study.unavailable || study.copy_here);

export function useTargets() {
  const { term } = useText();
  return (study: Study): Target => ({
    uid: study.study_uid,
    site: study.site,
    siteName: study.site_name,
    title: `${formatDate(study.study_date)} ${formatModalities(study.modalities)} ${term('region', study.body_region)}`,
    isOwn: study.here,
    isFetched: study.copy_here || !!study.incomplete_copy,
    isRestricted: isConcealed(study.visibility),
  });
}

/** Marks stay at the holder, who publishes no items for a marked study. So an unmapped study elsewhere may be sensitive. */
export function mayOpenUnasked(study: Study): boolean {
  const isOrdinary = !isConcealed(study.visibility) && !study.marks?.length && (study.here || !!study.assessment?.items.length);
  return isOrdinary && !!study.study_uid && !study.collides && !study.unavailable && !study.identity_in_doubt;
}

/** An order check can be later than the history, and offer a revision with a report that the history does not know. */
export function asOffered(studies: Study[], prompts: Schema['Prompt'][]): Study[] {
  const candidates = prompts.flatMap(it => it.candidates);
  return studies.map(study => {
    const offered = candidates.find(it => it.record === study.record && it.revision >= study.revision);
    return offered ? { ...study, revision: offered.revision, assessment: offered.assessment } : study;
  });
}

/** Stands in for a candidate that the history lacks, because it is newer or the lookup has failed. */
export const studyOf = (it: Schema['Candidate']): Study =>
  ({ ...it, newer: undefined, body_region: '', objects: 0, state: '', here: false, copy_here: false, certified: true });
