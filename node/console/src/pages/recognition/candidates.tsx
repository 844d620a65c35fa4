// The studies that relate to an order, each with its validity, its quality and the reasons against it.
import { Alert, Button } from 'antd';
import type { MouseEvent, ReactNode } from 'react';
import { useAbilities } from '../../abilities';
import { useNames } from '../../api/catalogue';
import type { Schema } from '../../api/client';
import { AssessmentTags, outsideItem, ResultTag } from '../../components/assessment';
import { formatModalities } from '../../format';
import { useText } from '../../i18n';
import type { Preview } from '../patients/preview_state';
import { isSameStudy } from '../patients/studies';

export type Candidate = Schema['Candidate'];

/** The study that is open on the page, and how to open another. */
export interface Showing {
  preview: Preview;
  onShow: (candidate: Candidate) => void;
}

export function useCandidateName() {
  const { namesOf } = useNames();
  return ({ assessment, modalities }: Pick<Candidate, 'assessment' | 'modalities'>) => namesOf(assessment?.items ?? []) || formatModalities(modalities);
}

export function Candidates({ candidates, preview, onShow }: Showing & { candidates: Candidate[] }) {
  const { t } = useText();
  const mayOpen = useAbilities().may('images');
  return (
    <ol className="candidates">
      {candidates.map(candidate => (
        <Entry key={candidate.record} candidate={candidate} isShown={isSameStudy(candidate, preview.study)}>
          {mayOpen && <Button size="small" onClick={() => onShow(candidate)}>{t('previewStudy')}</Button>}
        </Entry>
      ))}
    </ol>
  );
}

const offerOf = (candidates: Candidate[], preview: Preview) => candidates.find(candidate => isSameStudy(candidate, preview.study)) ?? candidates[0];

/** Looking at the newer study is then the main step, ahead of accepting. */
export function hasUnseenNewer(candidates: Candidate[], preview: Preview) {
  const newer = offerOf(candidates, preview)?.newer;
  return !!newer && !preview.wasSeen(newer);
}

/** Warns above an offer if even its newest study, or the one on the screen, is not the newest of the region. Its button leads there and back. */
export function NewerThanOffered({ candidates, preview, onShow }: Showing & { candidates: Candidate[] }) {
  const { t } = useText();
  const nameOf = useCandidateName();
  const mayOpen = useAbilities().may('images');
  const offered = offerOf(candidates, preview);
  if (!offered?.newer) return offered && !offered.newer_checked ? <p className="muted">{t('offerNewerUnknown')}</p> : null;
  const newer = { ...offered.newer, recognisable: false, reasons: [], explanations: [] };
  const isNewerShown = isSameStudy(newer, preview.study);
  function turn(event: MouseEvent) {
    // A double click would lead there and straight back.
    if (offered && event.detail < 2) onShow(isNewerShown ? offered : newer);
  }
  const isMain = isNewerShown || hasUnseenNewer(candidates, preview);
  const step = <Button type={isMain ? 'primary' : 'default'} onClick={turn}>{t(isNewerShown ? 'offerShowOffered' : 'offerShowNewer')}</Button>;
  const description = (
    <div className="stack tight">
      <strong>{newer.study_date} {nameOf(newer)} · {newer.site_name}</strong>
      <div className="row">{mayOpen && step}{newer.assessment?.result === 'fail' && <ResultTag result="fail" />}</div>
    </div>
  );
  return <Alert type="error" showIcon title={t('offerHasNewer')} description={description} />;
}

function Entry({ candidate, isShown, children }: { candidate: Candidate; isShown: boolean; children: ReactNode }) {
  const { t, term } = useText();
  const nameOf = useCandidateName();
  const { assessment, valid_until, hr_mark, reasons, explanations } = candidate;
  const isOutside = !!outsideItem(assessment);
  const objection = (code: string, index: number) => (isOutside && code === 'not-accredited' ? t('outsideNotRecognised') : term('objection', code, explanations[index]));
  const facts = [
    isOutside ? t('keptAt', { site: candidate.site_name }) : candidate.site_name,
    valid_until && t(reasons.includes('expired') ? 'wasValidUntil' : 'validUntil', { date: valid_until }),
    assessment && !assessment.grade && !isOutside && t('ungraded'),
    assessment && !assessment.has_report && t(candidate.report_withdrawn ? 'itsReportWithdrawn' : 'withoutReport'),
  ];
  return (
    <li aria-current={isShown}>
      <div className="row spread">
        <strong>{candidate.study_date} {nameOf(candidate)}</strong>
        {isShown ? <span className="muted small">{t('previewShown')}</span> : children}
      </div>
      <div className="row">
        {hr_mark && <span className={candidate.recognisable ? 'tag own' : 'tag plain'}>{hr_mark}</span>}
        {!reasons.includes('incomplete') && !isOutside && <AssessmentTags assessment={assessment} />}
      </div>
      <p className="muted">{facts.filter(Boolean).join(' · ')}</p>
      {reasons.map((code, index) => <p key={index} className="objection">{objection(code, index)}</p>)}
    </li>
  );
}
