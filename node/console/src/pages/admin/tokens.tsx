// Tokens with which programs call the API.
import { useMutation } from '@tanstack/react-query';
import { Button, Checkbox, Input, Popconfirm, Select, Typography } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { DaysField } from '../../components/consent_fields';
import { Failure, Notice } from '../../components/feedback';
import { ActionForm, Dialog, Field } from '../../components/form';
import { PagedTable, usePages } from '../../components/table';
import { formatTime } from '../../format';
import { useText } from '../../i18n';
import { Renew } from './expiries';

export function Tokens() {
  const { t, terms } = useText();
  const pages = usePages(['tokens'], params => call(api.GET('/tokens', { params })));
  const [isCreating, setCreating] = useState(false);
  const revoke = useMutation({
    mutationFn: (id: string) => call(api.DELETE('/tokens/{id}', { params: { path: { id } } })),
    onSettled: () => pages.query.refetch(),
  });
  return (
    <>
      <div><Button type="primary" onClick={() => setCreating(true)}>{t('createToken')}</Button></div>
      <Failure error={revoke.error} />
      <PagedTable
        pages={pages}
        keyOf={row => row.id}
        columns={[
          ['name', row => row.name],
          ['roles', row => terms('role', row.roles)],
          ['launchPermission', row => row.launch ? t('launchGranted') : ''],
          ['created', row => formatTime(row.created)],
          ['until', row => formatTime(row.expires)],
          ['actions', row => (
            <div className="row">
              <Renew action={body => call(api.POST('/tokens/{id}/renewal', { params: { path: { id: row.id } }, body })).then(() => pages.query.refetch())} />
              <Popconfirm title={t('askRevokeToken')} okText={t('confirm')} okButtonProps={{ danger: true }} onConfirm={() => revoke.mutate(row.id)}>
                <Button size="small">{t('revoke')}</Button>
              </Popconfirm>
            </div>
          )],
        ]}
      />
      {isCreating && <NewToken onCreated={() => pages.query.refetch()} onClose={() => setCreating(false)} />}
    </>
  );
}

function NewToken({ onCreated, onClose }: { onCreated: () => void; onClose: () => void }) {
  const { t, options } = useText();
  const [token, setToken] = useState<Schema['ApiToken']>();
  async function create(body: Schema['NewApiToken']) {
    setToken(await call(api.POST('/tokens', { body })));
    onCreated();
  }
  return (
    <Dialog title={t('createToken')} onClose={onClose}>
      {token ? (
        <div className="stack">
          <Notice type="info" title={t('tokenOnce')} />
          <Typography.Text className="secret" copyable>{token.secret}</Typography.Text>
        </div>
      ) : (
        <ActionForm submit="save" action={create} initial={{ roles: ['service'], days: 365 }} onCancel={onClose}>
          <Field name="name" label="name" required><Input /></Field>
          <Field name="roles" label="roles" required><Select mode="multiple" showSearch={false} options={options('role')} /></Field>
          <DaysField />
          <Field name="launch" valuePropName="checked" extra={t('launchHelp')}><Checkbox>{t('launchPermission')}</Checkbox></Field>
        </ActionForm>
      )}
    </Dialog>
  );
}
