// A case's priors with their reports, and the rest of its patient's history.
import { useMutation, useQueryClient } from '@tanstack/react-query';
import { Button } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { type Case, caseKey, type Study } from '../../api/consultation';
import { AssessmentTags } from '../../components/assessment';
import { isConcealed } from '../../components/classification';
import { Failure, Notice } from '../../components/feedback';
import { DOCUMENTS, formatDate } from '../../format';
import { useText } from '../../i18n';
import { NewerStudy, useStudyName } from '../patients/newer';
import { RefusalNotice } from '../patients/refusal';
import { ReportsDialog } from '../reports/reading';
import { qualityOf } from './comparison';
import { type CaseHistory, fetchPrior } from './history';
import { studyOf } from './summary';

export const STUDY_LIST = 'case-studies';

interface Props {
  of: Case;
  history: CaseHistory;
}

const showList = () => document.getElementById(STUDY_LIST)?.scrollIntoView({ block: 'start' });

/** A study like the case's own that is newer than every prior on offer, and was passed over for its quality. */
function passedOver(of: Case, { studies, others, relevant }: CaseHistory): Schema['HistoryStudy'] | undefined {
  const main = studies.find(study => study.study_uid === of.studies[0]!.study_uid);
  if (!main) return undefined;
  const isAlike = (study: Schema['HistoryStudy']) =>
    study.body_region === main.body_region && study.modalities.some(modality => !DOCUMENTS.includes(modality) && main.modalities.includes(modality));
  const isNewest = (study: Schema['HistoryStudy']) => relevant.every(prior => formatDate(prior.study_date) < formatDate(study.study_date));
  return others.find(study => qualityOf(study.assessment) === 'failed' && isAlike(study) && isNewest(study));
}

/** The reports of the most relevant priors, and the number of other studies. */
export function PriorBar({ of, history }: Props) {
  const { t } = useText();
  const count = history.others.length + of.studies.filter(it => it.prior && !it.withdrawn).length;
  const poor = passedOver(of, history);
  function prior(it: Study) {
    const words = { date: formatDate(it.study_date) };
    const assessment = history.assessmentOf(it.study_uid);
    const isPoor = qualityOf(assessment) === 'failed';
    const label = t(assessment?.has_report === false ? 'priorWithoutReport' : 'priorReport', words) + (isPoor ? t('priorPoor') : '');
    if (it.here) return <PriorReport key={it.study_uid} {...{ of, history, label }} study={it} />;
    const isRefused = !!history.refusalOf(it.study_uid);
    return <Button key={it.study_uid} size="small" danger={isRefused} onClick={showList}>{t(isRefused ? 'priorUnavailable' : 'priorArriving', words)}</Button>;
  }
  return (
    <section className="row" aria-label={t('otherStudies')}>
      <Button size="small" type="link" onClick={showList}>
        {t(history.isLoading ? 'otherStudiesLoading' : count || !history.isComplete ? 'otherStudyCount' : 'noOtherStudies', { count })}
      </Button>
      {!history.isLoading && !history.isComplete && <span className="tag caution">{t('otherStudiesPartial')}</span>}
      {poor && <Button size="small" onClick={showList}>{formatDate(poor.study_date) + t('priorPoor')}</Button>}
      {history.relevant.map(prior)}
    </section>
  );
}

/** A mistyped resident number at another hospital brings a stranger's study. */
export function DifferingPriors({ of, among }: { of: Case; among: Study[] }) {
  const { t } = useText();
  return among.filter(it => of.priors?.differing.includes(it.study_uid)).map(it => (
    <Notice key={it.study_uid} type="error" title={`${formatDate(it.study_date)} ${it.holder_name} · ${t('patientDiffers')}`} />
  ));
}

export function PriorReport({ of, history, study, label }: Props & { study: Study; label: string }) {
  const [isOpen, setOpen] = useState(false);
  // A copy that is here may lack a later report, but is still read if its holder cannot be reached.
  const prepare = () => fetchPrior(of.summary.id, study.study_uid, 'complete').catch((error: unknown) => study.here || Promise.reject(error));
  const title = `${formatDate(study.study_date)} ${studyOf(study)} · ${study.holder_name}`;
  return (
    <>
      <Button size="small" title={title} onClick={() => setOpen(true)}>{label}</Button>
      {isOpen && (
        <ReportsDialog
          title={studyOf(study)}
          examination={{ date: study.study_date, hospital: study.holder_name }}
          query={{ study: study.study_uid }}
          notice={<><DifferingPriors of={of} among={[study]} /><NewerStudy uid={study.study_uid} history={history.studies} /></>}
          prepare={prepare}
          refusal={error => <RefusalNotice error={error} />}
          onClose={() => setOpen(false)}
        />
      )}
    </>
  );
}

/** A study of the history that is not in the case. */
export function OtherStudy({ of, study }: { of: Case; study: Schema['HistoryStudy'] }) {
  const [{ t }, nameOf, client] = [useText(), useStudyName(), useQueryClient()];
  const [{ priors }, path] = [of, { id: of.summary.id, study: study.study_uid }];
  const ask = useMutation({
    mutationFn: () => call(api.POST('/consultations/{id}/priors/{study}', { params: { path } })),
    onSuccess: changed => client.setQueryData(caseKey(path.id), changed),
  });
  const reasons = [
    [study.here && (isConcealed(study.visibility) || !!study.marks?.length), 'priorSensitiveHere'],
    [!path.study, 'priorRefused'],
    [study.identity_in_doubt, 'studyInDoubt'],
    [study.collides, 'collides'],
    [priors?.refused.includes(path.study), 'priorRefused'],
    [priors?.wanted.includes(path.study), 'priorWanted'],
    [!priors?.may_ask, 'priorNotInCase'],
  ] as const;
  const reason = reasons.find(([applies]) => applies)?.[1];
  return (
    <li className="row spread">
      <div className="grow">
        <strong>{path.study ? `${formatDate(study.study_date)} ${nameOf(study)}` : t('restrictedStudy')}</strong>
        {qualityOf(study.assessment) === 'failed' && <> <AssessmentTags assessment={study.assessment} /></>}
        <p className="muted">{[study.site_name, reason && t(reason)].filter(Boolean).join(' · ')}</p>
        <Failure error={ask.error} />
      </div>
      {!reason && <Button size="small" loading={ask.isPending} onClick={() => ask.mutate()}>{t('priorAsk')}</Button>}
    </li>
  );
}

/** What the list lacks. */
export function HistoryGaps({ history: { error, retry, isUnknown, isStale, missing } }: { history: CaseHistory }) {
  const { t } = useText();
  return (
    <>
      <Failure error={error} retry={retry} />
      {isUnknown && <Notice type="warning" title={t('otherStudiesUnknown')} />}
      {isStale && <Notice type="warning" title={t('otherStudiesStale')} />}
      {!!missing.length && <Notice type="warning" title={t('missing')} lines={missing} />}
    </>
  );
}
