// Walks through policies, encounters, sensitive studies and break-glass: `node console_access.mjs SETUP SCREENSHOT_DIR WALK`.
//
// tests/tests/system/browser/access.rs prepares the federation and runs the walks in order; each builds on the earlier ones.
// Hospitals A, B and E are the core, C holds the images, and D asks for them.

import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { eventually } from './chromium.mjs';
import {
  button, choose, confirmed, dialog, downloaded, field, fieldError, go, handle, menuCount, row, search, see, startDriver, studyMenu, studyRow, submit, tab, task,
} from './console_driver.mjs';

const [setupFile, shots, chosen] = process.argv.slice(2);
assert(chosen, 'usage: node console_access.mjs SETUP SCREENSHOT_DIR WALK');
const { accounts, patient, stranger } = JSON.parse(readFileSync(setupFile, 'utf8'));
const driver = await startDriver(shots, [patient, stranger]);
const { capture, openViewer } = driver;

const [EN, ZH] = ['en-GB', 'zh-CN'];
const ALLOW_ALL = '@id("all")\npermit (principal, action, resource);\n';
const HIDDEN_STUDY = '2.25.103';
const KNEE_STUDY = '2.25.104';

const account = name => accounts.find(it => it.name === name);
const signIn = (name, locale) => driver.signIn(account(name), locale);
const study = (page, text) => page.getByRole('listitem').filter({ hasText: text });

async function openPatient(name, locale, link) {
  const page = await signIn(name, locale);
  if (link) await go(page, link);
  await search(page, patient);
  return page;
}

async function proposeSettings(page, change, note) {
  await button(row(page, 'Access settings'), 'Edit').click();
  await change();
  await button(page, 'Check').click();
  await dialog(page).locator('ins').first().waitFor();
  await field(page, 'Note').fill(note);
  await capture(page, 'settings-en');
  await submit(page, 'Propose');
  await see(page, 'Approvals needed: 1');
}

async function policies() {
  const proposer = await signIn('admin-a', EN);
  await go(proposer, 'Policies');
  await proposeSettings(proposer, () => field(proposer, 'Break-glass budget').fill('0'), 'Turn break-glass off');
  await confirmed(proposer, button(proposer, 'Withdraw'));
  await see(proposer, 'the proposal is withdrawn');
  await proposeSettings(proposer, async () => {
    await field(proposer, 'Encounter access').check();
    await field(proposer, 'Longest encounter (hours)').fill('9999');
    await button(proposer, 'Check').click();
    await fieldError(proposer, 'Longest encounter (hours)');
    await field(proposer, 'Longest encounter (hours)').fill('48');
  }, '理事会决议 <b>12</b>');

  const approver = await signIn('admin-b', ZH);
  await go(approver, '访问策略');
  await see(approver, '理事会决议 <b>12</b>');
  await approver.locator('ins').getByText('凭就诊调阅 = 已启用').waitFor();
  await capture(approver, 'proposal-zh');
  await confirmed(approver, button(approver, '批准'));
  await see(approver, '第 1 版已生效');
  await button(row(approver, '联盟规则'), '查看').click();
  await see(approver, 'no-unattended-access');
  await capture(approver, 'rules-zh');

  await row(proposer, 'Access settings').getByText('Version 1').waitFor();
  await capture(proposer, 'policies-en');
  await button(row(proposer, 'Access settings'), 'View').click();
  await dialog(proposer).getByText('48', { exact: true }).waitFor();
  await capture(proposer, 'settings-history-en');
}

