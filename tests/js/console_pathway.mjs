// Walks one stage from a booking to its follow-up, in Chinese: `node console_pathway.mjs SETUP SCREENSHOT_DIR WALK`.
//
// tests/tests/system/browser/pathway.rs runs the stages, and sends the images between them.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { screenshot } from './chromium.mjs';
import { button, choose, closeDialog, dialog, field, go, handle, row, search, see, startDriver, submit, task } from './console_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';
import { nextImage, viewed } from './reading_driver.mjs';

const [setupFile, shots, walk] = process.argv.slice(2);
const { accounts, patient, examined, repeated, grown: grownOn, reading } = JSON.parse(readFileSync(setupFile, 'utf8'));
const driver = await startDriver(shots, [patient.split(':')[1]]);

const signIn = name => driver.signIn(accounts[name], 'zh-CN');
const daysAfter = (ms, days) => new Date(ms + days * 86_400_000).toISOString().slice(0, 10);
const tick = (within, name) => within.getByRole('radio', { name, exact: true }).check();
const region = (page, name) => page.getByRole('region', { name, exact: true });
const question = (page, label) => dialog(page).locator('.ant-form-item').filter({ hasText: label });

const [DAY, DUE] = [daysAfter(Date.now(), 3), daysAfter(Date.parse(examined), 28)];
const ITEM = '胸部CT增强';
const ADVICE = '建议4周后复查胸部CT平扫';
const FURTHER = '建议增强CT进一步检查';
const WARNINGS = ['有对比剂不良反应史', '肾功能异常'];
const LAPTOP = { width: 1366, height: 768 };
const LOW_EGFR = /肾功能异常：肾小球滤过率 25 mL\/min\/1\.73m²（\d{4}-\d\d-\d\d 填写）/;
const PERFORMED = new RegExp(`复查日期 ${repeated} · .*city`);
const IMPRESSION = '右肺上叶结节，考虑炎性。';
const EARLIER = `上次报告（检查日期 ${examined}）：${IMPRESSION}`;
const GROWN = '右肺上叶结节较前增大。';

async function onSmallScreen(name) {
  const page = await signIn(name);
  await page.setViewportSize(LAPTOP);
  return page;
}

/** All are on the first screen, and none begins above the one before it. */
async function fromTheTop(...locators) {
  await inFirstScreen(...locators);
  const tops = await Promise.all(locators.map(async locator => Math.round((await locator.first().boundingBox()).y)));
  assert.deepEqual(tops, [...tops].sort((one, other) => one - other), locators.join());
}

/** The controls are where they were before `change`. */
async function stayInPlace(controls, change) {
  const places = () => Promise.all(controls.map(control => control.boundingBox()));
  const before = await places();
  await change();
  assert.deepEqual(await places(), before);
}

/** Opens a sheet, and checks what the printer gets. Returns that text. */
async function printed(page, name, texts) {
  await button(page, name).click();
  const sheet = page.locator('.slip');
  await page.emulateMedia({ media: 'print' });
  for (const text of texts) await see(sheet, text);
  const whole = await sheet.innerText();
  await page.emulateMedia({ media: null });
  await closeDialog(page);
  await sheet.waitFor({ state: 'detached' });
  return whole;
}

/** It answers two of the screening questions, and the open ones do not block it. */
async function book(page) {
  await go(page, '双向转诊');
  await button(page, '发起转诊').click();
  await field(page, '身份证号或患者号').fill('P1');
  await field(page, '身份证号或患者号').press('Enter');
  await tick(dialog(page), '转检');
  await choose(page, '预约检查项目', ITEM);
  await field(page, '预约日期').fill(DAY);
  await field(page, '病情及转诊原因').fill('咳嗽两周。');
  await tick(question(page, '正在服用二甲双胍'), '有');
  await tick(question(page, '哮喘'), '无');
  await dialog(page).getByText('患者口头同意').click();
  await button(page, '提交转诊').click();
  await inFirstScreen(dialog(page).getByText('可约时段', { exact: true }), question(page, '可约时段').getByText('此项为必填项'));
  await choose(page, '可约时段', '09:30');
  await screenshot(page, shots, 'pathway-booking');
  await submit(page, '提交转诊');
}

