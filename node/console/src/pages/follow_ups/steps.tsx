// What became of a follow-up, and what a doctor can do with it.
import { useMutation, useQueryClient } from '@tanstack/react-query';
import { Button, Input, Select } from 'antd';
import { useState } from 'react';
import { useCatalogue, useNames } from '../../api/catalogue';
import { api, call, type Schema } from '../../api/client';
import { Failure } from '../../components/feedback';
import { Field, FormDialog, TextField } from '../../components/form';
import { formatName } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { useSession } from '../../session/state';
import { useOpenPatient } from '../patients/current';
import { ReferFromFollowUp } from './referral';

export type FollowUp = Schema['Page_FollowUp']['items'][number];
export type List = Schema['FollowUpList'];
type Values = Pick<Schema['FollowUpStep'], 'due' | 'item' | 'phone' | 'reason'>;

const REASON_CHARS_MAX = 200;
const NOTES: Record<string, TextKey> = {
  'unchecked': 'followUnchecked', 'no-item': 'followNoItem', 'unlinked': 'followUnlinked', 'in-doubt': 'followInDoubt', 'incomplete': 'followIncomplete',
  'other-item': 'followOtherItem', 'sent': 'followSent', 'failed': 'followFailed', 'missed': 'followMissed',
};

export function Progress({ of, list }: { of: FollowUp; list: List }) {
  const { t } = useText();
  if (of.ended != null) return <p>{t('followEnded', { reason: of.ended || '—' })}</p>;
  const notes = [...of.missing, ...(list === 'open' ? [of.reminder] : [])].flatMap(it => NOTES[it] ?? []);
  return (
    <>
      {of.performed?.is_late && <p>{t('followLate')}</p>}
      {notes.map(it => <p key={it} className="muted">{t(it)}</p>)}
    </>
  );
}

interface StepsProps {
  of: FollowUp;
  list: List;
  onDone?: () => void;
  /** A row has this in place of the acknowledgement, which follows the reading. */
  onRead?: () => void;
}

export function Steps({ of, list, onDone, onRead }: StepsProps) {
  const [{ t }, { nameOf }, client, openPatient] = [useText(), useNames(), useQueryClient(), useOpenPatient()];
  const [items, { user }] = [useCatalogue().data?.items ?? [], useSession().session];
  const [dialog, setDialog] = useState<'plan' | 'end'>();
  const close = () => setDialog(undefined);
  async function take(action: Schema['FollowUpAction'], values?: Values) {
    await call(api.POST('/follow-ups/steps', { body: { study_uid: of.study_uid, id: of.id, action, ...values } }));
    close();
    onDone?.();
    await client.invalidateQueries({ predicate: ({ queryKey }) => queryKey.includes('follow-ups') });
  }
  const step = useMutation({ mutationFn: (action: Schema['FollowUpAction']) => take(action) });
  const isOpen = list === 'open' || list === 'undated';
  const size = onRead && 'small';
  const title = (key: TextKey) => `${t(key)} · ${formatName(of.patient_name)}`;
  return (
    <>
      <div className="row follow-up-actions">
        {onRead && <Button size={size} type={list === 'done' ? 'primary' : 'default'} onClick={onRead}>{t(of.performed?.has_report ? 'followReadResult' : 'readReport')}</Button>}
        {!onRead && list === 'done' && <Button size={size} type="primary" onClick={() => step.mutate('acknowledge')}>{t('acknowledge')}</Button>}
        <Button size={size} onClick={() => openPatient(of.patient)}>{t('examsOpenPatient')}</Button>
        {!onRead && <ReferFromFollowUp of={of} />}
        {isOpen && <Button size={size} onClick={() => setDialog('plan')}>{t('followPlan')}</Button>}
        {isOpen && of.doctor !== user.name.toLowerCase() && <Button size={size} onClick={() => step.mutate('take-over')}>{t('followTake')}</Button>}
        {isOpen && <Button size={size} onClick={() => setDialog('end')}>{t('followEnd')}</Button>}
        {of.ended != null && <Button size={size} onClick={() => step.mutate('resume')}>{t('followResume')}</Button>}
      </div>
      <Failure error={step.error} />
      {dialog === 'plan' && (
        <FormDialog<Values> title={title('followPlan')} submit="save" initial={{ due: of.due, phone: of.phone }} action={values => take('plan', values)} onCancel={close}>
          <Field name="due" label="followDue" required><Input type="date" /></Field>
          <Field name="item" label="followItem">
            <Select allowClear placeholder={t('followItemKept')} showSearch={{ optionFilterProp: 'label' }} options={items.map(it => ({ value: it.code, label: nameOf(it) }))} />
          </Field>
          <Field name="phone" label="followPhone"><Input type="tel" /></Field>
        </FormDialog>
      )}
      {dialog === 'end' && (
        <FormDialog<Values> title={title('followEnd')} submit="confirm" action={values => take('end', values)} onCancel={close}>
          <TextField name="reason" label="reason" charsMax={REASON_CHARS_MAX} required />
        </FormDialog>
      )}
    </>
  );
}