async function classification() {
  const desk = await openPatient('desk-c', ZH, '患者授权');
  await tab(desk, '本院检查');
  await button(row(desk, '头颅MR'), '修改').click();
  await field(desk, '仅显示存在').check();
  await see(desk, '抹除不可恢复');
  await field(desk, '精神心理').check();
  await field(desk, '原因').fill('患者本人要求');
  await capture(desk, 'override-zh');
  await submit(desk, '保存');
  await row(desk, '头颅MR').getByText('人工设置：desk-c').waitFor();

  const officer = await signIn('privacy-c', EN);
  await go(officer, 'Sensitive studies');
  await tab(officer, 'Rules');
  await button(officer, 'Add rule').click();
  await field(officer, 'Name').fill('gynaecology');
  await field(officer, 'Hidden').check();
  await field(officer, 'Reproduction').check();
  await button(officer, 'Save').click();
  await fieldError(officer, 'Words in the description');
  await field(officer, 'Words in the description').fill('妇科，产科');
  await capture(officer, 'rule-en');
  await submit(officer, 'Save');
  await row(officer, 'gynaecology').getByText('妇科, 产科').waitFor();
  await officer.getByText('still being checked').waitFor({ state: 'hidden' });
  await tab(officer, 'By patient');
  await search(officer, patient);
  await row(officer, '妇科超声').getByText('Rules: gynaecology').waitFor();
  await capture(officer, 'studies-en');
  await (await studyMenu(row(officer, '胸部CT'), 'Who may see it')).click();
  await row(officer, 'hospital-d').locator('details', { hasText: 'active-encounter' }).first().locator('summary').click();
  await see(row(officer, 'hospital-d'), 'active-encounter');
  await capture(officer, 'explanation-en');
}

async function encounter() {
  const page = await openPatient('doctor', ZH);
  await see(page, '受限检查');
  assert.equal(await page.locator('.timeline > li').count(), 4, 'the hidden study has no row');
  await button(study(page, 'CT'), '调阅').click();
  await see(page, '该患者由我接诊，且已告知');
  await capture(page, 'encounter-question-zh');
  await openViewer(page, button(page, '确认并调阅'), 'viewer-encounter');
  await search(page, patient);
  await see(page, '本次就诊有效至');
  await capture(page, 'encounter-zh');
  await openViewer(page, button(study(page, 'DX'), '调阅'), 'viewer-second');

  // The images close with the encounter, and the refusal leads back to one.
  await button(page, 'English').click();
  await search(page, patient);
  await confirmed(page, button(page, 'Close encounter'));
  await button(page, 'Close encounter').waitFor({ state: 'hidden' });
  await button(study(page, 'CT'), 'Open').click();
  await button(page, "Use the patient's consent instead").click();
  for (const next of ['Submit code and open', 'Confirm and open', 'Emergency access']) await button(dialog(page), next).waitFor();
  assert.equal(await dialog(page).locator('.steps button').first().innerText(), 'Confirm and open', 'the simplest remedy comes first');
  await capture(page, 'next-steps-en');
  await openViewer(page, button(page, 'Confirm and open'), 'viewer-after-refusal');
}

async function slipFor(desk, description) {
  await button(desk, 'Issue a code').click();
  await choose(desk, 'Receiving hospital', 'hospital-d');
  await choose(desk, 'Study', description);
  await button(desk, 'Confirm').click();
  const text = await desk.locator('.slip').innerText();
  await capture(desk, 'one-study-slip-en');
  await button(desk, 'Close').click();
  return text;
}

async function restricted() {
  const page = await openPatient('doctor', EN);
  await button(study(page, 'Restricted study'), 'Ask the hospital').click();
  await see(page, 'offered no study');
  await capture(page, 'restricted-en');

  const desk = await openPatient('desk-c', EN, 'Consents');
  await button(desk, 'Issue a code').click();
  await choose(desk, 'Receiving hospital', 'hospital-d');
  await button(desk, 'Confirm').click();
  await field(page, "Patient's consent code").fill(await desk.locator('.slip .secret').innerText());
  await button(page, 'Submit code and ask again').click();
  await see(dialog(page), '头颅MR平扫');
  assert.equal(await study(page, '妇科超声').count(), 0, 'a general consent does not reveal the hidden study');
  await capture(page, 'offered-en');
  await driver.openBothViewers(page, button(study(dialog(page), '头颅MR'), 'Open'), 'viewer-restricted');

  await button(desk, 'Close').click();
  const [hidden, ordinary] = [await slipFor(desk, '妇科超声'), await slipFor(desk, '胸部CT')];
  assert(hidden.includes('Only this study') && !/2\.25\.|2023-05-05|妇科/.test(hidden), hidden);
  assert(ordinary.includes('2025-03-12 CT') && !/2\.25\.|胸部/.test(ordinary), ordinary);
  await button(desk, 'Record a signed form').click();
  await field(desk, 'Form number').fill('2026-0417');
  await choose(desk, 'Receiving hospital', 'hospital-d');
  await choose(desk, 'Study', '妇科超声');
  await capture(desk, 'form-en');
  await submit(desk, 'Confirm');
  await studyRow(desk, HIDDEN_STUDY).getByText('In force').waitFor();

  await page.reload();
  await search(page, patient);
  await button(page, 'Ask a hospital directly').click();
  await choose(page, 'Holding hospital', 'hospital-c');
  await button(page, 'Ask').click();
  await openViewer(page, button(study(dialog(page), '妇科超声'), 'Open'), 'viewer-hidden');
}

