// Chooses the study that a patient's page opens by itself.
import type { Schema } from '../../api/client';
import { formatTime } from '../../format';

type Study = Schema['HistoryStudy'];
type StudyRef = Pick<Study, 'site' | 'study_uid'>;

export const isSameStudy = (one: StudyRef, other?: StudyRef) => one.site === other?.site && one.study_uid === other.study_uid;
export const newestFirst = (one: Study, other: Study) => other.study_date.localeCompare(one.study_date);
/** A holder that publishes no assessment still lists its documents among the modalities. */
export const hasReport = (study: Study) => study.assessment?.has_report || study.modalities.some(it => it === 'SR' || it === 'DOC');

/** The sites whose newest studies are missing too, mostly because their nodes are off. */
export function absentSites(history?: Schema['History']): string[] {
  const today = formatTime(Date.now()).slice(0, 10);
  return history?.incomplete_sites?.filter(({ complete_from }) => (complete_from ?? '') > today).map(({ site }) => site) ?? [];
}

/**
 * A study to decide on, or the one that was decided on. Or else the newest that can be opened, of the ordered region if it has one.
 * One that needs the patient's code, or whose hospital is `absent`, is chosen only if there is no other.
 */
export function mostRelevant(studies: Study[], prompts: Schema['Prompt'][], related: StudyRef[], absent: string[]): Study | undefined {
  const ordinary = [...studies].sort(newestFirst);
  const among = (wanted: StudyRef[]) => ordinary.filter(study => wanted.some(it => isSameStudy(it, study)));
  const offered = prompts.filter(it => !it.decision).map(it => among(it.candidates)).find(it => it.length) ?? [];
  const decided = among(prompts.flatMap(({ decision: it }) => (it ? [{ site: it.holder, study_uid: it.study_uid }] : [])));
  const opensAtOnce = (study: Study) => study.here || study.copy_here || !(study.not_shared || study.needs_consent || absent.includes(study.site));
  const ranked = [...decided, ...among(related), ...ordinary];
  const best = ranked.find(opensAtOnce) ?? ranked.find(study => !study.not_shared);
  const newer = ordinary.find(study => study.record === best?.newer && opensAtOnce(study));
  return offered.find(hasReport) ?? offered[0] ?? newer ?? best;
}
