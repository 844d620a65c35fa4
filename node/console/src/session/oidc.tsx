// The ways to and from the OpenID Connect provider.
import { Alert, Button } from 'antd';
import type { ReactNode } from 'react';
import type { Schema } from '../api/client';
import { useText } from '../i18n';
import { useRoute } from '../route';

const FAILED = '#/sign-in-failed?';
/** Where a sign-in ends that was opened in a tab of its own. */
export const SIGNED_IN_ROUTE = 'signed-in';

/** Takes the error code that the node left in the address, and restores the route that the user had asked for. */
function takeFailure() {
  if (!window.location.hash.startsWith(FAILED)) return undefined;
  const parameters = new URLSearchParams(window.location.hash.slice(FAILED.length));
  window.history.replaceState(null, '', `#/${parameters.get('route') ?? ''}`);
  return parameters.get('code') ?? undefined;
}

let failure = takeFailure();

export function forgetOidcFailure() {
  failure = undefined;
}

export function OidcFailure() {
  const { t, explain } = useText();
  if (!failure) return null;
  const title = explain({ code: failure, message: t('oidcFailed') });
  return <Alert type="error" showIcon title={title} closable={{ afterClose: forgetOidcFailure }} />;
}

interface LinkProps {
  oidc: Schema['OidcButton'];
  /** Leaves this page as it is, with whatever was typed. */
  inNewTab?: boolean;
  reauthenticate?: boolean;
  children: ReactNode;
}

export function OidcLink({ oidc, inNewTab, reauthenticate = false, children }: LinkProps) {
  const route = useRoute();
  const query = new URLSearchParams({ route: inNewTab ? SIGNED_IN_ROUTE : route, reauthenticate: String(reauthenticate) });
  return <Button type="primary" className="oidc" href={`${oidc.url}?${query}`} target={inNewTab ? '_blank' : undefined}>{children}</Button>;
}

export function SignedInNotice() {
  const { t } = useText();
  return <main className="sign-in"><Alert type="success" showIcon title={t('oidcSignedIn')} /></main>;
}