/** Lets the page watch a transfer of the study end. A real one on loopback is over between two polls. */
async function watchTransferEnd(page, uid) {
  const running = { id: 'earlier', study: uid, state: 'running', objects_done: 0, objects_total: 1, bytes_done: 0, bytes_total: 1 };
  const completed = { ...running, state: 'completed', ended: new Date().toISOString(), objects_done: 1, bytes_done: 1 };
  await page.route('**/transfers/earlier', route => route.fulfill({ json: completed }));
  const ended = page.waitForResponse('**/transfers/earlier');
  await page.route(/\/transfers\?unfinished=true$/, route => route.fulfill({ json: { transfers: [running] } }), { times: 1 });
  await ended;
}

async function optOut() {
  const desk = await openPatient('desk-c', ZH, '患者授权');
  await button(desk, '登记禁止调阅').click();
  await capture(desk, 'opt-out-zh');
  await submit(desk, '确认');
  await button(desk, '解除禁止').waitFor();
  await capture(desk, 'opted-out-zh');

  const page = await signIn('colleague', ZH);
  await Promise.all([watchTransferEnd(page, KNEE_STUDY), search(page, patient)]);
  await button(study(page, 'DX'), '调阅').click();
  await button(page, '确认并调阅').click();
  await see(dialog(page), '办理解除');
  assert.equal(await dialog(page).getByText('影像已传输完成').count(), 0, 'an earlier transfer is no news beside a refusal');
  assert.equal(await dialog(page).getByText('凭患者授权码调阅').count(), 0, 'no code overrides an opt-out');
  await button(dialog(page), '紧急调阅').click();
  await eventually(async () => assert.equal(await field(page, '身份证号或患者号').inputValue(), patient));
  await see(dialog(page), 'hospital-c');

  await confirmed(desk, button(desk, '解除禁止'));
  await button(desk, '解除禁止').waitFor({ state: 'hidden' });
}

async function desk() {
  const page = await signIn('desk-d', ZH);
  await go(page, '就诊登记');
  await confirmed(page, button(row(page, 'colleague'), '结束就诊'));
  await row(page, 'colleague').waitFor({ state: 'hidden' });
  await button(page, '登记就诊').click();
  await field(dialog(page), '身份证号或患者号').fill(patient);
  await field(page, '就诊号/住院号').fill('ZY-20931');
  await button(page, '确认').click();
  await fieldError(page, '接诊医师');
  await capture(page, 'new-encounter-zh');
  await choose(page, '接诊医师', 'colleague');
  await submit(page, '确认');
  await row(page, 'ZY-20931').getByText('尚未告知患者').waitFor();
  await capture(page, 'encounters-zh');
}

