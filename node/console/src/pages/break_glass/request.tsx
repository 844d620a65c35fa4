// The form that records an emergency.
import { Form, Input, Radio } from 'antd';
import { api, call, type Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { ActionForm, Field } from '../../components/form';
import { COLLEAGUE_FIELDS, SecondPersonFields, secondPersonOf, type SecondPersonValues } from '../../components/second_person';
import { OtherSiteField } from '../../components/site_field';
import { halfWidth } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';

const REASON_CHARS = { min: 2, max: 500 };

export type Emergency = Partial<Pick<Schema['NewBreakGlass'], 'patient' | 'holder' | 'reason'>>;

interface Values extends Required<Emergency>, SecondPersonValues {
  method: 'code' | 'colleague';
  code?: string;
}

function confirmation(values: Values) {
  return values.method === 'code' ? { code: halfWidth(values.code ?? '') } : { second_person: secondPersonOf(values) };
}

const fieldOf = ({ code, field }: Schema['Problem']) => COLLEAGUE_FIELDS[code] ?? (field === 'to_site' ? 'holder' : field);

interface Props {
  initial: Emergency;
  onRecorded: (recorded: Schema['BreakGlassCase']) => void;
  onCancel: () => void;
}

export function BreakGlassRequest({ initial, onRecorded, onCancel }: Props) {
  const { t } = useText();
  const hasTotp = useSession().session.user.has_totp;
  async function record(values: Values) {
    const body = { patient: halfWidth(values.patient), holder: values.holder, reason: values.reason.trim(), ...confirmation(values) };
    onRecorded(await call(api.POST('/break-glass', { body })));
  }
  const length = { ...REASON_CHARS, transform: (text?: string) => text?.trim(), message: t('reasonLength', REASON_CHARS) };
  return (
    <ActionForm<Values>
      danger
      submit="recordEmergency"
      action={record}
      fieldOf={fieldOf}
      initial={{ ...initial, method: hasTotp ? 'code' : 'colleague' }}
      onCancel={onCancel}
    >
      <div className="form-note"><Notice type="warning" title={t('emergencyOnly')} lines={[t('emergencyRecorded')]} /></div>
      <div className="pair">
        <Field name="patient" label="patientId" required><Input autoFocus={!initial.patient} /></Field>
        <OtherSiteField name="holder" label="holder" required />
      </div>
      <Field name="reason" label="emergencyReason" rules={[length]} required><Input autoFocus={!!initial.patient && !!initial.holder} placeholder={t('reasonExample')} /></Field>
      <Field name="method" label="confirmWith" hidden={!hasTotp}>
        <Radio.Group options={[{ value: 'code', label: t('myAuthenticator') }, { value: 'colleague', label: t('secondPerson') }]} />
      </Field>
      <Confirmation />
    </ActionForm>
  );
}

function Confirmation() {
  const { t } = useText();
  const form = Form.useFormInstance<Values>();
  const method = Form.useWatch('method', form) ?? form.getFieldValue('method');
  if (method === 'code') return <Field name="code" label="totpCode" required><Input inputMode="numeric" autoComplete="one-time-code" /></Field>;
  return (
    <>
      <p className="muted form-note">{t('secondPersonHelp')}</p>
      <SecondPersonFields />
    </>
  );
}
