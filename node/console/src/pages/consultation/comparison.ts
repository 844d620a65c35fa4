// Chooses the prior that opens beside a case's study.
import type { Schema } from '../../api/client';
import type { Case, Study } from '../../api/consultation';
import { DOCUMENTS } from '../../format';

type Assessment = Schema['StudyAssessment'] | null | undefined;

const modalitiesOf = (study: Study) => study.modality.split('+').filter(modality => !DOCUMENTS.includes(modality));

/** A reviewer's grade overrides the technical result. */
export function qualityOf(assessment: Assessment): 'passed' | 'failed' | 'unknown' {
  if (assessment?.grade) return assessment.grade === 'D' ? 'failed' : 'passed';
  if (assessment?.result) return assessment.result === 'fail' ? 'failed' : 'passed';
  return 'unknown';
}

/**
 * The node proposes the most relevant prior that can be opened, but only the history tells how other hospitals' studies
 * did in quality control. One that passed goes first, and one that failed is never chosen.
 */
export function priorToCompare({ studies, priors }: Case, assessmentOf: (study: string) => Assessment): string | undefined {
  const proposed = studies.find(study => study.study_uid === priors?.comparison);
  if (!priors || !proposed) return undefined;
  const modalities = [studies[0]!, proposed].flatMap(modalitiesOf);
  const following = priors.relevant.slice(priors.relevant.indexOf(proposed.study_uid) + 1).filter(uid => !priors.differing.includes(uid));
  const comparable = following.filter(uid =>
    studies.some(study => study.study_uid === uid && study.here && study.objects > 0 && modalitiesOf(study).some(modality => modalities.includes(modality))));
  const first = (quality: string) => [proposed.study_uid, ...comparable].find(uid => qualityOf(assessmentOf(uid)) === quality);
  return first('passed') ?? first('unknown');
}

/** The prior beside the study. Until the history has been asked about it, it is loaded but kept out of sight. */
export interface Comparison {
  prior?: string;
  isWithheld: boolean;
}

export interface Lookup {
  state: 'pending' | 'answered' | 'unavailable';
  assessmentOf: (study: string) => Assessment;
}

/** What follows `current`. Once the reader has begun, only a prior that is unfit or cannot be checked makes way. */
export function nextComparison(of: Case, { state, assessmentOf }: Lookup, current: Comparison, hasBegun: boolean): Comparison {
  const { prior } = current;
  const isUnfit = !!prior && (!of.studies.some(study => study.study_uid === prior && study.here) || qualityOf(assessmentOf(prior)) === 'failed');
  const stays = hasBegun && !isUnfit;
  if (state === 'answered') return { prior: stays ? prior : priorToCompare(of, assessmentOf), isWithheld: false };
  // The lookup is repeated when the case changes, and its earlier answer holds meanwhile.
  if (prior && !current.isWithheld && !isUnfit) return current;
  if (state === 'unavailable') return { isWithheld: false };
  const proposed = stays ? prior : priorToCompare(of, assessmentOf);
  return { prior: proposed, isWithheld: !!proposed };
}
