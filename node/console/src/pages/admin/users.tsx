// The site's accounts.
import { useQuery } from '@tanstack/react-query';
import { Button, Checkbox, Form, Input, Select, Tag } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Field, FormDialog } from '../../components/form';
import { usePeople } from '../../components/people';
import { PagedTable, usePages } from '../../components/table';
import { useText } from '../../i18n';
import { AccountImport } from './account_import';
import { Findings } from './findings';

type User = Schema['User'];

export function Users() {
  const { t, term, terms } = useText();
  const pages = usePages(['users'], params => call(api.GET('/users', { params })));
  const [edited, setEdited] = useState<User | 'new'>();
  const onClose = () => setEdited(undefined);
  const people = usePeople();
  const duties = useQuery({ queryKey: ['vacant-duties'], queryFn: () => call(api.GET('/vacant-duties')) });
  const onSaved = () => Promise.all([pages.query.refetch(), duties.refetch(), people.refetch()]).then(onClose);
  return (
    <>
      <div className="row">
        <Button type="primary" onClick={() => setEdited('new')}>{t('addUser')}</Button>
        <AccountImport />
      </div>
      <Findings findings={duties.data?.findings} />
      <PagedTable
        pages={pages}
        keyOf={row => row.name}
        columns={[
          ['userName', row => row.name],
          ['displayName', row => row.display_name],
          ['staffDepartment', row => people.data?.find(it => it.name === row.name)?.department],
          ['roles', row => terms('role', row.roles)],
          ['title', row => term('title', row.title ?? '')],
          ['state', row => (
            <div className="row">
              <Tag color={row.disabled || row.locked ? 'red' : 'green'}>{t(row.disabled ? 'disabled' : row.locked ? 'locked' : 'active')}</Tag>
              {row.external && <Tag>{t('oidcSignIn')}</Tag>}
              {row.has_totp && <Tag>{t('totp')}</Tag>}
            </div>
          )],
          ['actions', row => <Button size="small" onClick={() => setEdited(row)}>{t('edit')}</Button>],
        ]}
      />
      {edited === 'new' ? <AddUser onSaved={onSaved} onClose={onClose} /> : edited && <EditUser user={edited} onSaved={onSaved} onClose={onClose} />}
    </>
  );
}

interface Callbacks {
  onSaved: () => Promise<void>;
  onClose: () => void;
}

function ProfileFields() {
  const { options } = useText();
  return (
    <>
      <Field name="display_name" label="displayName"><Input /></Field>
      <Field name="roles" label="roles" required>
        <Select mode="multiple" showSearch={{ optionFilterProp: 'label' }} options={options('role')} />
      </Field>
      <Field name="title" label="title"><Select options={options('title')} /></Field>
    </>
  );
}

function AddUser({ onSaved, onClose }: Callbacks) {
  const { t } = useText();
  const add = (body: Schema['NewUser']) => call(api.POST('/users', { body })).then(onSaved);
  return (
    <FormDialog title={t('addUser')} submit="save" action={add} initial={{ title: 'none' }} onCancel={onClose}>
      <Field name="name" label="userName" required><Input autoCapitalize="none" /></Field>
      <ProfileFields />
      <Field name="password" label="password" extra={t('passwordRule')} required><Input.Password autoComplete="new-password" /></Field>
    </FormDialog>
  );
}

function EditUser({ user, onSaved, onClose }: Callbacks & { user: User }) {
  const { t } = useText();
  const initial = { display_name: user.display_name, roles: user.roles, title: user.title ?? 'none', disabled: user.disabled };
  // Only changes are sent, so that another administrator's are not overwritten.
  function save(values: Schema['UserChange']) {
    const before: Record<string, unknown> = { ...initial, password: '' };
    const changes = Object.entries(values).filter(([name, value]) => JSON.stringify(value) !== JSON.stringify(before[name]));
    const params = { path: { name: user.name } };
    return call(api.PATCH('/users/{name}', { params, body: Object.fromEntries(changes) })).then(onSaved);
  }
  return (
    <FormDialog title={user.display_name || user.name} submit="save" action={save} initial={initial} onCancel={onClose}>
      <ProfileFields />
      {user.external ? <Form.Item className="muted">{t('externalUser')}</Form.Item> : (
        <Field name="password" label="newPassword"><Input.Password autoComplete="new-password" placeholder={t('unchanged')} /></Field>
      )}
      <div className="row">
        <Field name="disabled" valuePropName="checked"><Checkbox>{t('disable')}</Checkbox></Field>
        {user.locked && <Field name="unlock" valuePropName="checked"><Checkbox>{t('unlock')}</Checkbox></Field>}
        {user.has_totp && <Field name="remove_totp" valuePropName="checked"><Checkbox>{t('removeTotp')}</Checkbox></Field>}
      </div>
    </FormDialog>
  );
}
