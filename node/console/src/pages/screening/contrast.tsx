// A patient's contrast records, and the forms that make and withdraw one.
import { useQueryClient } from '@tanstack/react-query';
import { Alert, Button, Input, Radio } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, type Schema } from '../../api/client';
import { Field, FormDialog, TextField } from '../../components/form';
import { NumberInput } from '../../components/number_input';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { PatientLabel } from '../patients/person';

export type Sheet = Schema['ScreeningSheetView'];
type Given = Schema['ContrastRecord'];
type Dose = Schema['ContrastDose'];

export const SCREENING = 'screening';
export const POLL_MS = 15_000;
export const NOTE_CHARS_MAX = 500;

export function useRefresh() {
  const client = useQueryClient();
  return () => client.invalidateQueries({ queryKey: [SCREENING] });
}

/** With a patient, this site's record can be confirmed or withdrawn. */
export function ContrastLine({ of, patient }: { of: Given; patient?: string }) {
  const [{ t, term }, { may }, { site }, refresh] = [useText(), useAbilities(), useSession().session.user, useRefresh()];
  const [step, setStep] = useState<'contrastConfirm' | 'contrastWithdraw'>();
  const { agent = '', millilitres = 0, reaction, note } = of.dose;
  const parts = [formatMinute(of.time), t('contrastDose', { agent, millilitres }), term('contrastReaction', reaction ?? 'none'), note, of.site_name, of.by];
  const [text, mayReview] = [parts.filter(Boolean).join(' · '), !!patient && of.site === site && may('consultations')];

  async function review() {
    const body = { patient: patient ?? '', confirmed: step === 'contrastConfirm' };
    await call(api.POST('/screenings/{id}/review', { params: { path: { id: of.id } }, body })).finally(refresh);
    setStep(undefined);
  }

  return (
    <div className="row">
      <span className="written">{text}</span>
      {of.uncertain && <span className="tag caution">{t('contrastUncertain')}</span>}
      {mayReview && of.uncertain && <Button size="small" onClick={() => setStep('contrastConfirm')}>{t('contrastConfirm')}</Button>}
      {mayReview && <Button size="small" onClick={() => setStep('contrastWithdraw')}>{t('contrastWithdraw')}</Button>}
      {step && (
        <FormDialog danger={step === 'contrastWithdraw'} title={t(step)} submit="confirm" action={review} onCancel={() => setStep(undefined)}>
          <p className="written">{text}</p>
          <p className="form-note">{t(`${step}Ask`)}</p>
        </FormDialog>
      )}
    </div>
  );
}

export function ContrastHistory({ of, patient }: { of: Given[]; patient?: string }) {
  const { t } = useText();
  const lines = (hasReaction: boolean) => of.filter(it => !!it.dose.reaction === hasReaction).map(it => <ContrastLine key={it.site + it.id} of={it} patient={patient} />);
  const [reactions, others] = [lines(true), lines(false)];
  return (
    <>
      {!!reactions.length && <Alert type="error" showIcon title={t('contrastWarning')} description={reactions} />}
      {!!others.length && <details><summary>{t('contrastHistory')}</summary>{others}</details>}
    </>
  );
}

export function ContrastForm({ of, onClose }: { of: Sheet; onClose: () => void }) {
  const [{ t, options }, refresh] = [useText(), useRefresh()];
  // The version that the form shows, whatever is read later.
  const [before] = useState(of.given?.dose);

  async function save(values: Dose) {
    const body = { ...values, reaction: values.reaction === 'none' ? null : values.reaction, version: before?.version };
    await call(api.PUT('/screenings/{id}/contrast', { params: { path: { id: of.id } }, body })).finally(refresh);
    onClose();
  }

  return (
    <FormDialog<Dose> title={t('contrastRecord')} submit="save" action={save} initial={before && { ...before, reaction: before.reaction ?? 'none' }} onCancel={onClose}>
      <div className="form-note"><PatientLabel of={of} /></div>
      <Field name="agent" label="contrastAgent" required><Input /></Field>
      <Field name="millilitres" label="contrastVolume" required><NumberInput min={0.1} max={2000} precision={1} /></Field>
      <Field name="reaction" label="contrastReaction" required><Radio.Group options={options('contrastReaction')} /></Field>
      <TextField name="note" label="contrastNote" charsMax={NOTE_CHARS_MAX} />
    </FormDialog>
  );
}
