// A case's priors with their reports, and the rest of its patient's history.
import { useMutation, useQueryClient } from '@tanstack/react-query';
import { Button } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { type Case, caseKey, type Study } from '../../api/consultation';
import { isConcealed } from '../../components/classification';
import { Failure, Notice } from '../../components/feedback';
import { formatDate } from '../../format';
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

/** The reports of the most relevant priors, and the number of other studies. */
export function PriorBar({ of, history }: Props) {
  const { t } = useText();
  const count = history.others.length + of.studies.filter(it => it.prior && !it.withdrawn).length;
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
