// Walks through order checks, decisions, reports and their figures: `node console_recognition.mjs SETUP SCREENSHOT_DIR WALK,...`.
//
// tests/tests/system/browser/recognition.rs prepares the federation and runs the walks in order; each builds on the
// earlier ones. Hospital A holds a recent, an expired and a failed chest CT and a head CT, and the doctor is at B.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { eventually } from './chromium.mjs';
import {
  button, chooseFile, confirmed, dialog, downloaded, enterCredentials, field, fieldError, go, menuCount, row, search, see, startDriver, studyMenu, submit, tab,
} from './console_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';

const [setupFile, shots, chosen] = process.argv.slice(2);
assert(chosen, 'usage: node console_recognition.mjs SETUP SCREENSHOT_DIR WALK,...');
const { accounts, patient, code } = JSON.parse(readFileSync(setupFile, 'utf8'));
const driver = await startDriver(shots, [patient]);
const { captureBoth, openViewer } = driver;

const [EN, ZH] = ['en-GB', 'zh-CN'];
const LAPTOP = { width: 1366, height: 768 };
const STRANGER = '110105198001010032';
const PDF = '%PDF-1.4\n1 0 obj\n<< /Type /Catalog >>\nendobj\ntrailer\n<< /Root 1 0 R >>\n%%EOF\n';

const account = name => accounts.find(it => it.name === name);
const signIn = (name, locale) => driver.signIn(account(name), locale);
const check = page => page.getByRole('region', { name: /^(Order check|开单前互认查询)$/ });
const decisions = page => page.getByRole('region', { name: /^(Recognition decisions|互认记录)$/ });
const preview = page => page.getByRole('region', { name: /^(Report and images|报告与图像)$/ });
const banner = page => page.getByRole('region', { name: /^(Patient details|患者基本信息)$/ });
const entry = (within, text) => within.getByRole('listitem').filter({ hasText: text });
const figure = (page, name) => page.getByRole('group', { name, exact: true }).locator('.figure').textContent();

async function openPatient(name, locale) {
  const page = await signIn(name, locale);
  await search(page, patient);
  return page;
}

async function order(page, text) {
  await check(page).getByRole('combobox').fill(text);
  await check(page).getByRole('combobox').press('Enter');
}

async function figuresBefore() {
  const page = await signIn('regulator', EN);
  await go(page, 'Indicators');
  await see(page, 'No order has raised a prompt');
  await eventually(async () => assert.equal(await figure(page, 'Prompted'), '0'));
  await captureBoth(page, 'figures-before');
  const own = await signIn('reviewer', EN);
  await go(own, 'Indicators');
  await eventually(async () => assert.equal(await figure(own, 'Acceptance rate'), '— 0 / 0'));
}

/** After a reload, the offer waits for its assumption. */
async function reloadAssumedMeaning(page) {
  let hold;
  const held = new Promise(resolve => (hold = resolve));
  await page.route('**/meaning', hold, { times: 1 });
  await page.reload();
  const route = await held;
  assert.doesNotMatch(await check(page).innerText(), /can be accepted/);
  await route.continue();
  await see(check(page), 'The order “胸部CT” was checked as CT chest without contrast');
}

async function ordersWithoutPrompt(page) {
  await order(page, '胸部CT;;岩尖CT平扫,数字影像服务费');
  await see(check(page), 'The order “胸部CT” was checked as CT chest without contrast');
  await button(page, 'Accept as CT chest without contrast').waitFor();
  await captureBoth(page, 'assumed-meaning');
  await reloadAssumedMeaning(page);
  await button(page, 'Another item').click();
  await eventually(async () => assert.equal(await button(page, 'Another item').count(), 0));
  await order(page, '胸部CT;;岩尖CT平扫,数字影像服务费');
  await see(check(page), 'The patient has related studies');
  await see(check(page), 'Choose the ordered item to see whether it can be accepted.');
  await see(check(page).getByRole('alert').filter({ hasText: 'nothing was checked' }), '岩尖CT平扫');
  await see(check(page), 'which need no check: 数字影像服务费');
  await captureBoth(page, 'unclear-order');

  await order(page, '膝关节MR平扫');
  await see(page, 'The order matches no single item');
  await captureBoth(page, 'unknown-item');
  await button(page, 'MR left knee without contrast').click();
  await see(page, 'No listed study is recognisable for: MR left knee without contrast');

  await check(page).getByRole('combobox').fill('chest contrast');
  await page.locator('.ant-select-item-option').getByText('CT chest with contrast', { exact: true }).click();
  await see(check(page), 'It differs from the order in the use of contrast.');
  assert.equal(await button(page, 'Accept').count(), 0);
}

