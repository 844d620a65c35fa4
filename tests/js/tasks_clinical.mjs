// The commonest tasks of doctors, nurses and technologists, for `role` of demo_driver.mjs.

import assert from 'node:assert/strict';
import { button, choose, closeDialog, dialog, field, handle, row, search, see, studyMenu, submit, task } from './console_driver.mjs';
import { entry, link, newTab, radio, region, study } from './demo_driver.mjs';
import { checkDisplay } from './display_check.mjs';
import { nextImage, viewed } from './reading_driver.mjs';
import { reviewBox } from './signing.mjs';
import { closeViewer, lightImage, lightMeasure } from './viewer_driver.mjs';

export const OPTED_OUT = '000000198001010021';
const WITH_CONSENT = '改用患者授权调阅';
const IMPRESSION = '右侧气胸。';

export async function findHistory(page, check, demo) {
  await search(page, demo.consenting);
  await study(page, /测试县人民医院/).waitFor();
  assert.doesNotMatch(await page.locator('body').innerText(), /Hospital/);
  assert.match(await page.locator('.watermark span').first().getAttribute('data-text'), /^\p{sc=Han}+ [a-z]+\n测试\p{sc=Han}+院\n\d{4}-/u);
  await check('patient');
}

export async function openAndMeasure(page, check, demo) {
  await findHistory(page, check, demo);
  await button(study(page, /测试县人民医院/), '调阅').click();
  await button(page, WITH_CONSENT).or(page.locator('.viewer[open]')).waitFor();
  if (await button(page, WITH_CONSENT).isVisible()) await button(page, WITH_CONSENT).click();
  await lightImage(page);
  assert.match((await lightMeasure(page, '测距', [150, 250], [350, 250])).text, /\d mm/);
  await check('viewer');
  await closeViewer(page);
}

export async function compare(page, _check, demo) {
  await search(page, demo.consenting);
  await (await studyMenu(page.getByRole('listitem').filter({ hasText: '本院' }).first(), '对比')).click();
  await button(study(page, /测试县人民医院/), '与此对比').click();
  await demo.openBothViewers(page, button(page, WITH_CONSENT), 'viewer-compare', 2);
}

export async function readEarlierReport(page, check, demo) {
  await search(page, demo.unread);
  await (await studyMenu(study(page, /本院.*已出报告/), '报告')).click();
  await see(dialog(page), '结节');
  await check('earlier-report');
  await closeDialog(page);
}

export async function requestEmergency(page, check, demo) {
  await search(page, demo.unread);
  await (await studyMenu(page, '申请会诊')).click();
  await choose(page, '会诊类型', '疑难会诊');
  await choose(page, '紧急程度', '急诊');
  await field(page, '会诊目的').fill('请明确有无气胸。');
  await field(page, '病史、临床诊断及检验结果').fill('突发胸痛、气促 2 小时。');
  await radio(page, '患者口头同意');
  await check('request');
  await button(page, '提交申请').click();
  await see(dialog(page), '测试主任医师');
  await submit(page, '完成');
}

export async function breakGlass(page, check, demo) {
  await page.getByRole('searchbox').fill(demo.consenting);
  await button(page, '紧急调阅').click();
  await choose(page, '影像所在医院', /测试县人民医院/);
  await field(page, '紧急调阅理由').fill('车祸昏迷，需对比既往影像');
  await choose(page, '确认人', '示例护士');
  await field(page, '确认人密码').fill(demo.passwordOf('hospital-c/nurse'));
  await check('emergency');
  await button(page, '登记并紧急调阅').click();
  await button(dialog(page), '调阅').first().waitFor();
  await closeDialog(page);
}

async function raiseCritical(page, check) {
  await button(page, '报告危急值').click();
  await field(page, '危急值').fill('气胸');
  await page.locator('.ant-select-item-option').filter({ visible: true, hasText: '大量胸腔积液' }).click();
  await field(page, '危急值描述').fill('右侧大量气胸，请立即处理。');
  await check('critical');
  await submit(page, '立即通知申请医院');
}

async function write(page) {
  await field(page, '影像所见').fill('右侧胸腔见大量气体，右肺压缩约 70%。');
  await field(page, '诊断意见').fill(IMPRESSION);
}

export async function signEmergencyOnPhone(page, check) {
  await task(page, '待接诊').waitFor();
  assert.equal(await page.locator('.tasks > li').first().getAttribute('data-rank'), 'emergency');
  await handle(page, '待接诊');
  await button(page, '接诊').click();
  await lightImage(page);
  await check('case');
  await button(page, /^对比 \d/).first().click();
  assert.notEqual(await lightImage(page, 1), await lightImage(page));
  const { height } = await page.locator('.light .stage').last().boundingBox();
  assert(height > 250, `the prior is ${height} px high`);
  await check('prior');
  await raiseCritical(page, check);
  await write(page);
  await check('editor');
  await button(page, '签发报告').click();
  await see(region(page, '会诊报告'), '正式报告');
  await see(region(page, '会诊报告'), '小屏幕');
}

