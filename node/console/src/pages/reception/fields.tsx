// The fields of a registration, for making it and for correcting it.
import { Form, Input, Radio, Select } from 'antd';
import { matchesItem, useCatalogue, useNames } from '../../api/catalogue';
import type { Schema } from '../../api/client';
import { Failure } from '../../components/feedback';
import { Field, TextField } from '../../components/form';
import { DOCTORS, PeoplePicker } from '../../components/people';
import { halfWidth } from '../../format';
import { useText } from '../../i18n';
import { PhoneField } from './phone';

export type Values = Schema['NewBooking'];

const NUMBERS = ['resident_id', 'birth_date', 'patient_phone', 'phone'] as const;

export const bodyOf = (values: Values): Values => ({ ...values, ...Object.fromEntries(NUMBERS.map(name => [name, halfWidth(values[name] ?? '')])) });

/** A registrar who corrects a registration has only the desk's part of its history. */
export function BookingFields({ isDeskCorrection }: { isDeskCorrection?: boolean }) {
  const { t, options } = useText();
  const { nameOf } = useNames();
  const form = Form.useFormInstance<Values>();
  const catalogue = useCatalogue();
  const items = catalogue.data?.items.map(item => ({ value: item.code, label: nameOf(item), item }));

  function readNumber(text: string) {
    const [, born, serial] = /^\d{6}(\d{8})(\d{3})[\dX]$/i.exec(halfWidth(text)) ?? [];
    if (born) form.setFieldsValue({ birth_date: born, sex: Number(serial) % 2 ? 'M' : 'F' });
  }

  return (
    <>
      <Failure error={catalogue.error} retry={catalogue.refetch} />
      <div className="pair">
        <Field name="resident_id" label="bookingResidentId" extra={t('bookingResidentHelp')}>
          <Input autoFocus onChange={event => readNumber(event.target.value)} />
        </Field>
        <Field name="name" label="patientName" required><Input /></Field>
        <Field name="sex" label="sex" required><Radio.Group options={options('sex', ['M', 'F', 'O'])} /></Field>
        <Field name="birth_date" label="birthDate" extra={t('bookingBirthHelp')}><Input placeholder="19800131" /></Field>
        <Field name="patient_phone" label="bookingPatientPhone"><Input type="tel" /></Field>
        <Field name="item" label="bookingItem" required>
          <Select options={items} popupMatchSelectWidth={340} showSearch={{ filterOption: (typed, it) => !!it && matchesItem(it.item, typed) }} />
        </Field>
        <Field name="urgency" label="urgency"><Select options={options('urgency')} /></Field>
        <Field name="clinician" label="bookingClinician" required><PeoplePicker roles={DOCTORS} /></Field>
        <Field name="date" label="studyDate" extra={t('bookingToday')}><Input type="date" /></Field>
        <PhoneField />
      </div>
      <TextField name="history" label="bookingHistory" charsMax={2000} required={!isDeskCorrection} extra={isDeskCorrection ? t('bookingHistoryHidden') : undefined} />
    </>
  );
}