/** Accepting becomes the main button only after a look at the newer study. A double click does not skip that look. */
async function lookAtNewerStudy(page) {
  const main = check(page).locator('.ant-btn-primary:enabled');
  async function isOnlyMain(name) {
    await main.and(button(page, name)).waitFor();
    assert.equal(await main.count(), 1);
  }
  await button(page, 'Accept').click({ trial: true });
  await isOnlyMain('See the later study');
  await main.dblclick();
  await see(preview(page), 'Quality failed');
  await see(preview(page), /^This study has no report yet\.$/);
  await button(page, 'Open images').click({ trial: true });
  await isOnlyMain('Back to the offered study');
  await main.click();
  await isOnlyMain('Accept');
}

async function accept() {
  const page = await openPatient('doctor', EN);
  await see(banner(page), '测试患者');
  await see(banner(page), /Female · \d+ y/);
  await ordersWithoutPrompt(page);

  await order(page, '胸部CT平扫');
  await see(page, 'A recent study can be accepted in place of: CT chest without contrast');
  await see(entry(check(page), 'Was valid until'), 'Its validity period has ended.');
  await see(entry(check(page), 'Quality failed'), 'It failed the technical quality check.');
  await see(check(page), 'This region was examined again later');
  await see(page, 'Starter catalogue');
  const candidate = check(page).getByRole('listitem').filter({ hasText: 'Shown' });
  await eventually(async () => assert.match(await candidate.innerText(), /HR.*Quality passed.*hospital-a.*Valid until \d{4}-/s));
  assert(await button(page, 'Accept').isDisabled(), 'the images come before the decision');
  await captureBoth(page, 'prompt');

  await see(preview(page), "The patient's consent is needed");
  assert.doesNotMatch(await preview(page).innerText(), /did not release/);
  let read;
  const isRead = new Promise(resolve => (read = resolve));
  await page.route('**/fetches', route => isRead.then(() => route.continue()), { times: 1 });
  await button(preview(page), "Open it with the patient's code").click();
  await field(page, "Patient's consent code").fill(code);
  await button(page, 'Submit code and open').click();
  // The report does not wait for the images.
  await see(preview(page).locator('[data-section=impression]'), '<b>建议随访</b>。');
  read();
  await page.waitForFunction(() => document.querySelector('.thumbnails img')?.naturalWidth);
  await captureBoth(page, 'report');
  await lookAtNewerStudy(page);

  await openViewer(page, button(page, 'Open images'), 'prompt-viewer');
  // The patient and the prompt survive a change of tab.
  await go(page, 'Alerts');
  await banner(page).waitFor({ state: 'hidden' });
  await go(page, 'Patient imaging');
  await button(page, 'Accept with a note').click();
  await field(page, 'Note').fill('结节已知，无需复查');
  await captureBoth(page, 'accepting');
  await submit(page, 'Confirm');
  await see(page, 'This hospital keeps a copy as evidence.');
  assert.doesNotMatch(await page.locator('main').innerText(), /ledger|2\.25\.30/);
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await button(page, 'Copy citation').click();
  await see(page, 'Copied.');
  assert.match(await page.evaluate(() => navigator.clipboard.readText()), /hospital-a/);
  await see(decisions(page), 'Accepted');
  await captureBoth(page, 'accepted');

  await decisions(page).getByRole('link').click();
  await page.waitForURL(/#\/recognition\//);
  await followLink(page.url());
}

/** A link from the HIS survives the sign-in. */
async function followLink(url) {
  assert.match(url, /\/console\/#\/recognition\/[0-9a-f]{32}$/);
  const page = await driver.signIn({ ...account('doctor'), url }, ZH);
  await see(page, '已互认：胸部CT平扫');
  await see(page.locator('.citation'), '胸部CT平扫');
  await see(decisions(page), '结节已知，无需复查');
  await captureBoth(page, 'linked');

  const nurse = await driver.signIn({ ...account('nurse'), url }, ZH);
  await see(nurse, '您没有此操作的权限');
  await go(nurse, '影像调阅');
  await search(nurse, patient);
  await see(decisions(nurse), '已互认');
  assert.equal(await check(nurse).count(), 0);

  await button(nurse, 'nurse').click();
  await nurse.getByRole('menuitem', { name: '退出登录' }).click();
  await enterCredentials(nurse, 'nurse', account('nurse').password);
  await go(nurse, '影像调阅');
  assert.equal(await banner(nurse).count(), 0, 'the patient does not survive a sign-out');
}

async function ownReport() {
  const page = await openPatient('doctor', ZH);
  const own = entry(page, '颈部CT平扫');
  await (await studyMenu(own, '添加报告')).click();
  await button(dialog(page), '添加').click();
  await fieldError(page, '报告内容');
  await field(page, '报告内容').fill('甲状腺未见异常。');
  await captureBoth(page, 'attach');
  await button(dialog(page), '添加').click();
  await submit(page, '完成');

  await (await studyMenu(own, '添加报告')).click();
  await dialog(page).getByText('上传文件').click();
  await chooseFile(page, 'signed.pdf', PDF);
  await button(dialog(page), '添加').click();
  await submit(page, '完成');

  await (await studyMenu(own, '报告')).click();
  await see(dialog(page), '甲状腺未见异常。');
  assert.equal(await downloaded(page, page.getByRole('link', { name: '下载 PDF 报告' })), PDF);
  await captureBoth(page, 'own-reports');

  const written = dialog(page).locator('article').filter({ hasText: '甲状腺未见异常。' });
  await button(written, '撤回报告').click();
  await field(page, '原因').fill('写错患者');
  await captureBoth(page, 'withdraw-report');
  await button(written, '确认').click();
  await see(dialog(page), '报告已撤回。');
  await written.waitFor({ state: 'hidden' });
}

async function alert() {
  const page = await signIn('doctor', EN);
  await menuCount(page, 'alerts', 1);
  await go(page, 'Alerts');
  await see(row(page, patient), 'It is now another item');
  await captureBoth(page, 'alerts');
  await row(page, patient).getByRole('link', { name: 'View' }).click();
  await see(page, 'The accepted study has changed since');
  await see(page, 'The citation is withdrawn');
  assert.equal(await button(page, 'Copy citation').count(), 0);
  await confirmed(page, button(page, 'Acknowledge'));
  await see(page, 'acknowledged by doctor');
  await menuCount(page, 'alerts', 0);
}

/** The head CT got its report after it was fetched. */
async function outdatedCopy() {
  const page = await openPatient('doctor', EN);
  await order(page, 'CT-HEAD');
  await see(preview(page).locator('[data-section=impression]'), '未见异常。');
  await button(page, 'Accept').click({ trial: true });
  await openViewer(page, button(page, 'Open images'), 'refreshed-viewer');
  await registerRecognisable(page);
}

/** The doctor finds the patient by number and registers a head CT, which leads to its prompt. */
async function registerRecognisable(page) {
  await page.setViewportSize(LAPTOP);
  await go(page, 'Registration');
  await button(page, 'Find a returning patient').click();
  await field(page, 'Name or patient ID').fill('P1');
  await field(page, 'Name or patient ID').press('Enter');
  await row(dialog(page), 'P1').getByRole('button').click();
  await field(page, 'Examination').fill('CT-HEAD');
  await page.locator('.ant-select-item-option').getByText('CT head without contrast', { exact: true }).click();
  await field(page, 'History and purpose').fill('头痛三天');
  await button(page, 'Register').click();
  const offer = page.getByText('A recent study can be accepted in place of: CT head without contrast');
  await inFirstScreen(offer, preview(page).getByText('未见异常。'), button(page, 'Accept'), button(page, 'Repeat the examination'));
  await button(page, 'Back to the list').click();
  await inFirstScreen(page.getByText('has a recent study that can be recognised'), button(page, 'View and decide'));
  await captureBoth(page, 'registered');
  await (await studyMenu(row(page, '头颅CT平扫'), 'Cancel registration')).click();
  await submit(page, 'Confirm');
}

async function repeatWithoutCore() {
  const page = await openPatient('doctor', ZH);
  await order(page, '头颅CT平扫');
  await button(page, '不互认，重新检查').click();
  await page.getByRole('radio', { name: /^(Other|其他)/ }).check();
  await button(dialog(page), '确认').click();
  await fieldError(page, '备注');
  await field(page, '备注').fill('新发头痛');
  await captureBoth(page, 'repeating');
  await submit(page, '确认');
  await see(check(page), '不互认，重新检查：头颅CT平扫');
  await see(entry(decisions(page), '头颅CT平扫'), '其他确需复查的情形');
  await captureBoth(page, 'repeated');

  // Without the core, a patient who is new to this node cannot be looked up.
  await search(page, STRANGER);
  await decisions(page).waitFor({ state: 'hidden' });
  await order(page, '胸部CT平扫');
  await see(check(page), '无法确定是否有可互认的结果');
  const [unknown, ...others] = await check(page).getByRole('alert').allInnerTexts();
  assert.match(unknown, /联盟/, 'the notice names its cause');
  assert.deepEqual(others, []);
  await captureBoth(page, 'cut-off');
}

async function ownFigures() {
  const page = await signIn('reviewer', EN);
  await go(page, 'Indicators');
  const expected = {
    Prompted: '2', Viewed: '100.0% 2 / 2', 'Acceptance rate': '50.0% 1 / 2', Unanswered: '0.0% 0 / 2',
    Accepted: '1', 'Cost avoided (¥)': '200',
  };
  for (const [name, value] of Object.entries(expected)) await eventually(async () => assert.equal(await figure(page, name), value, name));
  await page.getByRole('radio', { name: 'Ordering hospital' }).check();
  assert.match(await downloaded(page, button(page, 'Export this table').first()), /hospital-b\)",2,2,2,1,1,0,1,2,0,2,200\r\n/);
}

async function figuresAfter() {
  await ownFigures();
  const page = await signIn('regulator', EN);
  await go(page, 'Indicators');
  const expected = { Prompted: '2', Viewed: '100.0% 2 / 2', 'First decision: accept': '1', 'First decision: repeat': '1', Unanswered: '0.0% 0 / 2' };
  for (const [name, value] of Object.entries(expected)) await eventually(async () => assert.equal(await figure(page, name), value, name));
  assert.doesNotMatch(await page.getByRole('main').innerText(), /Acceptance rate|avoided/);
  await see(row(page, /^Other/), '1 / 1');
  await see(row(page, 'hospital-a'), '0 / 0');
  await captureBoth(page, 'figures-after');
  const all = await downloaded(page, button(page, 'Export all as CSV'));
  assert.match(all, /hospital-b/);
  assert.match(await downloaded(page, button(page, 'Export this table')), /hospital-b\)",2,2,2,1,1,0,0,2\r\n/);

  await tab(page, 'Image quality');
  await eventually(async () => assert.equal(await figure(page, 'Failed'), '20.0% 1 / 5'));
  assert.equal(await page.getByRole('radio', { name: 'Technologist' }).count(), 0);
  await captureBoth(page, 'figures-quality');
  const seen = all + (await downloaded(page, button(page, 'Export all as CSV'))) + (await page.content());
  for (const secret of [patient, '测试患者', '测试技师', '2.25.30']) assert(!seen.includes(secret), `the regulator sees ${secret}`);
}

async function correction() {
  const page = await openPatient('doctor', ZH);
  const head = check(page).getByRole('group', { name: '头颅CT平扫' });
  await button(head, '更正决定').click();
  await head.getByRole('listitem').getByRole('button').or(head.getByText('正在查看')).click();
  await button(head, '互认').click();
  await see(head, '已互认：头颅CT平扫');
  await see(head, '更正前：重新检查');
  await captureBoth(page, 'corrected');
}

/** Hospital B has scanned the chest, although its doctor had accepted A's study. */
async function lateReason() {
  const page = await openPatient('doctor', ZH);
  const chest = check(page).getByRole('group', { name: '胸部CT平扫' });
  await see(chest, '此前的互认已改计为重新检查');
  await see(decisions(page), '互认后仍做检查');
  await captureBoth(page, 'performed');
  await button(chest, '补填原因').click();
  await dialog(page).getByText('图像质量不能满足诊断需要').click();
  await submit(page, '确认');
  await see(chest, '更正前：互认');
  await see(chest, '图像质量不能满足诊断需要');
}

const walks = { figuresBefore, accept, ownReport, alert, outdatedCopy, repeatWithoutCore, figuresAfter, correction, lateReason };
const names = chosen.split(',');
assert(names.every(name => Object.hasOwn(walks, name)), `the walks are: ${Object.keys(walks).join(', ')}`);
await driver.run(names.map(name => walks[name]));
