// A custodian lifts the denial of a hospital that has left, on the patient's signed form.
import { Input } from 'antd';
import { api, call, type Schema } from '../../api/client';
import { Field, FormDialog } from '../../components/form';
import { halfWidth } from '../../format';
import { useText } from '../../i18n';

interface Props {
  id: string;
  patient: string;
  onRecorded: (outcome: Schema['ConsentOutcome']) => void;
  onClose: () => void;
}

export function CustodyDialog({ id, patient, onRecorded, onClose }: Props) {
  const { t } = useText();
  async function lift({ form = '' }: { form?: string }) {
    const body = { patient, form: halfWidth(form) };
    onRecorded(await call(api.POST('/consents/{id}/form-revocation', { params: { path: { id } }, body })));
  }
  return (
    <FormDialog danger title={t('lift')} submit="confirm" action={lift} onCancel={onClose}>
      <Field name="form" label="formNumber" extra={t('custodyHelp')} required><Input autoFocus /></Field>
    </FormDialog>
  );
}
