// An OpenID Connect provider for tests: npm's `oidc-provider` over HTTPS, with a sign-in page that asks only for a subject.

import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:https';
import { text } from 'node:stream/consumers';

const FORM = '<!doctype html><form method="post"><input name="subject" aria-label="Subject"><button>Continue</button>' +
  '<button name="cancel" value="1">Cancel</button></form>';
const SCOPES = 'openid profile roles';
const TTL_S = 600;

export function newKey(kid = randomUUID()) {
  return { ...generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' }), kid };
}

export class TestProvider {
  /** The claims of each subject. */
  users = {};
  /** If set, it is published instead of the signing key. */
  publishedKey;

  constructor(Provider, issuer, client, tls) {
    Object.assign(this, { Provider, issuer, client });
    this.server = createServer(tls, (request, response) => this.#answer(request, response));
  }

  /** Replaces the signing key. The user's claims are either in the ID token or at the userinfo endpoint. */
  configure({ key, claimsInToken }) {
    this.provider = new this.Provider(this.issuer, {
      clients: [this.client],
      jwks: { keys: [key] },
      cookies: { keys: [randomUUID()] },
      pkce: { required: () => true },
      claims: { openid: ['sub'], profile: ['preferred_username', 'name'], roles: ['realm_access', 'rank'] },
      conformIdTokenClaims: !claimsInToken,
      features: { devInteractions: { enabled: false }, userinfo: { enabled: !claimsInToken } },
      ttl: Object.fromEntries(['AccessToken', 'Grant', 'IdToken', 'Interaction', 'Session'].map(name => [name, TTL_S])),
      findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...this.users[sub] }) }),
      renderError: (context, error) => (context.body = error),
    });
    this.callback = this.provider.callback();
  }

  async start() {
    const { hostname, port } = new URL(this.issuer);
    await once(this.server.listen(Number(port), hostname), 'listening');
  }

  async stop() {
    const closed = once(this.server.close(), 'close');
    this.server.closeAllConnections();
    await closed;
  }

  async #answer(request, response) {
    if (request.url === '/jwks' && this.publishedKey) {
      const { kty, kid, n, e } = this.publishedKey;
      return response.setHeader('content-type', 'application/json').end(JSON.stringify({ keys: [{ kty, kid, n, e }] }));
    }
    if (!request.url.startsWith('/interaction/')) return this.callback(request, response);
    if (request.method === 'GET') return response.setHeader('content-type', 'text/html').end(FORM);
    const form = new URLSearchParams(await text(request));
    const result = form.has('cancel') ? { error: 'access_denied' } : await this.#signIn(form.get('subject'));
    return this.provider.interactionFinished(request, response, result);
  }

  async #signIn(accountId) {
    const grant = new this.provider.Grant({ accountId, clientId: this.client.client_id });
    grant.addOIDCScope(SCOPES);
    return { login: { accountId }, consent: { grantId: await grant.save() } };
  }
}
