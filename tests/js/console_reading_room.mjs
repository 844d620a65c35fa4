// Walks one stage of a county's day of reading: `node console_reading_room.mjs SETUP`.
//
// tests/tests/system/browser/reading_room.rs runs the stages, sends the images between them, and reads the PDFs.

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { eventually, screenshot } from './chromium.mjs';
import { button, choose, enterCredentials, field, go, handle, row, see, startDriver, submit, task } from './console_driver.mjs';
import { checkDisplay, listsDisplay } from './display_check.mjs';
import { inFirstScreen } from './first_screen.mjs';
import { amongNewReports } from './home_rows.mjs';
import { nextImage, startReading, viewed, writeNormal } from './reading_driver.mjs';
import { fitsScreen, keepsHalf, LAPTOP, shortcuts } from './reading_viewer.mjs';
import { fillAuditQueue, reviewBox, signAuditQueue } from './signing.mjs';

assert(process.argv[2], 'usage: node console_reading_room.mjs SETUP');
const { accounts, shots, walk, patients, studies = [], count, left, arriving, pointingFile } = JSON.parse(readFileSync(process.argv[2], 'utf8'));
const driver = await startDriver(shots, studies.map(it => it.patient_id));

const IMPRESSION = '右侧气胸。';
const COMMENT = '请补充处理建议';
const ADVICE = '建议立即行胸腔闭式引流。';
const UNOPENED = '您的患者有危急值，您尚未查看';

const signIn = name => driver.signIn(accounts[name], 'zh-CN');
const region = (page, name) => page.getByRole('region', { name, exact: true });
const banner = page => page.getByRole('alert', { name: '危急值', exact: true });

async function registration() {
  const desks = [await signIn('doctor0'), await signIn('doctor1')];
  for (const page of desks) await go(page, '检查登记');
  for (const [township, name] of patients) {
    const page = desks[township];
    await field(page, '姓名').fill(name);
    await page.getByRole('radio', { name: '女' }).check();
    await field(page, '出生日期').fill('19620314');
    await field(page, '检查项目').fill('胸部CT平扫');
    await page.locator('.ant-select-item-option').filter({ hasText: /^胸部CT平扫$/, visible: true }).click();
    await field(page, '病史及检查目的').fill(`${name}诉胸痛两小时`);
    await button(page, '登记').click();
    await see(page, `已登记：${name}`);
  }
  await screenshot(desks[0], shots, 'room-registration');
}

/** The page is about the patient whose images it shows, and has the history from the registration. */
async function matchesImages(page, study) {
  const { name, history } = studies.find(it => it.study_uid === study).form;
  await see(region(page, '会诊概要'), name);
  await see(page, history);
}

/** Runs in the page. */
function recordAlarms() {
  window.alarms = { sounds: 0, notifications: [] };
  AudioBufferSourceNode.prototype.start = () => window.alarms.sounds++;
  window.Notification = class {
    constructor(...content) {
      window.alarms.notifications.push(content);
    }

    close() {}
  };
}

async function lockedConsole(name) {
  const page = await signIn(name);
  await page.waitForFunction(() => localStorage.getItem('tessera.alarm'));
  await page.evaluate(recordAlarms);
  await page.context().clearCookies();
  await page.evaluate(() => void (window.location.hash = '#/consultations'));
  await field(page, '密码').waitFor();
  return page;
}

async function criticalFinding(resident, patient) {
  const doctor = await lockedConsole('doctor0');
  await button(resident, '报告危急值').click();
  await choose(resident, '危急值', '大量胸腔积液');
  await field(resident, '危急值描述').fill('右侧大量气胸，请立即处理。');
  await submit(resident, '立即通知申请医院');
  await banner(resident).waitFor();
  await keepsHalf(resident, shots);

  await see(banner(doctor), '有 1 项危急值待处理');
  await doctor.waitForFunction(() => window.alarms.sounds && window.alarms.notifications.length);
  const shown = await doctor.evaluate(() => JSON.stringify([document.title, document.body.innerText, window.alarms]));
  for (const secret of [patient, '气胸']) assert(!shown.includes(secret), `a locked console shows ${secret}`);
  await screenshot(doctor, shots, 'room-locked');
  await enterCredentials(doctor, 'doctor0', accounts.doctor0.password);
  await see(banner(doctor), '责任医师：doctor0');
  await banner(doctor).getByRole('link', { name: '查看会诊' }).click();
  await inFirstScreen(doctor.getByText('右侧大量气胸'), button(doctor, '确认知悉'));
  await button(doctor, '确认知悉').click();
  await submit(doctor, '确认知悉');
  await see(resident, /已于 .* 确认/);
  await answeredByColleague(resident, doctor, patient);
  await doctor.context().close();
}

