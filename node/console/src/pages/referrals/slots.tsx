// The fields that choose one of another hospital's free slots.
import { useQuery } from '@tanstack/react-query';
import { Alert, Button, Form, Input, Select } from 'antd';
import { type ReactNode, useEffect } from 'react';
import { matchesItem, useCatalogue, useNames } from '../../api/catalogue';
import { api, call, type Schema } from '../../api/client';
import { isOnlyRemoteDoubt } from '../../components/doubts';
import { Failure, Notice } from '../../components/feedback';
import { Field, FormWarning } from '../../components/form';
import { useText } from '../../i18n';
import { promptRoute } from '../recognition/link';

export interface SlotValues {
  item?: string;
  date?: string;
  /** The device and the time, as JSON. */
  slot?: string;
  patient_phone?: string;
}

export function choiceOf({ item, date, slot, patient_phone }: SlotValues): Schema['SlotChoice'] {
  const [device, time] = JSON.parse(slot ?? '[]') as string[];
  return { item, date, device, time, patient_phone };
}

const useSlots = (body: Schema['SlotSearch'], enabled: boolean) =>
  useQuery({ queryKey: ['slots', body], queryFn: () => call(api.POST('/slots/search', { body })), enabled, gcTime: 0, retry: false });

/** The properties of a `Select` of these catalogue items, by default all. */
export function useItemChoices(codes?: string[]) {
  const { nameOf } = useNames();
  const items = useCatalogue().data?.items.filter(it => !codes || codes.includes(it.code)) ?? [];
  const options = items.map(item => ({ value: item.code, label: nameOf(item), item }));
  return { options, showSearch: { filterOption: (typed: string, it?: (typeof options)[number]) => !!it && matchesItem(it.item, typed) } };
}

export function ItemField({ to, required }: { to: string; required?: boolean }) {
  const { t } = useText();
  const { data, error, refetch } = useSlots({ to }, true);
  const choices = useItemChoices(data?.items ?? []);
  return (
    <>
      <FormWarning><Failure error={error} retry={refetch} /></FormWarning>
      {(required || !!data?.items.length) && (
        <Field name="item" label="slotItem" required={required} preserve={false} extra={!required && t('slotItemHelp')}>
          <Select allowClear={!required} {...choices} />
        </Field>
      )}
    </>
  );
}

/** Without an `item`, the form's is meant. */
export function SlotFields({ to, item: fixed }: { to: string; item?: string }) {
  const { t } = useText();
  const form = Form.useFormInstance<SlotValues>();
  const [chosen, date] = [Form.useWatch('item', form), Form.useWatch('date', form)];
  const item = fixed || chosen;
  const { data, error, refetch, isFetching } = useSlots({ to, item, date }, !!item && !!date);
  useEffect(() => form.setFieldValue('slot', undefined), [to, item, date]);
  const options = data?.devices
    .flatMap(it => it.times.map(time => ({ value: JSON.stringify([it.device, time]), label: `${time} · ${it.place} ${it.device}` })))
    .sort((one, other) => one.label.localeCompare(other.label));
  return (
    <>
      <Field name="date" label="slotDay" required><Input type="date" /></Field>
      <FormWarning><Failure error={error} retry={refetch} /></FormWarning>
      {data?.paused && <FormWarning><Notice type="warning" title={t('slotPaused')} /></FormWarning>}
      <Field name="slot" label="slotTime" required extra={!!date && options?.length === 0 && t('slotNone')}><Select loading={isFetching} options={options} /></Field>
      <Field name="patient_phone" label="slotPhone" extra={t('slotPhoneHelp')}><Input type="tel" /></Field>
    </>
  );
}

/** The decision opens in another tab, so that the letter stays. */
function Recognition(body: { patient: string; item: string }) {
  const { t } = useText();
  const { data, error } = useQuery({ queryKey: ['slot-check', body], queryFn: () => call(api.POST('/recognition/checks', { body })), gcTime: 0, refetchOnWindowFocus: 'always' });
  if (data?.prompt && !data.prompt.decision?.reason) {
    const decide = <Button type="link" size="small" target="_blank" href={`#/${promptRoute(data.prompt.id)}`}>{t('slotDecide')}</Button>;
    return <FormWarning><Alert type="warning" showIcon title={t('slotRecognisable')} action={decide} /></FormWarning>;
  }
  const isUnclear = !!error || (!!data && !data.prompt && data.state !== 'none' && !isOnlyRemoteDoubt(data.coded_missing));
  return isUnclear && <FormWarning><Notice type="warning" title={t('slotUnchecked')} /></FormWarning>;
}

/** A new letter's slot if the hospital has the examination on offer, or else `children`. */
export function LetterSlot({ patient, children }: { patient: string; children: ReactNode }) {
  const form = Form.useFormInstance<Schema['NewReferral'] & SlotValues>();
  const [kind, to, item] = [Form.useWatch('kind', form), Form.useWatch('to', form), Form.useWatch('item', form)];
  const site = kind === 'examination' ? to : undefined;
  return (
    <>
      {site && <ItemField key={site} to={site} />}
      {site && item && <><Recognition patient={patient} item={item} /><SlotFields to={site} item={item} /></>}
      {!(site && item) && children}
    </>
  );
}
