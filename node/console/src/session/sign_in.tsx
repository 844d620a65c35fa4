// The sign-in page.
import { useQueryClient } from '@tanstack/react-query';
import { Alert, Card, Divider, Input } from 'antd';
import { useState } from 'react';
import { api, call, problemOf, type Schema } from '../api/client';
import { ActionForm, Field } from '../components/form';
import { HelpLink } from '../components/help_link';
import { LanguageSwitch } from '../components/language_switch';
import { NewPassword } from '../components/new_password';
import { useText } from '../i18n';
import { useRoute } from '../route';
import { forgetOidcFailure, OidcFailure, OidcLink } from './oidc';
import type { Node } from './state';
import { Welcome } from './welcome';

export function SignIn({ node, hasExpired }: { node: Node; hasExpired: boolean }) {
  const { t } = useText();
  const oidc = !node.has_lost_accounts && node.oidc;
  const isNew = !node.has_accounts && !node.has_lost_accounts;
  const secret = /^welcome\/(\w+)$/.exec(useRoute())?.[1];
  return (
    <main className="sign-in stack">
      <div className="row spread">
        <span className="brand">Tessera</span>
        {isNew ? <HelpLink page="start/setup" /> : <HelpLink page="clinical/console" />}
        <LanguageSwitch />
      </div>
      <Card>
        <div className="stack">
          <h1>{node.site_name}</h1>
          {hasExpired && <Alert type="info" showIcon title={t('expired')} />}
          <OidcFailure />
          {oidc && (
            <>
              <OidcLink oidc={oidc} inNewTab={hasExpired}>{oidc.label ?? t('oidcSignIn')}</OidcLink>
              <Divider plain>{t('orLocalAccount')}</Divider>
            </>
          )}
          {isNew && secret ? <Welcome secret={secret} /> : node.has_accounts || oidc ? <Credentials /> : (
            <>
              {isNew && <p>{t('setupUseLink')}</p>}
              <p>{t(node.has_lost_accounts ? 'accountsLost' : 'noAccounts')}</p>
              <code>tessera user add NAME --role administrator --password-stdin</code>
              {!node.has_lost_accounts && <a href="/">{t('firstPage')}</a>}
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
  const [isFirst, setFirst] = useState(false);
  async function signIn({ name, password, code, new_password }: Schema['SignInRequest']) {
    try {
      await call(api.POST('/session', { body: { name: name.trim(), password, code: code || undefined, new_password } }));
    } catch (error) {
      if (problemOf(error).code === 'account.new_password_required' && !isFirst) return setFirst(true);
      if (problemOf(error).code !== 'account.code_required' || needsCode) throw error;
      return setNeedsCode(true);
    }
    forgetOidcFailure();
    await client.invalidateQueries();
  }
  return (
    <ActionForm submit="signIn" action={signIn} fieldOf={it => (it.code.startsWith('account.password_') ? 'new_password' : it.field)} onChange={it => 'name' in it && setFirst(false)}>
      <Field name="name" label="userName" required><Input autoFocus autoComplete="username" autoCapitalize="none" /></Field>
      <Field name="password" label="password" required><Input.Password autoComplete="current-password" /></Field>
      {isFirst && <NewPassword name="new_password" label="firstPassword" />}
      {needsCode && (
        <Field name="code" label="totpCode"><Input autoFocus inputMode="numeric" autoComplete="one-time-code" /></Field>
      )}
    </ActionForm>
  );
}