export async function acceptAndSign(page, check) {
  await handle(page, '待接诊');
  await button(page, '接诊').click();
  await viewed(page, await nextImage(page));
  await write(page);
  await check('reading');
  await button(page, '签发报告').click();
  await see(region(page, '会诊报告'), '正式报告');
}

export async function acknowledgeCritical(page, check) {
  await page.locator('.tasks > li:first-child[data-rank=critical] .ant-btn').click();
  await button(page, '确认知悉').click();
  await check('acknowledge');
  await submit(page, '确认知悉');
  await see(page, /已于 .* 确认/);
}

export async function printReport(page, check) {
  await entry(page, '查会诊进度与报告');
  await radio(page, '全部');
  await check('requests');
  await row(page, '已出报告').filter({ hasText: /急诊|加急/ }).getByRole('link').first().click();
  await see(region(page, '会诊报告'), IMPRESSION);
  await check('report');
  const printed = await newTab(link(region(page, '会诊报告'), '打印').first());
  await see(printed, IMPRESSION);
  await printed.close();
}

/** The urgent one of the townships' two studies comes first. */
export async function writeUrgentReport(page, check) {
  await task(page, '测试患者东').waitFor();
  await see(page.locator('.tasks > li').first(), '测试患者西');
  await handle(page, '测试患者西');
  await viewed(page, await nextImage(page));
  await write(page);
  await check('reading');
  await raiseCritical(page, check);
  await button(page, '提交审核').click();
  await region(page, '报告编辑').waitFor({ state: 'hidden' });
}

export async function auditAndSign(page, check, demo) {
  await handle(page, '审核报告');
  await viewed(page, await nextImage(page));
  await checkDisplay(page, demo.shots);
  await reviewBox(page).check();
  await button(page, '签发报告').click();
  await see(region(page, '会诊报告'), '签发时显示器检测合格');
  await check('signed');
}

export async function seeWorklist(page, check) {
  await entry(page, '阅片与签发');
  await row(page, '测试患者东').waitFor();
  await check('worklist');
}

export async function seeDepartment(page, check) {
  await entry(page, '看科室今日概况');
  for (const reader of ['测试住院医师', '测试副主任医师', '尚未领取']) await row(region(page, '按医师'), reader).waitFor();
  const counts = async site => (await row(region(page, '按乡镇及申请机构'), site).getByRole('cell').allInnerTexts())[4];
  assert.deepEqual([await counts('东乡'), await counts('西乡')], ['1', '0'], 'the waiting cases');
  await check('department');
}

/** The demo's scanner leaves a head CT alone. */
async function book(page, name) {
  await field(page, '姓名').fill(name);
  await choose(page, '检查项目', /^头颅CT平扫$/);
  await field(page, '病史及检查目的').fill('头痛三天');
  await button(page, '登记').click();
}

export const registerFor = doctor => async (page, check) => {
  await entry(page, '登记检查');
  await radio(page, '女');
  await field(page, '出生日期').fill('19620314');
  await choose(page, '开单医师', doctor);
  await book(page, '测试丙');
  await see(page, '已登记：测试丙');
  await check('reception');
};

export async function registerAndCorrect(page, check) {
  await entry(page, '登记检查');
  await field(page, '身份证号').fill(OPTED_OUT);
  await book(page, '测试甲');
  await see(page, '测试甲已登记禁止调阅');
  await (await studyMenu(row(page, '测试甲'), '更正')).click();
  await field(dialog(page), '姓名').fill('测试乙');
  await submit(page, '保存');
  await check('reception');
  await (await studyMenu(row(page, '测试乙'), '撤销登记')).click();
  await submit(page, '确认');
  await see(page, '已撤销');
}

export async function seeWaitingPatient(page, check) {
  await handle(page, '测试丙');
  await see(dialog(page), '尚无图像和报告');
  await check('booking');
  await closeDialog(page);
}

export async function seeFailedCheck(page, check) {
  await handle(page, '质控不合格');
  await see(dialog(page), /层厚/);
  await check('failure');
  await closeDialog(page);
}

/** The patient's disc is a study that was downloaded at another hospital. */
export async function importDisc(page, check, demo) {
  const other = await demo.enter('hospital-b/doctor');
  await search(other, demo.unread);
  const [disc] = await Promise.all([other.waitForEvent('download'), (await studyMenu(study(other, '本院'), '下载')).click()]);
  const buffer = Buffer.concat(await (await disc.createReadStream()).toArray());
  await entry(page, '导入影像');
  await page.getByRole('radio').first().check();
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), button(page, '上传文件或 ZIP 压缩包').click()]);
  await chooser.setFiles({ name: '光盘.zip', mimeType: 'application/zip', buffer });
  await see(page, '可按姓名查找并打开该检查');
  await check('upload');
}
