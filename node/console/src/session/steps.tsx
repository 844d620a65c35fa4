// What the level-3 profile asks between the sign-in and the first page.
import { useMutation } from '@tanstack/react-query';
import { Button, Card, Input } from 'antd';
import { api, call, type Schema } from '../api/client';
import { Failure } from '../components/feedback';
import { ActionForm, Field } from '../components/form';
import { LanguageSwitch } from '../components/language_switch';
import { useText } from '../i18n';
import { Authenticator, Password } from '../pages/account';
import { OidcFailure } from './oidc';
import { IS_LAUNCH, refreshSession, SessionContext, type SignedIn } from './state';

export function Steps({ state }: { state: SignedIn }) {
  const { t, term } = useText();
  const { step, user } = state.session;
  const signOut = useMutation({ mutationFn: () => call(api.DELETE('/session')).then(refreshSession) });
  return (
    <SessionContext value={{ ...state, isLocked: false }}>
      <main className="sign-in stack">
        <div className="row spread">
          <span className="brand">Tessera</span>
          <LanguageSwitch />
        </div>
        <Card>
          <div className="stack">
            <h1>{term('signInStep', step ?? '')}</h1>
            <OidcFailure />
            {step === 'code' && <Code />}
            {step === 'authenticator' && <Authenticator user={user} />}
            {step === 'password' && <><p>{t('stepPasswordHelp')}</p><Password /></>}
            {step === 'warning' && <Warning state={state} />}
            <Failure error={signOut.error} />
          </div>
        </Card>
        {!IS_LAUNCH && <Button type="link" onClick={() => signOut.mutate()}>{t('signOut')}</Button>}
      </main>
    </SessionContext>
  );
}

function Code() {
  const enter = (body: Schema['TotpConfirmation']) => call(api.POST('/session/code', { body })).then(refreshSession);
  return (
    <ActionForm submit="confirm" action={enter}>
      <Field name="code" label="totpCode" required><Input autoFocus inputMode="numeric" autoComplete="one-time-code" /></Field>
    </ActionForm>
  );
}

function Warning({ state: { session: { user }, site_name } }: { state: SignedIn }) {
  const { t, terms } = useText();
  const { mutate, error, isPending } = useMutation({ mutationFn: () => call(api.POST('/session/warning')).then(refreshSession) });
  return (
    <>
      <p>{t('stepWarning')}</p>
      <p>{t('stepWarningAs', { user: user.display_name || user.name, site: site_name, roles: terms('role', user.roles) })}</p>
      <Failure error={error} />
      <div><Button autoFocus type="primary" loading={isPending} onClick={() => mutate()}>{t('stepAcknowledge')}</Button></div>
    </>
  );
}