/** A second finding is told to a nurse, and waits for the doctor who ordered the examination. */
async function answeredByColleague(resident, doctor, patient) {
  await button(resident, '报告危急值').click();
  await choose(resident, '危急值', '大量胸腔积液');
  await field(resident, '危急值描述').fill('纵隔明显左移。');
  await amongNewReports(doctor, async hasStayed => {
    await submit(resident, '立即通知申请医院');
    await inFirstScreen(banner(doctor).getByText(patient));
    await task(doctor, patient).waitFor();
    await hasStayed();
    await screenshot(doctor, shots, 'room-steady');
    await doctor.mouse.move(0, 0);
  });
  const second = resident.locator('.ant-alert').filter({ hasText: '纵隔明显左移' });
  await button(second, '补录电话通知').click();
  await field(resident, '接听人').fill('值班护士');
  await submit(resident, '保存');
  await banner(doctor).waitFor({ state: 'hidden' });

  await see(task(doctor, UNOPENED), patient);
  await screenshot(doctor, shots, 'room-unopened');
  await handle(doctor, UNOPENED);
  await see(doctor, '纵隔明显左移');
  await see(doctor, '本人已查看');
  await go(doctor, '我的待办');
  await task(doctor, UNOPENED).waitFor({ state: 'hidden' });
}

async function openAgain(page, patient) {
  await go(page, '阅片任务');
  await row(page, patient).getByRole('link').click();
  await nextImage(page);
  await see(region(page, '报告编辑'), COMMENT);
}

async function criticalAndReturned() {
  const [resident, patient] = [await signIn('resident'), studies[0].form.name];
  const study = await startReading(resident);
  await matchesImages(resident, study);
  await viewed(resident, study);
  await criticalFinding(resident, patient);
  await field(resident, '影像所见').fill('右侧胸腔见大量气体，右肺压缩约 70%。');
  await field(resident, '诊断意见').fill(IMPRESSION);
  await button(resident, '提交并下一例').click();
  await resident.waitForURL(/#\/worklist$/);

  const senior = await signIn('senior');
  await senior.setViewportSize(LAPTOP);
  await go(senior, '科室概况');
  await row(region(senior, '按医师'), '尚未领取').waitFor();
  await viewed(senior, await startReading(senior));
  await field(senior, '建议').fill(ADVICE);
  await button(senior, '退回修改').click();
  await field(senior, '修改意见').fill(COMMENT);
  await submit(senior, '确认');

  await openAgain(resident, patient);
  await eventually(async () => assert.equal(await field(resident, '诊断意见').inputValue(), IMPRESSION));
  await button(resident, '采纳审核修改').click();
  await screenshot(resident, shots, 'room-returned');
  await button(resident, '提交审核').click();
  await region(resident, '报告编辑').waitFor({ state: 'hidden' });

  await openAgain(senior, patient);
  await eventually(async () => assert.equal(await field(senior, '建议').inputValue(), ADVICE));
  await checkDisplay(senior, shots);
  await reviewBox(senior).check();
  await button(senior, '签发报告').click();
  for (const text of ['正式报告', '签发时显示器检测合格']) await see(region(senior, '会诊报告'), text);
  await listsDisplay(senior, shots);
}

async function auditQueue() {
  for (const [name, work] of [['resident', fillAuditQueue], ['senior', signAuditQueue]]) {
    const page = await driver.open(accounts[name].url, { viewport: LAPTOP, locale: 'zh-CN', hasTouch: true });
    await enterCredentials(page, name, accounts[name].password);
    await work(page, shots);
    await page.context().close();
  }
}

/** F8 leaves a case unsigned, and it comes back with its draft. */
async function skipAndReturn(page, study) {
  await field(page, '建议').fill(COMMENT);
  await page.keyboard.press('F8');
  const other = await nextImage(page, study);
  await matchesImages(page, other);
  assert.equal(await field(page, '建议').inputValue(), '');
  await page.goBack();
  assert.equal(await nextImage(page, other), study);
  await eventually(async () => assert.equal(await field(page, '建议').inputValue(), COMMENT));
  await field(page, '建议').fill('');
}

/** Three clicks lead from the list to the second study, and two to each further one. Any warning would stop them. */
async function normalStudies() {
  const page = await signIn('senior');
  await page.setViewportSize(LAPTOP);
  let study = await startReading(page);
  await fitsScreen(page);
  await shortcuts(page);
  await skipAndReturn(page, study);
  for (let number = 1; number <= count; number++) {
    await matchesImages(page, study);
    const sign = await writeNormal(page, study);
    if (number === 1) await screenshot(page, shots, 'room-normal');
    await sign.click();
    if (number < count || left) study = await nextImage(page, study);
    else await page.waitForURL(/#\/worklist$/);
  }
}

/** An urgent case waits at the pool's end until the reader has it sorted. Its images are sent once `pointingFile` exists. */
async function steadyPool() {
  const page = await signIn('senior');
  await page.setViewportSize(LAPTOP);
  await go(page, '阅片任务');
  const pool = region(page, '公共待阅列表');
  const links = pool.getByRole('link', { name: /^测试/ });
  const listsPatients = expected => eventually(async () => assert.deepEqual(await links.allInnerTexts(), expected));
  await links.nth(count - 1).waitFor();
  const waiting = await links.allInnerTexts();
  const aimedAt = links.filter({ hasText: waiting[0] });
  await aimedAt.hover();
  const before = await aimedAt.boundingBox();
  writeFileSync(pointingFile, '');

  const sortAgain = button(pool, '列表有更新，点击重新排序');
  await inFirstScreen(sortAgain);
  await listsPatients([...waiting, arriving]);
  const after = await aimedAt.boundingBox();
  assert(Math.abs(after.y - before.y) <= 1, `the row has moved from ${before.y} to ${after.y}`);
  await sortAgain.click();
  await listsPatients([arriving, ...waiting]);
}

await driver.run([{ registration, criticalAndReturned, auditQueue, normalStudies, steadyPool }[walk]]);