/** RFC 6238, `steps` periods from now. */
function authenticatorCode(secret, steps) {
  const bits = [...secret.replace(/[^A-Z2-7]/g, '')].map(digit => 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'.indexOf(digit).toString(2).padStart(5, '0'));
  const key = Buffer.from(bits.join('').match(/.{8}/g).map(byte => parseInt(byte, 2)));
  const counter = Buffer.alloc(8);
  counter.writeBigUInt64BE(BigInt(Math.floor(Date.now() / 30_000) + steps));
  const hash = createHmac('sha1', key).update(counter).digest();
  return String((hash.readUInt32BE(hash.at(-1) & 15) & 0x7fffffff) % 1e6).padStart(6, '0');
}

async function breakGlassWithSecondPerson() {
  const page = await signIn('doctor', ZH);
  await search(page, stranger);
  await see(page, '请使用“紧急调阅”');
  await capture(page, 'lookup-failed-zh');
  await button(page, '紧急调阅').click();
  await choose(page, '影像所在医院', 'hospital-c');
  await field(page, '紧急调阅理由').fill('=车祸昏迷，需对比既往头颅CT');
  await choose(page, '确认人', 'colleague');
  await field(page, '确认人密码').fill('not the password');
  await button(page, '登记并紧急调阅').click();
  await fieldError(page, '确认人密码');
  await capture(page, 'break-glass-zh');
  await field(page, '确认人密码').fill(account('colleague').password);
  await button(page, '登记并紧急调阅').click();
  await see(page, '李强 (LI QIANG) · 男 · 1980-01-01 出生');
  await capture(page, 'case-zh');
  const viewer = await driver.openBothViewers(page, button(dialog(page), '调阅'), 'viewer-emergency');
  assert.equal(viewer.searchParams.get('StudyInstanceUIDs'), '2.25.201');
  await page.reload();
  await page.locator('.cases summary').click();
  await row(page, '李强').waitFor();
  await capture(page, 'own-cases-zh');
}

async function breakGlassAtStoppedHolder() {
  const page = await signIn('second.doctor', EN);
  await page.getByRole('banner').getByRole('button', { name: 'second.doctor' }).click();
  await page.getByRole('link', { name: 'My account' }).click();
  await field(page, 'Current password').last().fill(account('second.doctor').password);
  await button(page, 'Set up authenticator').click();
  const secret = await page.locator('.secret').innerText();
  await field(page, 'Authenticator code').fill(authenticatorCode(secret, 0));
  await field(page, 'Authenticator code').press('Enter');
  await see(page, 'requires a code');

  await go(page, 'Patient imaging');
  await page.getByRole('searchbox').fill(patient);
  await button(page, 'Emergency access').click();
  await choose(page, 'Holding hospital', 'hospital-a');
  await field(page, 'What is the emergency?').fill('车祸后意识不清');
  await field(page, 'Authenticator code').fill(authenticatorCode(secret, 1));
  await capture(page, 'break-glass-en');
  await button(page, 'Record and request').click();
  await see(page, 'has not answered');
  await button(page, 'Ask again').waitFor();
  await capture(page, 'unanswered-en');
}

async function withoutQuorum() {
  const page = await openPatient('doctor', ZH);
  await see(page, '检查列表可能不是最新的');
  await capture(page, 'outdated-zh');
  await breakGlassAtStoppedHolder();
}

async function withoutCore() {
  await breakGlassWithSecondPerson();
  const officer = await signIn('privacy-c', ZH);
  await menuCount(officer, 'reviews', 1);
  await go(officer, '紧急调阅复核');
  await row(officer, '=车祸昏迷').getByText('外院调阅本院').waitFor();
  await see(row(officer, '=车祸昏迷'), '李明 (doctor)');
  await capture(officer, 'reviews-zh');
  await go(officer, '我的待办');
  await handle(officer, '=车祸昏迷');
  await field(officer, '不合理').check();
  await button(officer, '提交复核').click();
  await fieldError(officer, '复核意见');
  await field(officer, '复核意见').fill('急诊记录与理由不符');
  await capture(officer, 'review-zh');
  await submit(officer, '提交复核');
  await task(officer, '=车祸昏迷').waitFor({ state: 'detached' });
  await menuCount(officer, 'reviews', 0);
  await go(officer, '紧急调阅复核');
  await button(officer, 'English').click();
  await field(officer, 'Include reviewed cases').check();
  await see(officer, '急诊记录与理由不符');
  await capture(officer, 'reviews-en');
}

async function oversight() {
  const officer = await signIn('privacy-c', EN);
  await go(officer, 'Audit');
  await tab(officer, 'Disclosures');
  await see(studyRow(officer, '2.25.201'), 'Break-glass');
  await studyRow(officer, '2.25.104').getByText('Policy versions').first().click();
  await see(officer, 'Access settings · Version 1');
  await capture(officer, 'disclosures-en');

  const page = await signIn('regulator', ZH);
  await go(page, '统计分析');
  await tab(page, '紧急调阅');
  await page.getByRole('img', { name: '各医院被调阅次数' }).getByText('hospital-c').waitFor();
  const cases = await downloaded(page, button(page, '导出 CSV'));
  assert.match(cases, /,1,1,1,"hospital-c","hospital-d"\r\n/);
  await capture(page, 'break-glass-chart-zh');
  await button(page, 'English').click();
  await tab(page, 'Disclosures');
  await page.getByRole('img', { name: 'Disclosures by basis' }).getByText('Encounter').waitFor();
  await capture(page, 'disclosure-chart-en');
  await choose(page, 'Basis', 'Break-glass');
  await page.keyboard.press('Escape');
  const disclosures = await downloaded(page, button(page, 'Export CSV'));
  assert.match(disclosures, /^[^\n]+\n[^\n]+"Emergency","Break-glass",1,[^\n]+\n$/);
  const everything = cases + disclosures + (await page.content());
  for (const secret of [patient, stranger, '李强', '王芳', '2.25.']) assert(!everything.includes(secret), secret);
}

async function lookupRule() {
  const admin = await signIn('admin-d', EN);
  await go(admin, 'Policies');
  await button(row(admin, 'Hospital rules').filter({ hasText: 'hospital-d' }), 'Edit').click();
  const rule = `${ALLOW_ALL}\n@id("lookup-in-encounter")\nforbid (principal, action == Action::"lookup", resource)\n`
    + 'unless { context has ground && context.ground.duty == Duty::"encounter" };\n';
  await field(admin, 'Rules (Cedar)').fill(rule.replace('.duty', '.dutty'));
  await button(admin, 'Check').click();
  await see(admin.locator('.ant-form-item-explain'), 'dutty');
  await capture(admin, 'invalid-rule-en');
  await field(admin, 'Rules (Cedar)').fill(rule);
  await button(admin, 'Check').click();
  await see(admin, 'without approval');
  await field(admin, 'Note').fill('查询须有就诊');
  await submit(admin, 'Publish');
  await see(admin, 'version 1 is in force');

  const page = await signIn('doctor', ZH);
  await search(page, stranger);
  await see(page, '该患者由我接诊。');
  await capture(page, 'lookup-denied-zh');
  await button(page, '确认并继续').click();
  await see(page, '尚未告知患者');
  await study(page, 'CT').waitFor();
}

/** Stricter privacy is on, and admits no look without a reason. */
async function lookBudget() {
  const desk = await signIn('desk-c', EN);
  await go(desk, 'Consents');
  await search(desk, stranger);
  await button(desk, 'Issue a code').click();
  await choose(desk, 'Receiving hospital', 'hospital-a');
  await button(desk, 'Confirm').click();
  const code = await desk.locator('.slip .secret').innerText();

  const page = await signIn('doctor-a', ZH);
  await search(page, stranger);
  await see(page, '人数已达上限');
  await page.getByText('凭患者授权码调阅').click();
  await field(page, '患者授权码').fill(code.slice(0, -1) + (code.endsWith('A') ? 'B' : 'A'));
  await button(page, '提交授权码并重新申请').click();
  await see(page, '未能确认该授权码');
  await capture(page, 'look-budget-zh');
  await field(page, '患者授权码').fill(code);
  await button(page, '提交授权码并重新申请').click();
  await study(page, 'CT').waitFor();
}

const walks = { policies, classification, encounter, restricted, optOut, desk, withoutQuorum, withoutCore, oversight, lookupRule, lookBudget };
assert(Object.hasOwn(walks, chosen), `the walks are: ${Object.keys(walks).join(', ')}`);
await driver.run([walks[chosen]]);
