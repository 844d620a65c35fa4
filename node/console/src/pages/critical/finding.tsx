// A critical finding without a case: raising it, its history, and the steps that answer it.
import { useQueryClient } from '@tanstack/react-query';
import { Alert, Button, Input } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, type Schema } from '../../api/client';
import { useStudyLabels } from '../../api/study_labels';
import { TOPICS } from '../../api/topics';
import { Notice } from '../../components/feedback';
import { DialogPatient, Field, FormDialog, TextField } from '../../components/form';
import { ExaminationLine } from '../../components/report';
import { formatName, formatTime } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { useSession } from '../../session/state';
import { CallForm, RaiseForm, useFindingName } from '../consultation/critical';
import { Countdown } from '../consultation/summary';
import { joined, patientIn } from '../home/work';
import { ReportsDialog } from '../reports/reading';
import { type Doctor, DoctorState, useOpening } from './doctor';

export type Finding = Schema['DirectFinding'];
export type Started = { finding: Finding; action: string };

const ACTIONS: Record<string, TextKey> = {
  acknowledge: 'acknowledge', phoned: 'recordCall', agree: 'directAgree', disagree: 'directDisagree', withdraw: 'directWithdraw',
};
const ANSWERS: Record<string, TextKey> = { acknowledged: 'toldInConsole', phoned: 'toldByTelephone', escalated: 'directEscalated', agreed: 'directAgreed' };
const CORRECTIONS: Record<string, TextKey> = {
  'disagreed': 'directDisagreed', 'withdrawn': 'directWithdrawn', 'moved': 'directMoved', 'study-deleted': 'directDeleted', 'study-returned': 'directReturned',
};

const isRetraction = ({ kind }: Schema['DirectFindingEvent']) => kind === 'withdrawn' || kind === 'disagreed';

export const hasEvent = (finding: Finding, ...kinds: string[]) => finding.events.some(it => kinds.includes(it.kind));

/** Says that a finding does not stand. Whatever calls for an answer leads with it. */
export function retractionOf(finding: Finding): TextKey | undefined {
  if (hasEvent(finding, 'withdrawn')) return 'retractionWithdrawn';
  return hasEvent(finding, 'disagreed') ? 'retractionDisputed' : undefined;
}

function useEventText() {
  const { t } = useText();
  return ({ kind, person, by, time, note }: Schema['DirectFindingEvent']) =>
    `${t(CORRECTIONS[kind] ?? ANSWERS[kind] ?? 'directCorrected', { name: formatName(person) || by, time: formatTime(time) })} ${note}`;
}

/** The finding's text. If it does not stand, that comes first, with who said so and why. */
function Statement({ finding, className }: { finding: Finding; className: string }) {
  const { t } = useText();
  const textOf = useEventText();
  const retraction = retractionOf(finding);
  if (!retraction) return <p className={className}>{finding.text}</p>;
  const original = hasEvent(finding, 'withdrawn') ? <del>{finding.text}</del> : finding.text;
  return (
    <div className="stack tight">
      <Notice type="warning" title={t(retraction)} lines={finding.events.filter(isRetraction).map(textOf)} />
      {finding.text && <p className={`${className} muted`}>{t('retractionOriginal')} {original}</p>}
    </div>
  );
}

/** What has happened to a finding since it was raised, the gravest first. */
export function changesOf(finding: Finding): TextKey[] {
  const inPacs = finding.events.filter(({ kind }) => kind === 'study-deleted' || kind === 'study-returned').at(-1)?.kind;
  const changes: [boolean, TextKey][] = [
    [hasEvent(finding, 'withdrawn'), 'directWithdrawnTag'],
    [hasEvent(finding, 'disagreed'), 'directDisputedTag'],
    [hasEvent(finding, 'moved'), 'directMovedTag'],
    [inPacs === 'study-deleted', 'directDeletedTag'],
    [inPacs === 'study-returned', 'directReturnedTag'],
  ];
  const named = changes.filter(([hasHappened]) => hasHappened).map(([, text]) => text);
  // The only revision without an event names an unidentified patient.
  return !named.length && finding.revision > 1 ? ['directCorrected'] : named;
}

/** Keeps the finding's text on a row from passing for a finding that stands as it was raised. */
export function CorrectedTag({ finding }: { finding: Finding }) {
  const { t } = useText();
  return changesOf(finding).map(change => <span key={change} className="tag caution">{t(change)}</span>);
}

function useReload() {
  const client = useQueryClient();
  return () => void client.invalidateQueries({ queryKey: TOPICS.findings });
}

/** Without a study, it asks for the patient. */
export function RaiseDirect({ study, title, onClose }: { study?: string; title?: string; onClose: () => void }) {
  const [{ t }, reload] = [useText(), useReload()];
  const raise = (values: Schema['NewDirectFinding']) => call(api.POST('/critical-findings', { body: { ...values, study } })).then(reload);
  return (
    <RaiseForm title={joined(t('directRaise'), title)} submit="directAlert" raise={raise} onClose={onClose}>
      {!study && (
        <>
          <Field name="patient_id" label="directPatientId" extra={t('directUnfiledHelp')} required><Input maxLength={64} /></Field>
          <Field name="patient_name" label="patientName" required><Input maxLength={64} /></Field>
          <Field name="accession" label="accession"><Input maxLength={64} /></Field>
        </>
      )}
    </RaiseForm>
  );
}