/** It leaves the question about infection open. */
async function answer(page) {
  await see(page, /尚未填写：.*既往对比剂不良反应.*甲亢$/);
  await see(page, '正在服用二甲双胍: 有');
  await button(page, '填写筛查').click();
  await tick(question(page, '病情'), '不详');
  await tick(question(page, '既往对比剂不良反应'), '有');
  await field(page, '肾小球滤过率').fill('44.9');
  await submit(page, '保存');
  for (const text of WARNINGS) await see(page, text);
  await see(page, '肾小球滤过率: 44 mL/min/1.73m²');
  await printed(page, '知情同意书', ['检查医院', /^不详$/, '正在服用二甲双胍']);
}

async function giveContrast(page, accession) {
  await go(page, '检查前筛查');
  await search(page, accession);
  for (const text of WARNINGS) await see(row(page, accession), text);
  await button(row(page, accession), '筛查').click();
  for (const text of ['转诊时填写', '【转诊时患者告知】正在服用二甲双胍', /尚未填写：传染病.*正在服用二甲双胍/]) await see(dialog(page), text);
  await screenshot(page, shots, 'pathway-screening');
  await printed(page, '知情同意书', [accession, ...WARNINGS, '患者或代理人签名']);
  await button(page, '记录对比剂').click();
  await field(page, '对比剂名称').fill('碘克沙醇');
  await field(page, '用量（毫升）').fill('60');
  await tick(dialog(page), '轻度反应');
  await button(dialog(page), '保存').click();
  await see(page, '碘克沙醇 60 毫升');
}

/** The registrar answers the open question, and cannot change the doctor's answers. */
async function addAtDesk(page, accession) {
  await go(page, '检查前筛查');
  await search(page, accession);
  await button(row(page, accession), '筛查').click();
  await button(page, '填写筛查').click();
  await see(question(page, '肾小球滤过率'), '如需修改请联系医护人员');
  await question(page, '既往对比剂不良反应').getByRole('radio', { name: '无', exact: true, disabled: true }).waitFor({ state: 'attached' });
  await tick(question(page, '传染病'), '无');
  await tick(question(page, '正在服用二甲双胍'), '有');
  await screenshot(page, shots, 'pathway-desk');
  await button(dialog(page), '保存').click();
  for (const text of ['传染病: 无', '正在服用二甲双胍: 有', ...WARNINGS]) await see(page, text);
}

/** The desk asks while it registers another patient. A low eGFR warns before the click, and stays in view afterwards. */
async function registerWithAnswers(page) {
  const asked = label => page.getByRole('region', { name: '检查前筛查', exact: true }).locator('.ant-form-item').filter({ hasText: label });
  await closeDialog(page);
  await page.setViewportSize(LAPTOP);
  await go(page, '检查登记');
  await field(page, '身份证号').fill('11010519491231002X');
  await field(page, '姓名').fill('测试王芳');
  await field(page, '检查项目').fill(ITEM);
  await page.locator('.ant-select-item-option').filter({ hasText: new RegExp(`^${ITEM}$`), visible: true }).click();
  await choose(page, '开单医师', '测试主治');
  await field(page, '病史及检查目的').fill('咳嗽两周。');
  await tick(asked('哮喘'), '有');
  await field(page, '患者电话').fill('13800000000');
  await stayInPlace([asked('正在服用二甲双胍'), button(page, '登记')], async () => {
    await field(page, '肾小球滤过率').fill('25');
    await inFirstScreen(page.getByText('肾功能异常'), button(page, '登记'));
  });
  await screenshot(page, shots, 'pathway-registration');
  let release;
  const isReleased = new Promise(resolve => (release = resolve));
  await page.route('**/bookings', async route => {
    if (route.request().method() === 'GET') await isReleased;
    await route.continue();
  });
  await button(page, '登记').click();

  const last = page.getByRole('region', { name: '上一条登记', exact: true });
  await see(last, '已登记');
  await stayInPlace([field(page, '姓名')], async () => {
    release();
    await see(last, '有哮喘');
  });
  await field(page, '姓名').fill('测试下一位');
  await inFirstScreen(last.getByText(`测试王芳 · ${ITEM}`), last.getByText(LOW_EGFR));
  await see(row(page, '测试王芳'), LOW_EGFR);
  await screenshot(page, shots, 'pathway-registered');
  await button(last, '筛查与知情同意书').click();
  await see(dialog(page), /尚未填写：.*甲亢$/);
  await inFirstScreen(dialog(page).getByText(/请开单医师决定.*开单医师 测试主治.*患者电话 13800000000/));
  await screenshot(page, shots, 'pathway-next-step', { animations: 'disabled' });
  await closeDialog(page);
}

