// Walks each role through the console of a fresh `tessera demo`: `node console_roles.mjs DEMO_OUTPUT_FILE SCREENSHOT_DIR`.
//
// Fails on any page error, content security policy violation or outside request. Every wait is for a page event.

import assert from 'node:assert/strict';
import { mkdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { join } from 'node:path';

const WAIT_MS = 30_000;
const DESKTOP = { width: 1280, height: 800 };
const PHONE = { width: 390, height: 800 };

const [outputFile, shots] = process.argv.slice(2);
assert(shots, 'usage: node console_roles.mjs DEMO_OUTPUT_FILE SCREENSHOT_DIR');
const cache = process.env.TESSERA_CACHE ?? join(homedir(), '.cache/tessera');
const { chromium } = createRequire(join(cache, 'playwright/package.json'))('playwright-core');

const output = readFileSync(outputFile, 'utf8');
const signIns = [...output.split('Sign-ins:').pop().matchAll(/^ +(http:\S+) +(\S+) +\S+ +(\S+) +(\S+)$/gm)];
const patient = output.match(/^A generated patient .*: (\S+)$/m)?.[1];
assert(signIns.length && patient, 'the demo has not printed its sign-ins');

const faults = [];
const browser = await chromium.launch({
  executablePath: '/usr/bin/chromium',
  args: [
    '--no-sandbox', '--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update',
    '--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1',
  ],
});

const button = (page, name) => page.getByRole('button', { name, exact: true });
const field = (page, name) => page.getByLabel(name, { exact: true }).filter({ visible: true });
const see = (page, text) => page.getByText(text).filter({ visible: true }).first().waitFor();
const study = (page, site) => page.getByRole('listitem').filter({ hasText: site }).filter({ hasText: /CT/ }).first();

function watch(context, origin) {
  context.on('weberror', error => faults.push(`page error: ${error.error()}`));
  context.on('console', message => {
    if (message.text().includes('Content Security Policy')) faults.push(message.text());
  });
  context.on('request', request => {
    const url = new URL(request.url());
    if (url.protocol !== 'data:' && url.origin !== origin) faults.push(`outside request: ${url}`);
    if (url.href.includes(patient)) faults.push(`patient ID in an address: ${url.pathname}`);
  });
}

async function enterCredentials(page, name, password) {
  await field(page, /^(User name|用户名)$/).fill(name);
  await field(page, /^(Password|密码)$/).fill(password);
  await button(page, /^(Sign in|登录)$/).click();
  await page.getByRole('navigation').waitFor();
}

async function signIn(node, name, locale) {
  const [, url, , , password] = signIns.find(line => line[2].includes(node) && line[3] === name);
  const context = await browser.newContext({ viewport: DESKTOP, locale, timezoneId: 'Asia/Shanghai' });
  context.setDefaultTimeout(WAIT_MS);
  watch(context, new URL(url).origin);
  const page = await context.newPage();
  await page.goto(url);
  await enterCredentials(page, name, password);
  return { page, password };
}

/** Takes screenshots at both widths. */
async function capture(page, name) {
  await page.screenshot({ path: join(shots, `${name}.png`) });
  await page.setViewportSize(PHONE);
  await page.waitForFunction(() => document.documentElement.scrollWidth <= window.innerWidth);
  await page.screenshot({ path: join(shots, `${name}-phone.png`) });
  await page.setViewportSize(DESKTOP);
}

async function search(page, text) {
  await page.getByRole('searchbox').fill(text);
  await page.getByRole('searchbox').press('Enter');
}

async function choose(page, label, option) {
  await field(page, label).click();
  await page.locator('.ant-select-item-option').filter({ hasText: option }).click();
}

/** Clicks, and waits until the viewer shows that many viewports under a watermark. */
async function openViewer(page, control, name, viewports = 1) {
  const context = page.context();
  const frame = context.waitForEvent('response', answer => answer.url().includes('/frames/') && answer.ok());
  await Promise.all([control.click(), frame]);
  const viewer = context.pages().find(it => it.url().includes('/viewer?'));
  await viewer.locator('#tessera-watermark').getByText('doctor').first().waitFor();
  await viewer.locator('canvas.cornerstone-canvas').nth(viewports - 1).waitFor();
  await viewer.screenshot({ path: join(shots, `${name}.png`) });
  await context.close();
}

async function doctorWithConsent() {
  const { page } = await signIn('hospital-b', 'doctor', 'zh-CN');
  await search(page, patient);
  await study(page, /Hospital A/).waitFor();
  await capture(page, 'timeline-zh');
  await button(page, 'English').click();
  await capture(page, 'timeline-en');
  await button(page.getByRole('listitem').filter({ hasText: 'This hospital' }).first(), 'Compare').click();
  await openViewer(page, button(study(page, /Hospital A/), 'Compare with this'), 'viewer-compare', 2);
}

async function deskIssuesCode() {
  const { page } = await signIn('hospital-a', 'desk', 'zh-CN');
  await page.getByRole('link', { name: '身份核对' }).click();
  await see(page, '没有待核对的患者身份');
  await page.getByRole('link', { name: '患者授权' }).click();
  await search(page, patient);
  await button(page, '开具授权码').waitFor();
  await capture(page, 'consents-zh');
  await button(page, '开具授权码').click();
  await choose(page, '被授权医院', /Hospital C/);
  await button(page, '确认').click();
  const code = await page.locator('.slip .secret').innerText();
  await capture(page, 'slip-zh');
  await page.emulateMedia({ media: 'print' });
  assert(!(await page.getByRole('searchbox').isVisible()), 'only the slip is printed');
  await page.screenshot({ path: join(shots, 'slip-print.png') });
  await page.context().close();
  return code;
}

async function doctorWithoutConsent() {
  const { page } = await signIn('hospital-c', 'doctor', 'en-GB');
  await search(page, patient);
  await button(study(page, /Hospital A/), 'Open').click();
  await see(page, 'No consent covers this access');
  await capture(page, 'refusal-en');
  await field(page, "Patient's consent code").fill(await deskIssuesCode());
  await openViewer(page, button(page, 'Submit code and open'), 'viewer');
}

async function privacyOfficer() {
  const { page } = await signIn('hospital-a', 'privacy', 'zh-CN');
  await field(page, '身份证号或患者号').fill(patient);
  await button(page, '查询').click();
  await see(page, '开具授权码');
  await button(page, '校验日志完整性').click();
  await see(page, '已校验');
  await capture(page, 'audit-zh');
  await page.getByRole('tab', { name: '对外提供记录' }).click();
  await see(page, /Hospital C/);
  const [file] = await Promise.all([page.waitForEvent('download'), button(page, '导出 CSV').click()]);
  assert.match(readFileSync(await file.path(), 'utf8'), /hospital-c/);
  await capture(page, 'disclosures-zh');
  await page.context().close();
}

async function administrator() {
  const { page, password } = await signIn('hospital-b', 'admin', 'en-GB');
  await see(page, 'Other nodes');
  await capture(page, 'health-en');
  const pages = { Members: 'Awaiting approval', 'API tokens': 'Create token', Quarantine: 'Sender', Users: 'Add user' };
  for (const [name, text] of Object.entries(pages)) {
    await page.getByRole('link', { name }).click();
    await see(page, text);
  }
  await button(page, 'Add user').click();
  await field(page, 'User name').fill('nurse.li');
  await choose(page, 'Roles', 'Nurse');
  await field(page, 'User name').click();
  await field(page, 'Password').fill('short');
  await button(page, 'Save').click();
  await page.locator('.ant-form-item-has-error').getByText('Use 10 to 256 characters.').waitFor();
  await capture(page, 'field-error-en');

  // A lost session hides the form, and signing in again brings it back as it was.
  await field(page, 'Password').fill('seven green lanterns');
  await page.context().clearCookies();
  await button(page, 'Save').click();
  await see(page, 'Your session has ended');
  assert(!(await page.getByRole('dialog').isVisible()), 'the page is hidden without a session');
  await capture(page, 'expired-en');
  await enterCredentials(page, 'admin', password);
  await button(page, 'Save').click();
  await page.getByRole('cell', { name: 'nurse.li' }).waitFor();
  await page.context().close();
}

async function regulator() {
  const { page } = await signIn('', 'regulator', 'zh-CN');
  await page.getByRole('img', { name: '各医院检查量' }).locator('path[fill="#0b6a86"]').first().waitFor();
  await page.getByRole('img', { name: '各月检查量' }).hover();
  await capture(page, 'statistics-zh');
  const [file] = await Promise.all([page.waitForEvent('download'), button(page, '导出 CSV').click()]);
  assert.match(readFileSync(await file.path(), 'utf8'), /^\ufeff"月份".*hospital-a/s);
  await page.context().close();
}

mkdirSync(shots, { recursive: true });
for (const walk of [doctorWithConsent, doctorWithoutConsent, privacyOfficer, administrator, regulator]) {
  try {
    await walk();
    console.log(`ok ${walk.name}`);
  } catch (error) {
    faults.push(`${walk.name}: ${error.stack}`);
    for (const [index, context] of browser.contexts().entries()) {
      await context.pages().at(-1)?.screenshot({ path: join(shots, `failed-${walk.name}-${index}.png`) });
      await context.close();
    }
  }
}
await browser.close();
for (const fault of new Set(faults)) console.error(fault);
process.exitCode = faults.length ? 1 : 0;