interface CardProps {
  finding: Finding;
  doctor?: Doctor;
  /** The user has asked for this finding, and has not merely met it in the register. */
  isOpened: boolean;
  onStart: (step: Started) => void;
}

export function FindingCard({ finding, doctor, isOpened, onStart }: CardProps) {
  const [{ t }, nameOf] = [useText(), useFindingName()];
  // A correction that arrives on an unattended screen has not been opened.
  const [firstRevision] = useState(finding.revision);
  useOpening(isOpened ? doctor : undefined, firstRevision);
  const textOf = useEventText();
  const eventOf = (event: Schema['DirectFindingEvent']) => (event.kind in CORRECTIONS ? <strong>{textOf(event)}</strong> : textOf(event));
  const description = (
    <div className="stack tight">
      <Statement finding={finding} className="written statement" />
      {!finding.text && <p className="muted">{t('directWithheld')}</p>}
      {finding.study_uid && finding.text && <FindingStudy finding={finding} />}
      <p>{joined(finding.examination, finding.accession, finding.by.replace(/@(hl7|token)$/, ''), t('directRaisedAt', { time: formatTime(finding.raised) }))}</p>
      {(!finding.study_uid || finding.identity_in_doubt) && <strong>{t(finding.study_uid ? 'directInDoubt' : 'directNoStudy')}</strong>}
      <DoctorState doctor={doctor} />
      {finding.events.filter(event => !isRetraction(event)).map((event, at) => <p key={at} className="written">{eventOf(event)}</p>)}
      {!hasEvent(finding, 'agreed', 'disagreed', 'withdrawn') && <p>{t('directUnchecked')}</p>}
      {finding.open && <p>{t('findingUnanswered')} <Countdown until={finding.due} /> {finding.phone && `${t('criticalPhone')} ${finding.phone}`}</p>}
      <div className="row">
        {Object.entries(ACTIONS).filter(([action]) => finding.actions.includes(action)).map(([action, label]) => (
          <Button key={action} type={action === 'acknowledge' ? 'primary' : undefined} onClick={() => onStart({ finding, action })}>{t(label)}</Button>
        ))}
      </div>
    </div>
  );
  return <Alert type={finding.open ? 'error' : 'info'} title={joined(patientIn(finding), nameOf(finding))} description={description} />;
}

/** When and where the patient was examined, and the way to the study's report. */
function FindingStudy({ finding }: { finding: Finding }) {
  const { t } = useText();
  const { may } = useAbilities();
  const hospital = useSession().site_name;
  const label = useStudyLabels([finding.study_uid])[0]?.data;
  const [isOpen, setOpen] = useState(false);
  if (!label) return null;
  const examination = { date: label.study_date, hospital };
  const hasReport = may('images') && label.modalities.some(modality => modality === 'SR' || modality === 'DOC');
  return (
    <div className="row">
      <ExaminationLine of={examination} />
      {hasReport && <Button size="small" onClick={() => setOpen(true)}>{t('readReport')}</Button>}
      {isOpen && (
        <ReportsDialog title={joined(patientIn(finding), finding.examination)} examination={examination} query={{ study: finding.study_uid }} onClose={() => setOpen(false)} />
      )}
    </div>
  );
}

/** The dialog outlasts the finding's card, and answers only the revision that the user has read. */
export function useSteps(onAnswered?: (finding: Finding) => void) {
  const [started, start] = useState<Started>();
  return { start, dialog: started && <StepDialog {...started} onAnswered={onAnswered} onClose={() => start(undefined)} /> };
}

function StepDialog({ finding, action, onAnswered, onClose }: Started & { onAnswered?: (finding: Finding) => void; onClose: () => void }) {
  const [{ t }, reload, { id, revision }] = [useText(), useReload(), finding];
  const send = (values: Schema['DirectFindingAction']) =>
    call(api.POST('/critical-findings/{id}/actions', { params: { path: { id } }, body: { ...values, action, revision } })).then(onAnswered).then(onClose).finally(reload);
  if (action === 'phoned') return <DialogPatient value={patientIn(finding)}><CallForm record={send} onClose={onClose} /></DialogPatient>;
  const corrects = action === 'disagree' || action === 'withdraw';
  const acknowledgesRetraction = action === 'acknowledge' && !!retractionOf(finding);
  const label = corrects ? 'reason' : action === 'acknowledge' && !acknowledgesRetraction ? 'measuresTaken' : 'note';
  const help = corrects ? t('directRingsAgain') : acknowledgesRetraction && t('retractionReview');
  return (
    <FormDialog title={patientIn(finding)} submit={ACTIONS[action] ?? 'save'} action={send} onCancel={onClose}>
      <Statement finding={finding} className="quoted form-note" />
      <TextField name="note" label={label} extra={help} required={corrects} charsMax={2000} />
    </FormDialog>
  );
}
