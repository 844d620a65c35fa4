// The sign-in page.
import { useQueryClient } from '@tanstack/react-query';
import { Alert, Card, Input } from 'antd';
import { useState } from 'react';
import { api, call, problemOf } from '../api/client';
import { ActionForm, Field } from '../components/form';
import { LanguageSwitch } from '../components/language_switch';
import { useText } from '../i18n';
import type { Node } from './state';

export function SignIn({ node, hasExpired }: { node: Node; hasExpired: boolean }) {
  const { t } = useText();
  return (
    <main className="sign-in stack">
      <div className="row spread">
        <span className="brand">Tessera</span>
        <LanguageSwitch />
      </div>
      <Card>
        <div className="stack">
          <h1>{node.site_name}</h1>
          {hasExpired && <Alert type="info" showIcon title={t('expired')} />}
          {node.has_accounts ? <Credentials /> : (
            <>
              <p>{t('noAccounts')}</p>
              <code>tessera user add NAME --role administrator --password-stdin</code>
              <a href="/">{t('firstPage')}</a>
            </>
          )}
        </div>
      </Card>
    </main>
  );
}

function Credentials() {
  const client = useQueryClient();
  const [needsCode, setNeedsCode] = useState(false);
  async function signIn(values: { name: string; password: string; code?: string }) {
    try {
      await call(api.POST('/session', { body: { ...values, name: values.name.trim(), code: values.code || undefined } }));
    } catch (error) {
      if (problemOf(error).code !== 'account.code_required' || needsCode) throw error;
      return setNeedsCode(true);
    }
    await client.invalidateQueries();
  }
  return (
    <ActionForm submit="signIn" action={signIn}>
      <Field name="name" label="userName" required><Input autoFocus autoComplete="username" autoCapitalize="none" /></Field>
      <Field name="password" label="password" required><Input.Password autoComplete="current-password" /></Field>
      {needsCode && (
        <Field name="code" label="totpCode"><Input autoFocus inputMode="numeric" autoComplete="one-time-code" /></Field>
      )}
    </ActionForm>
  );
}
