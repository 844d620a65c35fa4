// Studies whose patient is in doubt: the warning in a case, those held back from hosting, and a clinician's confirmation.
import { Button, Card, Checkbox } from 'antd';
import { type ReactNode, useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, type Schema } from '../../api/client';
import { type Case, useStep } from '../../api/consultation';
import { Notice } from '../../components/feedback';
import { Field, FormDialog } from '../../components/form';
import { formatDate, formatMinute, formatName } from '../../format';
import { useText } from '../../i18n';
import { studyOf, useMove } from './summary';

type Held = Schema['HeldReading'];

function useDescription() {
  const { term } = useText();
  return (it: Held | Case['summary']) =>
    [formatName(it.patient_name), term('sex', it.sex), formatDate(it.birth_date), it.patient_id, studyOf(it)].filter(Boolean).join(' · ');
}

interface ConfirmationProps {
  subject: string;
  send: () => Promise<unknown>;
}

const sendHeld = (it: Held) => call(api.POST('/consultations', { body: { study: it.study_uid, service: 'hosted', confirms_patient: true } }));

function ConfirmationDialog({ subject, send, onClose, children }: ConfirmationProps & { onClose: () => void; children?: ReactNode }) {
  const { t } = useText();
  return (
    <FormDialog title={t('confirmAndSend')} submit="send" action={() => send().then(onClose)} onCancel={onClose}>
      {children}
      <p className="statement form-note messages">{subject}</p>
      <Field name="checked" valuePropName="checked" extra={t('confirmAndSendHelp')} rules={[{ required: true, type: 'enum', enum: [true], message: t('checkPatientFirst') }]}>
        <Checkbox>{t('patientChecked')}</Checkbox>
      </Field>
    </FormDialog>
  );
}

function Confirmation(props: ConfirmationProps) {
  const { t } = useText();
  const [isOpen, setOpen] = useState(false);
  return (
    <div>
      <Button onClick={() => setOpen(true)}>{t('confirmAndSend')}</Button>
      {isOpen && <ConfirmationDialog {...props} onClose={() => setOpen(false)} />}
    </div>
  );
}

export function HeldDialog({ study, onClose }: { study: Held; onClose: () => void }) {
  const [{ t }, describe] = [useText(), useDescription()];
  return (
    <ConfirmationDialog subject={describe(study)} send={() => sendHeld(study)} onClose={onClose}>
      <div className="form-note"><Notice type="warning" title={t('heldReadings')} lines={[t('heldReadingsHelp')]} /></div>
    </ConfirmationDialog>
  );
}

export function Doubt({ of }: { of: Case }) {
  const { t } = useText();
  const move = useMove()(of.summary);
  if (move) return <Notice type="error" title={move} />;
  if (of.identity === 'undoubted') {
    const isWithdrawn = of.outgoing && of.studies[0]?.withdrawn;
    return isWithdrawn ? <Notice type="info" title={t('caseStudyLeft')} lines={[t('caseStudyLeftHelp')]} /> : null;
  }
  const isWaiting = of.outgoing && of.summary.state === 'unassigned';
  const more = of.identity === 'confirmed' ? [t('caseConfirmed')] : isWaiting ? [t('heldReadingsHelp')] : [];
  return <Notice type="warning" title={t('caseInDoubt')} lines={more} />;
}

export function ConfirmPatient({ of }: { of: Case }) {
  const [take, describe] = [useStep(of.summary.id), useDescription()];
  return of.actions.includes('confirm-patient') && <Confirmation subject={describe(of.summary)} send={() => take({ action: 'confirm-patient' })} />;
}

export function UnsentReadings({ studies }: { studies: Held[] }) {
  const [{ t }, describe] = [useText(), useDescription()];
  const lines = studies.map(it => `${describe(it)} ${formatMinute(it.received)}`);
  return !!studies.length && <Notice type="warning" title={t('unsentReadings')} lines={[t('unsentReadingsHelp'), ...new Set(lines)]} />;
}

export function HeldReadings({ studies }: { studies: Held[] }) {
  const { t } = useText();
  const [describe, mayConfirm] = [useDescription(), useAbilities().may('readings')];
  return !!studies.length && (
    <Card size="small" role="region" aria-label={t('heldReadings')}>
      <div className="stack">
        <Notice type="warning" title={t('heldReadings')} lines={[t('heldReadingsHelp')]} />
        <ol className="entries">
          {studies.map(it => (
            <li key={it.study_uid} className="row spread">
              <p className="grow">{describe(it)} <span className="muted">{formatMinute(it.received)}</span></p>
              {mayConfirm && <Confirmation subject={describe(it)} send={() => sendHeld(it)} />}
            </li>
          ))}
        </ol>
      </div>
    </Card>
  );
}
