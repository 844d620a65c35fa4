// The steps that change a case's course: accepting, declining, material, cancelling and reopening.
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query';
import { Alert, Button } from 'antd';
import { type ReactNode, useState } from 'react';
import { api, call } from '../../api/client';
import { type Case, caseKey, useStep } from '../../api/consultation';
import { Failure } from '../../components/feedback';
import { Field, FormDialog, TextField } from '../../components/form';
import { useText } from '../../i18n';
import { Appraisals } from './appraisals';
import { AttachmentPicker, type Picked, uploadsOf } from './attachments';
import { RaiseDialog } from './critical';
import { ConfirmPatient } from './identity';
import { PriorsField } from './request';

const STEPS = ['critical', 'request-material', 'decline', 'supplement', 'reopen', 'cancel'] as const;

type Step = (typeof STEPS)[number];

const isAskedForMaterial = (of: Case) => of.outgoing && of.summary.alerts.includes('material');

/** What the expert is waiting for. */
export function MaterialWanted({ of }: { of: Case }) {
  const { term } = useText();
  const request = of.timeline.filter(event => event.kind === 'material-requested').at(-1);
  if (!request || !isAskedForMaterial(of)) return null;
  return <Alert type="info" showIcon title={term('caseAlert', 'material')} description={<p className="written">{request.text}</p>} />;
}

export function Steps({ of, offers }: { of: Case; offers?: ReactNode }) {
  const { t, term } = useText();
  const take = useStep(of.summary.id);
  const accept = useMutation({ mutationFn: () => take({ action: 'accept' }) });
  const [step, setStep] = useState<Step>();
  const close = () => setStep(undefined);
  const mayAccept = of.actions.includes('accept');
  return (
    <>
      <div className="row">
        {mayAccept && (
          <Button type="primary" loading={accept.isPending} onClick={() => accept.mutate()}>
            {t(of.summary.own?.state === 'offered' ? 'acceptCase' : 'resumeReading')}
          </Button>
        )}
        <ConfirmPatient of={of} />
        {offers}
        {STEPS.filter(it => of.actions.includes(it)).map(it => (
          <Button key={it} type={it === 'supplement' && isAskedForMaterial(of) ? 'primary' : 'default'} onClick={() => setStep(it)}>{term('caseStep', it)}</Button>
        ))}
        <Appraisals of={of} />
      </div>
      <Failure error={accept.error} />
      {step === 'critical' ? <RaiseDialog of={of} onClose={close} />
        : step === 'supplement' ? <MaterialDialog of={of} onClose={close} />
        : step && <ReasonDialog of={of} action={step} onClose={close} />}
    </>
  );
}

function ReasonDialog({ of, action, onClose }: { of: Case; action: Exclude<Step, 'critical' | 'supplement'>; onClose: () => void }) {
  const { term } = useText();
  const take = useStep(of.summary.id);
  const send = ({ text }: { text: string }) => take(action === 'request-material' ? { action, text } : { action, reason: text }).then(onClose);
  return (
    <FormDialog title={term('caseStep', action)} submit="confirm" danger={action === 'cancel'} action={send} onCancel={onClose}>
      <TextField name="text" label={action === 'request-material' ? 'materialNeeded' : 'reason'} extra={term('caseStepHelp', action)} charsMax={2000} required />
    </FormDialog>
  );
}

function MaterialDialog({ of, onClose }: { of: Case; onClose: () => void }) {
  const { t, term } = useText();
  const client = useQueryClient();
  const { id, patient_id: patient } = of.summary;
  // A lookup is audited and counted, so it waits until it is wanted.
  const history = useQuery({ queryKey: ['case-history', id], queryFn: () => call(api.POST('/patients/history', { body: { patient } })), enabled: false });
  const known = new Set(of.studies.filter(it => !it.withdrawn).map(it => it.study_uid));
  // Several issuers may use the same patient ID.
  const studies = history.data?.studies.some(it => known.has(it.study_uid)) ? history.data.studies : [];

  async function send({ attachments, ...values }: { text?: string; priors?: string[]; attachments?: Picked[] }) {
    const body = { ...values, case: id, attachments: uploadsOf(attachments) };
    client.setQueryData(caseKey(id), await call(api.POST('/consultations/material', { body })));
    onClose();
  }

  return (
    <FormDialog title={term('caseStep', 'supplement')} width={640} submit="send" action={send} onCancel={onClose}>
      <TextField name="text" label="furtherInformation" charsMax={4000} />
      {history.data ? <PriorsField studies={studies.filter(it => !known.has(it.study_uid))} /> : (
        <div className="stack tight form-note">
          <div><Button loading={history.isFetching} onClick={() => history.refetch()}>{t('findPriors')}</Button></div>
          <Failure error={history.error} />
        </div>
      )}
      <Field name="attachments" label="attachments"><AttachmentPicker known={of.attachments} /></Field>
    </FormDialog>
  );
}