/** Both of the technologist's lists begin with that patient. */
async function seeDanger(page) {
  await page.setViewportSize(LAPTOP);
  await page.goto(new URL('#/home', page.url()).href);
  await page.reload();
  await inFirstScreen(page.locator('.tasks > li').first().filter({ hasText: '测试王芳' }).getByText(LOW_EGFR));
  await screenshot(page, shots, 'pathway-danger');
  await go(page, '检查前筛查');
  await inFirstScreen(page.locator('.ant-table-row').first().filter({ hasText: '测试王芳' }).getByText(LOW_EGFR));
}

async function booking() {
  const township = await signIn('doctor');
  await book(township);
  await answer(township);
  await see(township, '预约成功');
  const sheet = await printed(township, '检查预约单', [ITEM, `${DAY} 09:30`, '禁食四小时']);
  const [accession] = sheet.match(/\d{12}/);
  const technologist = await signIn('technologist');
  await giveContrast(technologist, accession);
  const desk = await signIn('registrar');
  await addAtDesk(desk, accession);
  await registerWithAnswers(desk);
  await button(technologist, '填写记录').click();
  await see(dialog(technologist), /登记员补充.*测试登记员/);
  await screenshot(technologist, shots, 'pathway-versions');
  await seeDanger(technologist);
  await township.reload();
  for (const text of ['患者有对比剂不良反应记录', '碘克沙醇 60 毫升']) await see(township, text);
  await driver.capture(township, 'pathway-referral');
}

async function report() {
  const page = await signIn('senior');
  await page.evaluate(id => void (window.location.hash = `#/consultation/${id}`), reading);
  await viewed(page, await nextImage(page));
  await field(page, '影像所见').fill('右肺上叶见结节，直径约 8 mm。');
  await field(page, '诊断意见').fill(IMPRESSION);
  await field(page, '建议').fill(`${ADVICE}。`);
  await inFirstScreen(page.getByText(`应于 ${DUE} 复查`), button(page, '签发报告'));
  await field(page, '建议').fill(`${ADVICE}。${FURTHER}。`);
  await button(page, '签发报告').click();
  const further = dialog(page).getByRole('listitem').filter({ hasText: FURTHER });
  await see(further, '未定时间');
  await button(further, '3个月内').click();
  await see(further, /应于 .* 复查/);
  await see(dialog(page), `${ADVICE}。${FURTHER}（3个月内复查）。`);
  assert.equal(await dialog(page).locator('.ant-btn-dangerous, .ant-alert-warning, .ant-alert-error').count(), 0, 'correct advice is no warning');
  await screenshot(page, shots, 'pathway-due-date');
  await button(further, '无需提醒').click();
  await see(further, '不跟踪');
  await submit(page, '确认无误，继续提交');
  await see(page.getByRole('status'), `应于 ${DUE} 复查`);
  for (const text of ['正式报告', `${FURTHER}（无需系统提醒）`]) await see(page, text);
}

async function referrerLearns(texts) {
  const page = await signIn('doctor');
  await handle(page, '转诊有新进展');
  for (const text of texts) await see(page, text);
  await button(page, '标为已读').click();
  await button(page, '标为已读').waitFor({ state: 'detached' });
}

