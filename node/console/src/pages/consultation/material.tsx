// What the requester asks, and the studies and attachments that come with it.
import { useQueryClient } from '@tanstack/react-query';
import { Button, Card } from 'antd';
import { useEffect } from 'react';
import type { Schema } from '../../api/client';
import { type Case, caseAddress, caseKey, type Study } from '../../api/consultation';
import { isIncomplete, useTransferOf } from '../../api/transfers';
import { AssessmentTags } from '../../components/assessment';
import { IncompleteTag, TransferProgress } from '../../components/transfer';
import { Results } from '../../components/laboratory';
import { ReportText } from '../../components/report_text';
import { formatBytes, formatDate, formatMinute } from '../../format';
import { useText } from '../../i18n';
import { RefusalNotice } from '../patients/refusal';
import type { CaseHistory } from './history';
import { type Show, useIsViewable } from './images';
import { HistoryGaps, OtherStudy, PriorReport, STUDY_LIST } from './priors';
import { isOwnReading, studyOf, usePersonName } from './summary';

export function Question({ of }: { of: Case }) {
  const { t, term } = useText();
  const { requester, requested } = of.summary;
  const supplements = of.timeline.filter(it => it.kind === 'supplemented' && it.text);
  const facts = [usePersonName()(requester), of.department, of.phone, t('caseRequestedAt', { time: formatMinute(requested) })];
  const hosting = of.hosting === 'whole' && isOwnReading(of.summary) ? undefined : of.hosting;
  const terms = [term('agreement', of.agreement), hosting && term('hostingMode', hosting), of.panel > 1 && t('panelOf', { count: of.panel })];
  return (
    <Card size="small">
      <div className="stack tight question" role="group" aria-label={t('caseBrief')} tabIndex={0}>
        {of.question && <div><h3>{t('question')}</h3><ReportText text={of.question} /></div>}
        {of.history && <div><h3>{t('clinicalHistory')}</h3><ReportText text={of.history} /></div>}
        {supplements.map((it, index) => <div key={index}><h3>{t('furtherInformation')}</h3><p className="written">{it.text}</p></div>)}
        {of.may_lack_results && <p role="note"><strong>{t('labMayLack')}</strong></p>}
        <Results results={of.results} />
        <div className="muted small messages">{[facts, terms].map((line, index) => <p key={index}>{line.filter(Boolean).join(' · ')}</p>)}</div>
      </div>
    </Card>
  );
}

export function Material({ of, history, show }: { of: Case; history: CaseHistory; show: Show }) {
  const { t } = useText();
  const isViewable = useIsViewable(of);
  const main = of.studies[0]!.study_uid;
  const transferOf = useTransferOf();
  const client = useQueryClient();
  const arrived = of.studies.filter(it => !it.here && transferOf(it.study_uid)?.state === 'completed').length;
  useEffect(() => {
    if (arrived) void client.invalidateQueries({ queryKey: caseKey(of.summary.id) });
  }, [arrived]);
  const progress = ({ study_uid, here, withdrawn }: Study) => {
    const transfer = transferOf(study_uid);
    return !here && !withdrawn && transfer && isIncomplete(transfer) && <><IncompleteTag /><TransferProgress transfer={transfer} /></>;
  };
  const study = (it: Study) => (
    <li key={it.study_uid} className="row spread">
      <div className="grow">
        <strong>{formatDate(it.study_date)} {studyOf(it)}</strong> {it.prior && <span className="tag plain">{t(formatDate(it.study_date) > formatDate(of.studies[0]!.study_date) ? 'priorLater' : 'prior')}</span>}{' '}
        {it.prior && <AssessmentTags assessment={history.assessmentOf(it.study_uid)} />}
        {it.withdrawn && <span className="tag alarm">{t('studyWithdrawn')}</span>}
        <p className="muted">
          {[it.holder_name, !it.prior && t('images', { count: it.objects }), of.priors?.automatic.includes(it.study_uid) && t('priorAutomatic')].filter(Boolean).join(' · ')}
        </p>
        {progress(it)}
        {history.refusalOf(it.study_uid) && <RefusalNotice error={history.refusalOf(it.study_uid)} />}
      </div>
      {isViewable(it.study_uid) && (
        <div className="row">
          {it.prior && <PriorReport {...{ of, history }} study={it} label={t('report')} />}
          <Button size="small" onClick={() => show([it.study_uid])}>{t('openImages')}</Button>
          {it.prior && isViewable(main) && <Button size="small" onClick={() => show([main, it.study_uid])}>{t('compare')}</Button>}
        </div>
      )}
    </li>
  );
  const attachment = ({ id, name, bytes, here }: Schema['CaseAttachment']) => (
    <li key={id}>
      {here ? <a href={caseAddress(of.summary.id, `attachments/${id}`)} download={name}>{name}</a> : name}{' '}
      <span className="muted">{formatBytes(bytes)}{!here && ` · ${t('attachmentAbsent')}`}</span>
    </li>
  );
  const others = [...of.studies.slice(1), ...history.others].sort((one, other) => formatDate(other.study_date).localeCompare(formatDate(one.study_date)));
  return (
    <Card id={STUDY_LIST} size="small" role="region" aria-label={t('caseMaterial')} title={t('caseMaterial')}>
      <div className="stack tight">
        <ol className="entries">
          {study(of.studies[0]!)}
          {of.attachments.map(attachment)}
          {others.map(it => ('record' in it ? <OtherStudy key={it.record} of={of} study={it} /> : study(it)))}
        </ol>
        <HistoryGaps history={history} />
      </div>
    </Card>
  );
}
