// A patient's consent credentials. A new one needs a recorded identity check.
import { useQuery } from '@tanstack/react-query';
import { Button, Checkbox, Form, Input, Radio } from 'antd';
import { type ReactNode, useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { ActionForm, Dialog, Field } from '../../components/form';
import type { Search } from '../../components/search_box';
import { useText } from '../../i18n';
import { LinkTable, usePortal } from './links';
import { Sheet } from './sheet';

const CHECKS_WITH_NOTE = ['guardian', 'other'];

export function Credentials({ search }: { search: Search }): ReactNode {
  const { t } = useText();
  const [isIssuing, setIssuing] = useState(false);
  const [issued, setIssued] = useState<Schema['IssuedLink']>();
  const patient = search.text;
  const query = useQuery({ queryKey: ['credentials', search], queryFn: () => call(api.POST('/consent-credentials/search', { body: { patient } })) });

  async function issue({ identity_check, note }: Schema['NewConsentCredential']): Promise<void> {
    setIssued(await call(api.POST('/consent-credentials', { body: { patient, identity_check, note: note?.trim() || undefined } })));
    void query.refetch();
  }

  function close(): void {
    setIssuing(false);
    setIssued(undefined);
  }

  return (
    <div className="stack">
      <div className="row spread">
        <p className="muted grow">{t('credentialHelp')}</p>
        <Button type="primary" disabled={!usePortal().data?.enabled} onClick={() => setIssuing(true)}>{t('issueCredential')}</Button>
      </div>
      <LinkTable query={query} />
      {isIssuing && (
        <Dialog title={`${t('credential')} · ${patient}`} width={720} onClose={close}>
          {issued ? <Sheet issued={issued} patient={patient} onDone={close} /> : (
            <ActionForm submit="confirm" action={issue} onCancel={close}><IdentityCheckFields /></ActionForm>
          )}
        </Dialog>
      )}
    </div>
  );
}

function IdentityCheckFields(): ReactNode {
  const { t, options } = useText();
  const needsNote = CHECKS_WITH_NOTE.includes(Form.useWatch<string>('identity_check'));
  return (
    <>
      <Field name="identity_check" label="identityCheck" required><Radio.Group options={options('identityCheck')} /></Field>
      <Field name="note" label="identityNote" extra={t('identityNoteHelp')} required={needsNote}><Input /></Field>
      <Field name="isChecked" valuePropName="checked" rules={[{ type: 'enum', enum: [true], required: true, message: t('required') }]}>
        <Checkbox>{t('identityChecked')}</Checkbox>
      </Field>
    </>
  );
}