/** A scan without a report closes nothing. */
async function unreported() {
  const page = await signIn('clinician');
  for (const text of [`应复查日期 ${DUE}`, EARLIER]) await see(task(page, '患者逾期未复查'), text);
  await go(page, '复查随访');
  for (const text of [DUE, '已逾期', PERFORMED, '尚未出具报告']) await see(row(page, ADVICE), text);
  await button(page, '由我负责').click();
  await see(row(page, ADVICE), '测试主治');
  await driver.capture(page, 'pathway-overdue');
  await referrerLearns(['报告已出具', '复查已逾期', `应复查日期：${DUE}`]);
}

/** Another hospital's report is not quoted, and needs the patient's consent. */
async function closed() {
  const page = await onSmallScreen('clinician');
  const done = task(page, '患者已复查，请确认');
  await fromTheTop(done.getByText('有新的检查报告'), done.getByText(EARLIER));
  await see(done, PERFORMED);
  assert.doesNotMatch(await done.innerText(), /已吸收/);
  await handle(page, '患者已复查，请确认');
  await fromTheTop(region(page, '本次复查结果').getByText(`检查日期 ${repeated}`), button(page, '到患者页面调阅'), region(page, '上次报告').getByText(IMPRESSION));
  await screenshot(page, shots, 'pathway-done');
  await submit(page, '确认知悉');
  await task(page, '复查').waitFor({ state: 'detached' });
  await task(page, '转诊有新进展').waitFor({ state: 'detached' });
  await go(page, '复查随访');
  await page.getByText('已结束', { exact: true }).click();
  await see(row(page, ADVICE), PERFORMED);
  await referrerLearns(['请在患者页面查找该次复查']);
}

/** Returns the list that gets the path of each request about one patient. The node audits every such request. */
function watchPatientReads(page) {
  const paths = [];
  page.on('request', request => {
    if (request.postDataJSON()?.patient) paths.push(new URL(request.url()).pathname);
  });
  return paths;
}

/** The new result comes first in the row and in the dialog, and the earlier impression follows with its own date. */
async function grown() {
  const page = await onSmallScreen('clinician');
  const done = task(page, '患者已复查，请确认');
  await fromTheTop(done.getByText(GROWN), done.getByText(EARLIER));
  await inFirstScreen(done.getByText(new RegExp(`复查日期 ${grownOn} · .*county`)));
  assert.equal(await done.getAttribute('data-rank'), 'urgent');
  await screenshot(page, shots, 'pathway-grown-home');
  await go(page, '复查随访');
  await fromTheTop(row(page, GROWN).getByText(GROWN), row(page, GROWN).getByText(EARLIER));
  await screenshot(page, shots, 'pathway-grown-list');
  const reads = watchPatientReads(page);
  await button(page, '查看结果').click();
  const result = text => region(page, '本次复查结果').getByText(text);
  const earlier = text => region(page, '上次报告').getByText(text);
  await fromTheTop(
    result(`检查日期 ${grownOn}`), result(GROWN), result('胸外科就诊。'), result('直径约 12 mm'), earlier(`检查日期 ${examined}`), earlier(IMPRESSION), button(page, '确认知悉'),
  );
  await inFirstScreen(result('重点关注'), dialog(page).getByText(/\d+ 岁/));
  assert.deepEqual(reads, ['/api/v1/reports/search'], 'the dialog reads only the new report');
  await screenshot(page, shots, 'pathway-grown', { animations: 'disabled' });
  await button(page, '发起转诊').click();
  assert.match(await field(page, '病情及转诊原因').inputValue(), new RegExp(`复查日期 ${grownOn}.*${GROWN}.*${examined}`, 's'));
  await closeDialog(page);

  // A signed report is filed as a structured report and a PDF, and is shown once.
  await button(page, '查看全文').click();
  const signed = text => dialog(page).getByText(text);
  await fromTheTop(signed(`检查日期 ${examined}`), signed(IMPRESSION), signed(ADVICE), signed('直径约 8 mm'), signed('下载 PDF 报告'));
  assert.deepEqual([await dialog(page).locator('article').count(), await page.locator('object').count()], [1, 0]);
  await screenshot(page, shots, 'pathway-earlier', { animations: 'disabled' });
}

await driver.run([{ booking, report, unreported, closed, grown }[walk]]);
