// Signs in to a running node through a provider that it starts itself: `node oidc_sign_in.mjs SETTINGS_AS_JSON`.
//
// tests/tests/system/browser/oidc.rs configures the node. The steps build on each other.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { launchBrowser, screenshot, WAIT_MS } from './chromium.mjs';
import { clickWithoutSession } from './console_driver.mjs';
import { totp } from './totp.mjs';
import { newKey, TestProvider } from './oidc_provider.mjs';

const LABEL = '医院统一认证';

const { origin, issuer, secret, certificate, key, password, packages, shots } = JSON.parse(process.argv[2]);
const require = createRequire(join(packages, 'package.json'));
const { default: Provider } = await import(pathToFileURL(require.resolve('oidc-provider')));
const callback = `${origin}/api/v1/session/oidc/callback`;
const client = { client_id: 'tessera', client_secret: secret, redirect_uris: [callback] };
const provider = new TestProvider(Provider, issuer, client, { cert: readFileSync(certificate), key: readFileSync(key) });
const person = (name, roles, more) => ({ preferred_username: name, realm_access: { roles }, ...more });
provider.users = {
  li: person('li.wei', ['doctors', 'canteen'], { name: '李伟', rank: '主任医师' }),
  cook: person('cook', ['canteen']),
  namesake: person('Admin', ['nurses']),
};
provider.configure({ key: newKey(), claimsInToken: false });
await provider.start();

const faults = [];
const browser = await launchBrowser(['127.0.0.1', new URL(issuer).hostname]);

const button = (page, name) => page.getByRole('button', { name, exact: true });
const field = (page, name) => page.getByLabel(name, { exact: true }).filter({ visible: true });
const see = (page, text) => page.getByText(text).filter({ visible: true }).first().waitFor();
const capture = (page, name) => screenshot(page, shots, `oidc-${name}`);
const session = async page => (await (await page.request.get(`${origin}/api/v1/session`)).json()).session;

/** A blank page with cookies of its own. */
async function newBrowser(locale = 'en-GB') {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, locale, ignoreHTTPSErrors: true });
  context.setDefaultTimeout(WAIT_MS);
  context.on('weberror', error => faults.push(`page error: ${error.error()}`));
  context.on('console', message => message.text().includes('Content Security Policy') && faults.push(message.text()));
  return context.newPage();
}

async function open(route = '', locale) {
  const page = await newBrowser(locale);
  await page.goto(`${origin}/console/#/${route}`);
  return page;
}

async function authenticate(page, subject) {
  await field(page, 'Subject').fill(subject);
  await button(page, 'Continue').click();
}

async function signIn(subject, route = '', locale) {
  const page = await newBrowser(locale);
  await page.goto(`${origin}/api/v1/session/oidc?route=${route}`);
  await authenticate(page, subject);
  return page;
}

async function signedInUser(page) {
  await page.getByRole('navigation').waitFor();
  return (await session(page)).user;
}

async function isRefused(page, text) {
  await see(page, text);
  assert.equal(await session(page), null);
}

async function signInLocally(page, name, secret) {
  await field(page, 'User name').fill(name);
  await field(page, 'Password').fill(secret);
  await button(page, 'Sign in').click();
  return page;
}

/** Signs in at the provider with the page's cookies, and returns the callback's address without visiting it. */
async function callbackFor(page, subject, alter = () => {}) {
  const next = async (url, options) => {
    const answer = await page.request.fetch(String(url), { maxRedirects: 0, ...options });
    return new URL(answer.headers().location, url);
  };
  const authorization = await next(`${origin}/api/v1/session/oidc`);
  alter(authorization.searchParams);
  const url = await next(await next(await next(authorization), { method: 'POST', form: { subject } }));
  assert(url.searchParams.has('code'), url.href);
  return url.href;
}

async function mappedUser() {
  const page = await open('account', 'zh-CN');
  await see(page, LABEL);
  await capture(page, 'sign-in-zh');
  await button(page, 'English').click();
  await page.getByRole('link', { name: LABEL }).click();
  await authenticate(page, 'li');
  const { name, display_name, roles, title, external } = await signedInUser(page);
  assert.deepEqual([name, display_name, roles, title, external], ['li.wei', '李伟', ['physician'], 'chief', true]);
  const status = path => page.evaluate(async url => (await fetch(url)).status, path);
  assert.deepEqual([await status('/dicom-web/studies'), await status('/api/v1/users')], [200, 403]);
  await button(page, 'Set up authenticator').waitFor();
  assert.equal(await page.getByLabel(/password/i).count(), 0);
  await capture(page, 'account-en');
  await button(page, 'Set up authenticator').click();
  await field(page, 'Authenticator code').fill(totp(await page.locator('.secret').innerText()));
  await button(page, 'Confirm').click();
  await see(page, 'Your authenticator is set up');
  await isRefused(await signInLocally(await open(), 'li.wei', password), 'password or code is wrong');
}

