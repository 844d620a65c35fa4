// Writes, audits or corrects a report, or gives a panel member's opinion.
import { useMutation, useQueryClient } from '@tanstack/react-query';
import { Alert, Button, Card, Form, Input } from 'antd';
import { useEffect, useId, useLayoutEffect, useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { type Case, caseKey, isOpenAssignment, useStep } from '../../api/consultation';
import { Failure } from '../../components/feedback';
import { FormDialog, TextField } from '../../components/form';
import { ReportText } from '../../components/report_text';
import { announceAdvice } from '../../components/signed_advice';
import { type TextKey, useText } from '../../i18n';
import { DisplayWarning } from '../displays/check';
import { workstationOf } from '../displays/workstation';
import { AdviceList, isAboutAdvice, reviewAdvice } from './advice';
import { useChecks } from './checks';
import { type Draft, isConflict, storedDraft, useDraft, useHasUnsavedDraft } from './draft';
import { CorrectWithImages } from './images';
import { FromMeeting } from './meeting/report';
import { ReportSections, SECTIONS } from './reports';
import { useReview } from './review';
import { Conflict, ReturnComment, Revisions } from './revisions';
import { useShortcut } from './shortcuts';
import { useImageWindow } from './stage';
import { patientOf } from './summary';
import { CHARS_MAX, Templates } from './templates';
import { type Side, sideOf, Warnings } from './warnings';

type Task = 'preliminary' | 'final' | 'audit' | 'opinion' | 'correction' | 'late';

const ROWS = { findings: 6, impression: 2, advice: 1, reason: 1 };
const SIGNING: Task[] = ['final', 'audit', 'correction'];
const SUBMIT: Record<Task, TextKey> = {
  preliminary: 'submitForAudit', final: 'signReport', audit: 'signReport', opinion: 'sendOpinion', correction: 'signCorrection', late: 'send',
};

function taskOf({ actions, summary: { own } }: Case): Task | undefined {
  if (actions.includes('correct')) return 'correction';
  if (!actions.includes('report')) return undefined;
  if (!isOpenAssignment(own)) return 'late';
  return own.duty === 'advise' ? 'opinion' : own.duty === 'audit' ? 'audit' : own.signs ? 'final' : 'preliminary';
}

interface Props {
  of: Case;
  /** Opens the next case. */
  onSigned?: () => void;
}

/** Once open, the editor stays until its author is done, even if the case is taken away meanwhile. */
export function Writing({ of, onSigned }: Props) {
  const { term } = useText();
  const task = taskOf(of);
  const hasUnsavedDraft = useHasUnsavedDraft(of.summary.id);
  const [isOpen, setOpen] = useState(hasUnsavedDraft);
  // The assignment whose editor was closed. The case on the page lags behind a submission, and must not open it again.
  const [finished, setFinished] = useState<number>();
  const isExpected = !!task && task !== 'correction' && (task !== 'late' || !!of.draft) && finished !== of.summary.own?.number;
  if (isExpected && !isOpen) setOpen(true);

  function close() {
    setFinished(of.summary.own?.number);
    setOpen(false);
  }

  if (isOpen) return <Editor of={of} task={task} onClose={close} onSigned={onSigned} />;
  const mayOpen = task === 'correction' || (task === 'late' && finished !== of.summary.own?.number);
  return mayOpen && <div className="row"><Button onClick={() => setOpen(true)}>{term('writingTask', task)}</Button><CorrectWithImages of={of} /></div>;
}

function Editor({ of, task, onClose, onSigned }: Props & { task?: Task; onClose: () => void }) {
  const { t, term } = useText();
  const { id } = of.summary;
  const { draft, text, revision, error, setAside } = useDraft(id, storedDraft(of), !!task);
  const [reason, setReason] = useState('');
  const [isChecked, setChecked] = useState(false);
  const [isFilling, setFilling] = useState(false);
  const [warnings, setWarnings] = useState<Schema['ReportWarning'][]>();
  const [hasNewWarnings, setHasNewWarnings] = useState(false);
  const [clickedSide, setClickedSide] = useState<Side>();
  const submit = useSubmission(id, draft, (found, areNew = false, side) => {
    setWarnings(found);
    setHasNewWarnings(areNew);
    setClickedSide(side);
  }, onClose);
  // A correction needs its reason typed.
  const review = useReview(of.summary, draft, !!task && task !== 'correction');
  const values = { advice: '', ...text, reason };
  const required = { findings: task !== 'opinion', impression: true, advice: false, reason: task === 'correction' };
  const isMissing = (name: keyof typeof required) => required[name] && !values[name].trim();
  const send = (confirmed: boolean, next?: () => void, side?: Side) =>
    submit.mutate({ body: { text, reason: required.reason ? reason : '', confirmed }, seen: confirmed ? warnings : undefined, next, side });
  const field = (name: keyof typeof required, label: TextKey, onChange: (value: string) => void) => (
    <Section key={name} {...{ label, onChange }} value={values[name]} charsMax={CHARS_MAX[name]} rows={ROWS[name]}
      required={required[name]} isMissing={isChecked && isMissing(name)} readOnly={!task || submit.isPending} />
  );
  const hasNothingToKeep = !task && !revision && !draft.isUnsaved && !draft.insertPending;
  useEffect(() => {
    if (hasNothingToKeep) onClose();
  }, [hasNothingToKeep]);

  function check(next?: () => void, side?: Side) {
    if (review.isAwaited) return review.focus();
    setChecked(true);
    if (!(['findings', 'impression', 'reason'] as const).some(isMissing)) send(false, next, side);
  }

  function discard() {
    draft.abandon();
    onClose();
  }

  const status = !task ? '' : draft.isUnsaved ? t(error ? 'draftUnsaved' : 'draftSaving') : revision ? t('draftSaved') : '';
  const isAssigned = !!task && task !== 'correction' && task !== 'late';
  const hasNext = isAssigned && !!onSigned;
  const hasConflict = !!task && !!error && isConflict(error);
  const view = useImageWindow();
  const advice = task && SIGNING.includes(task) && <AdviceList id={id} draft={draft} text={text} disabled={submit.isPending} />;
  useShortcut('Ctrl+F9', task && !isFilling && !hasConflict && !submit.isPending ? () => check(hasNext ? onSigned : undefined) : undefined);
  const title = <span title={task && term('writingHelp', task)}>{patientOf(of.summary)} · {task ? term('writingTask', task) : t('reportEditor')}</span>;
  return (
    <Card size="small" className="editor-card" role="region" aria-label={t('reportEditor')} title={title} extra={<span role="status" className="muted">{status}</span>}>
      <div className="editor">
        {!task && <Alert type="warning" showIcon title={t('writingEnded')} />}
        {isAssigned ? <><ReturnComment of={of} draft={draft} disabled={submit.isPending} /><Revisions of={of} isOpen={false} /></> : task && <p className="muted small">{term('writingHelp', task)}</p>}
        {hasConflict && <Conflict id={id} draft={draft} text={text} />}
        {task && <div inert={submit.isPending}><Templates study={of.summary} draft={draft} onFilling={setFilling} /></div>}
        {task && of.has_meeting && <div inert={submit.isPending}><FromMeeting of={of} draft={draft} /></div>}
        {!(task && isFilling) && (
          <Form layout="vertical" component={false}>
            {SECTIONS.map(([name, label]) => field(name, label, value => draft.edit({ [name]: value })))}
            {required.reason && field('reason', 'correctionReason', setReason)}
            {setAside && <details><summary>{t('textSetAside')}</summary><ReportSections text={setAside} /></details>}
            {task && !hasConflict && <Failure error={error} />}
            {!warnings && !!submit.error && !isConflict(submit.error) && <Failure error={submit.error} />}
            <div className="editor-actions" hidden={hasConflict}>
              {!warnings && !hasConflict && advice}
              {task && SIGNING.includes(task) && <DisplayWarning id={id} view={view} />}
              {review.box}
              <div className="row">
                {hasNext && (
                  <Button type="primary" disabled={submit.isPending || review.isAwaited} onClick={click => check(onSigned, sideOf(click))}>
                    {t(of.summary.own?.signs ? 'signAndNext' : 'submitAndNext')}
                  </Button>
                )}
                {task && (
                  <Button type={hasNext ? 'default' : 'primary'} disabled={review.isAwaited} loading={submit.isPending} onClick={click => check(undefined, sideOf(click))}>
                    {t(SUBMIT[task])}
                  </Button>
                )}
                {of.actions.includes('return') && <Return id={id} draft={draft} onReturned={discard} />}
                {(task === 'correction' || !task) && <Button onClick={task ? onClose : discard}>{t('closeEditor')}</Button>}
              </div>
            </div>
          </Form>
        )}
      </div>
      {warnings && (
        <Warnings of={of} text={text} warnings={warnings} advice={advice} areNew={hasNewWarnings} clickedSide={clickedSide} error={submit.error} isPending={submit.isPending}
          onConfirm={side => send(true, submit.variables?.next, side)} onBack={() => setWarnings(undefined)} />
      )}
    </Card>
  );
}

function Return({ id, draft, onReturned }: { id: string; draft: Draft; onReturned: () => void }) {
  const { t } = useText();
  const take = useStep(id);
  const [isOpen, setOpen] = useState(false);

  async function send({ comment }: { comment: string }) {
    await draft.flush();
    if (draft.state.error) throw draft.state.error;
    await take({ action: 'return', comment });
    onReturned();
  }

  return (
    <>
      <Button onClick={() => setOpen(true)}>{t('returnReport')}</Button>
      {isOpen && (
        <FormDialog title={t('returnReport')} submit="confirm" action={send} onCancel={() => setOpen(false)}>
          <TextField name="comment" label="returnComment" extra={t('returnHelp')} charsMax={CHARS_MAX.reason} required />
        </FormDialog>
      )}
    </>
  );
}

interface Submission {
  body: Schema['ReportSubmission'];
  /** The warnings that the user confirms. */
  seen?: Schema['ReportWarning'][];
  next?: () => void;
  /** Where the user has clicked. */
  side?: Side;
}

function useSubmission(id: string, draft: Draft, onWarnings: (warnings?: Schema['ReportWarning'][], areNew?: boolean, side?: Side) => void, onSubmitted: () => void) {
  const [client, check, view] = [useQueryClient(), useChecks(id), useImageWindow()];
  return useMutation({
    async mutationFn({ body, seen, next, side }: Submission) {
      // A save that arrived after the report would begin the draft of a correction.
      await draft.flush();
      const { items: advice } = await reviewAdvice(id, body.text);
      // Advice with a date, or that is not tracked, costs no click.
      const asksForDate = !body.confirmed && advice.some(({ fate }) => fate === 'undated');
      const found = await check({ ...body, confirmed: body.confirmed || asksForDate });
      if (asksForDate) return onWarnings(found, false, side);
      // A confirmation covers only the warnings that were on the screen.
      if (found.some(it => !seen?.some(({ message }) => message === it.message))) return onWarnings(found, !!seen, side);
      const params = { path: { id }, query: { revision: draft.state.revision } };
      const outcome = await call(api.POST('/consultations/{id}/submissions', { params, body: { report: body, workstation: workstationOf(view) } }));
      if (!outcome.submitted) return onWarnings(outcome.warnings.filter(warning => !isAboutAdvice(warning)), false, side);
      announceAdvice(advice);
      draft.abandon();
      onSubmitted();
      client.setQueryData<Case>(caseKey(id), old => old && { ...old, draft: null });
      next?.();
      await client.invalidateQueries({ queryKey: caseKey(id) });
    },
    onError(error) {
      if (!isConflict(error)) return;
      onWarnings(undefined);
      draft.refuse(error);
    },
  });
}

interface SectionProps {
  label: TextKey;
  value: string;
  rows: number;
  charsMax: number;
  required: boolean;
  isMissing: boolean;
  readOnly: boolean;
  onChange: (value: string) => void;
}

function Section({ label, value, rows, charsMax, required, isMissing, readOnly, onChange }: SectionProps) {
  const { t } = useText();
  const id = useId();
  // The short sections grow, so that no line is signed unseen. The content security policy blocks the library's `autoSize`.
  useLayoutEffect(() => {
    const area = document.getElementById(id);
    if (!area?.clientHeight || rows >= ROWS.findings) return;
    area.style.height = '';
    area.style.height = `${area.scrollHeight + area.offsetHeight - area.clientHeight}px`;
  }, [value]);
  const help = isMissing ? t('required') : [...value.trim()].length > charsMax ? t('textTooLong', { max: charsMax }) : undefined;
  return (
    <Form.Item label={t(label)} htmlFor={id} required={required} validateStatus={help && 'error'} help={help}>
      <Input.TextArea id={id} rows={rows} value={value} readOnly={readOnly} autoComplete="off" onChange={event => onChange(event.target.value)}
        className={/\S(\t| {2}|\u3000)/.test(value) ? 'fixed-pitch' : undefined} />
      <ReportText text={value} onlyTables />
    </Form.Item>
  );
}