async function signingInAgain() {
  const page = await signIn('li', 'account');
  await signedInUser(page);
  // The node's own five-minute limit is tested with a simulated clock.
  const json = { code: 'account.recent_sign_in_required', message: '' };
  await page.route('**/account/totp', route => route.fulfill({ status: 422, json }), { times: 1 });
  await button(page, 'Set up authenticator').click();
  await page.getByRole('link', { name: 'Sign in again' }).click();
  await authenticate(page, 'li');
  await button(page, 'Set up authenticator').click();

  // After a session has ended, a second tab signs in, so that the first keeps what was typed.
  await field(page, 'Authenticator code').fill('123');
  await clickWithoutSession(page, button(page, 'Confirm'), { name: /^tessera_/ });
  const [tab] = await Promise.all([page.context().waitForEvent('page'), page.getByRole('link', { name: LABEL }).click()]);
  await authenticate(tab, 'li');
  await see(tab, 'Close this tab');
  await tab.close();
  await page.evaluate(() => document.dispatchEvent(new Event('visibilitychange', { bubbles: true })));
  assert.equal(await field(page, 'Authenticator code').inputValue(), '123');
}

async function unmappedUser() {
  const page = await signIn('cook', 'account', 'zh-CN');
  await isRefused(page, '尚未分配本系统的角色');
  assert.equal(page.url(), `${origin}/console/#/account`);
  await capture(page, 'unmapped-zh');
  await page.getByRole('link', { name: LABEL }).click();
  await button(page, 'Cancel').click();
  await isRefused(page, '登录已取消');
}

async function nameOfALocalAccount() {
  const { name, roles } = await signedInUser(await signIn('namesake'));
  assert.deepEqual([name, roles], ['Admin@oidc', ['nurse']]);
  const local = await signedInUser(await signInLocally(await open(), 'admin', password));
  assert.deepEqual([local.roles, local.external], [['administrator'], false]);
}

async function foreignAndReplayedCallbacks() {
  const [own, other] = [await newBrowser(), await newBrowser()];
  const url = await callbackFor(own, 'li');
  await other.goto(url);
  await isRefused(other, 'began in another browser');
  await callbackFor(other, 'namesake');
  await other.goto(url);
  await isRefused(other, 'began in another browser');

  await own.goto(url);
  assert.equal((await signedInUser(own)).name, 'li.wei');
  await own.context().clearCookies({ name: /^tessera_[0-9a-f]+$/ });
  await own.goto(url);
  await isRefused(own, 'began in another browser');
}

async function wrongCodeNonceOrSignature() {
  const page = await newBrowser();
  async function isRejected(url) {
    await page.goto(String(url));
    await isRefused(page, 'could not be verified');
  }
  const [first, second] = [new URL(await callbackFor(page, 'li')), new URL(await callbackFor(page, 'li'))];
  first.searchParams.set('code', second.searchParams.get('code'));
  await isRejected(first);
  await isRejected(await callbackFor(page, 'li', parameters => parameters.set('nonce', 'another')));

  provider.configure({ key: newKey('same ID'), claimsInToken: false });
  provider.publishedKey = newKey('same ID');
  await isRejected(await callbackFor(page, 'li'));
  provider.publishedKey = undefined;
}

async function newKeyAndNewRoles() {
  provider.configure({ key: newKey(), claimsInToken: true });
  provider.users.li = person('admin', ['nurses']);
  const { name, roles, title, has_totp } = await signedInUser(await signIn('li'));
  assert.deepEqual([name, roles, title, has_totp], ['li.wei', ['nurse'], null, true]);
}

async function disabledUser() {
  const [user, admin] = [await signIn('li'), await signInLocally(await open('users'), 'admin', password)];
  await signedInUser(user);
  await button(admin.getByRole('row').filter({ hasText: 'li.wei' }), 'Edit').click();
  await admin.getByRole('checkbox', { name: /^Disable/ }).check();
  await capture(admin, 'users-en');
  await button(admin, 'Save').click();
  await admin.getByRole('dialog').waitFor({ state: 'hidden' });
  assert.equal(await session(user), null);
  await isRefused(await signIn('li'), 'This account is disabled');
}

async function providerDown() {
  await provider.stop();
  const page = await open();
  await page.getByRole('link', { name: LABEL }).click();
  await isRefused(page, 'cannot be reached');
  await capture(page, 'unavailable-en');
  await signedInUser(await signInLocally(page, 'admin', password));
  assert.equal(await page.getByText('cannot be reached').count(), 0);
}

const steps = [
  mappedUser, signingInAgain, unmappedUser, nameOfALocalAccount, foreignAndReplayedCallbacks, wrongCodeNonceOrSignature,
  newKeyAndNewRoles, disabledUser, providerDown,
];
for (const step of steps) {
  try {
    await step();
    console.log(`ok ${step.name}`);
  } catch (error) {
    faults.push(`${step.name}: ${error.stack}`);
    const pages = browser.contexts().flatMap(context => context.pages());
    for (const [index, page] of pages.entries()) await page.screenshot({ path: join(shots, `oidc-failed-${index}.png`) });
    break;
  }
  for (const context of browser.contexts()) await context.close();
}
await browser.close();
for (const fault of new Set(faults)) console.error(fault);
process.exit(faults.length ? 1 : 0);
