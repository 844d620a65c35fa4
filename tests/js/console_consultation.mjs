// Walks a consultation from its request to a corrected report: `node console_consultation.mjs SETUP SCREENSHOT_DIR WALK,...`.
//
// tests/tests/system/browser/consultation.rs prepares the federation and runs the walks in order; each builds on the
// earlier ones. The township holds two chest CTs of one patient, and the county's roster has a resident and a senior.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { eventually, screenshot } from './chromium.mjs';
import {
  button, choose, chooseFile, closeDialog, confirmed, dialog, downloaded, field, fieldError, go, handle, menuCount, row, search, see, startDriver, studyMenu, submit, tab, task,
} from './console_driver.mjs';
import { pickByEverydayName, seenOnEveryScreen } from './critical_screens.mjs';
import { inFirstScreen } from './first_screen.mjs';
import { seesCriticalReportFirst } from './home_rows.mjs';
import { nextImage, viewed } from './reading_driver.mjs';
import { fitsScreens, measure, readsOnPhone, secondScreen } from './reading_viewer.mjs';

const [setupFile, shots, chosen] = process.argv.slice(2);
assert(chosen, 'usage: node console_consultation.mjs SETUP SCREENSHOT_DIR WALK,...');
const { accounts, patient } = JSON.parse(readFileSync(setupFile, 'utf8'));
const driver = await startDriver(shots, [patient]);
const { captureBoth } = driver;

const [EN, ZH] = ['en-GB', 'zh-CN'];
const QUESTION = '请明确有无气胸 <b>急</b>';
const LABORATORY = '白细胞 11.2';
const FINDINGS = '右侧胸腔见大量气体，右肺压缩约 70%。';
const IMPRESSION = '右侧气胸。';
const ADVICE = '建议立即行胸腔闭式引流。';
const TEMPLATE = '{侧别:左|右}侧气胸，{侧别}肺压缩{比例}%。';
const DRAFTS = '**/consultations/*/draft';

const signIn = (name, locale) => driver.signIn(accounts.find(it => it.name === name), locale);
const region = (page, name) => page.getByRole('region', { name, exact: true });
const link = (page, name) => page.getByRole('link', { name, exact: true });
const banner = page => page.getByRole('alert', { name: /^(Critical finding|危急值)$/ });
const figure = (page, name) => page.getByRole('group', { name, exact: true }).locator('.figure').textContent();
const viewer = page => page.locator('iframe[data-reading=shown]').contentFrame();
const openCase = (page, state) => row(page, state).getByRole('link', { name: '测试患者' }).click();

async function awaitImage(page, number) {
  await viewer(page).getByText(`(${number}/3)`).first().waitFor();
  await viewed(page, await nextImage(page));
}

/** The viewer is costly to draw, and the walks need it only in places. */
async function hideImages(page) {
  await button(page, /^(Hide the images|收起图像)$/).click();
}

async function openFigures(name) {
  const page = await signIn(name, EN);
  await go(page, 'Indicators');
  await tab(page, 'Consultation');
  return page;
}

async function figuresBefore() {
  const page = await openFigures('regulator');
  await see(page, 'No consultation has been requested');
  await eventually(async () => assert.equal(await figure(page, 'Reported in time'), '— 0 / 0'));
  await eventually(async () => assert.equal(await figure(page, 'Mean turnaround (min)'), '—'));
}

async function beginRequest(page) {
  await search(page, patient);
  await (await studyMenu(page.getByRole('listitem').filter({ hasText: '胸部CT平扫' }), '申请会诊')).click();
}

async function fillRequest(page, service) {
  await choose(page, '会诊类型', service);
  await field(page, '会诊目的').fill(QUESTION);
  await field(page, '病史、临床诊断及检验结果').fill('突发胸痛、气促 2 小时。');
  await page.getByRole('radio', { name: '患者口头同意' }).check();
}

async function nobodyEligible() {
  const page = await signIn('doctor', ZH);
  await beginRequest(page);
  await button(page, '提交申请').click();
  for (const label of ['会诊类型', '会诊目的', '病史、临床诊断及检验结果']) await fieldError(page, label);
  await fillRequest(page, '疑难会诊');
  await chooseFile(page, 'large.pdf', Buffer.alloc((5 << 20) + 1));
  await see(page, 'large.pdf 超过 5 MiB');
  await choose(page, '指定专家', '测试过期');
  await field(page, '会诊目的').click();
  await button(page, '提交申请').click();
  await fieldError(page, '指定专家');
  await field(page, '指定专家').press('Backspace');
  await field(page, '会诊目的').click();
  await button(page, '提交申请').click();
  for (const text of ['暂无符合条件的专家', '职称不符合要求：2 人', '医院等级不符合要求：1 人']) await see(dialog(page), text);
  await captureBoth(page, 'nobody-eligible');

  await link(page, '查看会诊').click();
  await button(page, '取消会诊').click();
  await field(page, '原因').fill('改为托管诊断');
  await submit(page, '确认');
  await see(region(page, '会诊概要'), '已取消');
}

async function request(doctor) {
  await beginRequest(doctor);
  await fillRequest(doctor, '托管诊断');
  await choose(doctor, '紧急程度', '加急');
  await choose(doctor, '既往检查', '胸部CT体检');
  await field(doctor, '危急值联系电话').click();
  await field(doctor, '危急值联系电话').fill('0000-1234567');
  await chooseFile(doctor, '血常规.txt', LABORATORY);
  await captureBoth(doctor, 'request');
  await button(doctor, '提交申请').click();
  for (const text of ['已分配专家', '测试住院医', '第 1 专业对口']) await see(dialog(doctor), text);
  await dialog(doctor).getByText('未入选的专家').click();
  await see(dialog(doctor), '上岗证已过期：1 人');
  await captureBoth(doctor, 'assigned');
  await button(doctor, '完成').click();
}

async function material(resident, doctor) {
  await button(resident, 'Ask for material').click();
  await field(resident, 'What is needed').fill('有无外伤史？');
  await submit(resident, 'Confirm');
  await go(doctor, '会诊申请');
  await openCase(doctor, '需补充资料');
  await see(region(doctor, '讨论'), '有无外伤史？');
  await inFirstScreen(doctor.getByRole('alert').getByText('有无外伤史？'), button(doctor, '补充资料'));
  await button(doctor, '补充资料').click();
  await field(doctor, '补充说明').fill('否认外伤史。');
  await button(doctor, '选择既往检查').click();
  await field(doctor, '既往检查').waitFor();
  await submit(doctor, '发送');
  await see(resident, '否认外伤史。');
  assert.equal(await downloaded(resident, link(resident, '血常规.txt')), LABORATORY);
}

async function ownTemplate(resident) {
  const measured = await field(resident, 'Findings').inputValue();
  await button(resident, 'Templates').click();
  await button(resident, 'New template from this report').click();
  await field(resident, 'Template name').fill('我的气胸');
  await field(dialog(resident), 'Findings').fill(TEMPLATE);
  await button(resident, 'Save').click();
  await button(dialog(resident), 'Edit').click();
  await field(resident, 'Template name').waitFor();
  await eventually(async () => assert.equal(await field(dialog(resident), 'Findings').inputValue(), TEMPLATE));
  await button(resident, 'Save').click();
  await button(dialog(resident), 'Edit').waitFor();
  await closeDialog(resident);
  await button(resident, '我的气胸').click();
  await choose(resident, '侧别', '右');
  await button(resident, 'Insert').click();
  await eventually(async () => assert.equal(await field(resident, 'Findings').inputValue(), `${measured}\n右侧气胸，右肺压缩___%。`));

  // Fields that are filled in but not yet inserted outlast leaving the case.
  await button(resident, '我的气胸').click();
  await choose(resident, '侧别', '左');
  await go(resident, 'Worklist');
  await openCase(resident, 'Being read');
  await hideImages(resident);
  await eventually(async () => assert.match(await field(resident, 'Findings').inputValue(), /左侧气胸，左肺压缩___%。$/));

  await field(resident, 'Findings').fill('\t左侧\t右侧\n测试𬱖\t\t5 mm');
  await resident.getByRole('cell', { name: '5 mm' }).waitFor();
  await eventually(async () => assert.deepEqual(await resident.locator('.editor td').allTextContents(), ['', '左侧', '右侧', '测试𬱖', '', '5 mm']));
  assert.equal(await resident.evaluate(async () => (await document.fonts.load('1em Rare', '𬱖')).length), 1);
}

/** Typing outlasts a failed save, a live update, another page and a reload. */
async function draft(resident, doctor) {
  await choose(resident, 'Insert a template', 'Normal chest CT');
  await eventually(async () => assert.match(await field(resident, 'Findings').inputValue(), /胸廓对称/));
  await see(resident, 'Draft saved');
  await resident.route(DRAFTS, route => route.abort());
  await field(resident, 'Findings').fill(FINDINGS);
  await field(resident, 'Impression').fill(IMPRESSION.replace('右', '左'));
  await see(resident, 'Not saved yet');
  await field(doctor, '留言').fill('患者气促加重。');
  await button(doctor, '发送').click();
  await see(region(resident, 'Discussion'), '患者气促加重。');
  await go(resident, 'Worklist');
  await openCase(resident, 'Being read');
  await hideImages(resident);
  await eventually(async () => assert.equal(await field(resident, 'Findings').inputValue(), FINDINGS));
  await resident.unroute(DRAFTS);
  await see(resident, 'Draft saved');
  await resident.reload();
  await hideImages(resident);
  await eventually(async () => assert.equal(await field(resident, 'Findings').inputValue(), FINDINGS));
}

async function draftInTwoWindows(resident) {
  const other = await resident.context().newPage();
  await other.goto(resident.url());
  await hideImages(other);
  await Promise.all([other.waitForResponse(DRAFTS), field(other, 'Advice').fill('另一窗口')]);
  await other.close();
  await button(resident, 'Submit for audit').click();
  await button(resident, 'Keep both').click();
  await see(resident, 'Draft saved');
  await eventually(async () => assert.equal(await field(resident, 'Advice').inputValue(), '请结合临床。\n另一窗口'));
}

async function keyImage(resident, doctor) {
  await field(resident, 'New note').fill('见此层面 <img src=x>');
  await resident.getByRole('checkbox', { name: 'Link a key image' }).check();
  await choose(resident, 'Series', '肺窗');
  await choose(resident, 'Image', 'Image 2');
  await button(resident, 'Send').click();
  await see(region(doctor, '讨论'), '见此层面 <img src=x>');
  await button(doctor, '查看关键图像').click();
  await see(doctor.locator('.light .position'), '2 / 3');
  await screenshot(doctor, shots, 'key-image');
  await hideImages(doctor);
}

async function lostStream(doctor) {
  const [stream, warning] = [/v1\/changes/, doctor.getByText('本机可能漏收危急值')];
  await doctor.route(stream, route => route.abort());
  await doctor.reload();
  await warning.waitFor();
  await doctor.unroute(stream);
  await warning.waitFor({ state: 'detached' });
}

async function lockedConsole(doctor) {
  await lostStream(doctor);
  const cookies = await doctor.context().cookies();
  await doctor.context().clearCookies();
  await doctor.reload();
  await see(banner(doctor), '有 1 项危急值待处理');
  assert.doesNotMatch(await doctor.locator('body').innerText(), /测试患者|气胸/);
  await doctor.context().addCookies(cookies);
  await doctor.reload();
}

async function criticalFinding(resident, doctor) {
  await go(doctor, '互认目录');
  await button(resident, 'Raise a critical finding').click();
  await doctor.locator('main').evaluate(it => it.requestFullscreen());
  await pickByEverydayName(resident);
  await field(resident, 'Description').fill('右侧大量气胸，请立即处理。');
  await submit(resident, 'Alert the requester');
  await see(banner(resident), 'not acknowledged yet');
  await see(resident, "The requester's phone: 0000-1234567");
  await see(banner(doctor), '危急值，请立即确认');
  await eventually(async () => assert.match(await doctor.title(), /危急值/));
  await doctor.waitForFunction(() => !document.fullscreenElement);
  await lockedConsole(doctor);
  await link(banner(doctor), '查看会诊').click();
  await button(doctor, '确认知悉').waitFor();
  await captureBoth(doctor, 'critical');
  await seenOnEveryScreen(doctor, patient, shots);
  await button(doctor, '确认知悉').click();
  await submit(doctor, '确认知悉');
  await see(resident, 'Acknowledged by 测试乡医');
  for (const page of [doctor, resident]) await banner(page).waitFor({ state: 'hidden' });

  await button(resident, 'Record a telephone call').click();
  await field(resident, 'Person called').fill('测试护士');
  // The browser writes a full minute without seconds.
  const now = (await field(resident, 'Time of the call').inputValue()).replace(/(T..:..):00$/, '$1');
  await field(resident, 'Time of the call').fill('2099-01-01T08:00');
  await button(resident, 'Save').click();
  await fieldError(resident, 'Time of the call');
  await field(resident, 'Time of the call').fill(now);
  await submit(resident, 'Save');
  await see(region(doctor, '会诊过程记录'), '测试护士');
}

async function reading() {
  const [resident, doctor] = [await signIn('resident', EN), await signIn('doctor', ZH)];
  await go(resident, 'Worklist');
  await see(resident, 'Nothing to show');
  await request(doctor);
  await row(resident, '***').getByRole('timer').first().waitFor();
  await menuCount(resident, 'worklist', 1);
  await captureBoth(resident, 'worklist');
  await row(resident, 'Awaiting acceptance').waitFor();

  await go(resident, 'My work');
  await handle(resident, 'Accept or decline');
  await see(resident, 'come once you accept');
  assert.doesNotMatch(await resident.locator('body').innerText(), /测试患者|气胸/);
  await inFirstScreen(button(resident, 'Accept'));
  await button(resident, 'Accept').click();
  await see(resident, QUESTION);
  await awaitImage(resident, 1);
  await viewer(resident).locator('#tessera-watermark').getByText('resident').first().waitFor();
  await captureBoth(resident, 'reading');
  await measure(resident);
  await fitsScreens(resident, shots);
  await secondScreen(resident);
  await hideImages(resident);
  await material(resident, doctor);
  await ownTemplate(resident);
  await draft(resident, doctor);
  await draftInTwoWindows(resident);
  await keyImage(resident, doctor);
  await criticalFinding(resident, doctor);

  await button(resident, 'Submit for audit').click();
  await see(dialog(resident).getByRole('alert'), /left|right/);
  await captureBoth(resident, 'warning');
  await submit(resident, 'Back to the report');
  await field(resident, 'Impression').fill(IMPRESSION);
  await button(resident, 'Submit for audit').click();
  await see(region(resident, 'Reports'), 'Preliminary');
  await region(resident, 'Report editor').waitFor({ state: 'hidden' });
  await see(region(doctor, '会诊概要'), '审核中');
}

async function outputs(doctor) {
  const issued = region(doctor, '会诊报告').getByRole('listitem').first();
  const [printed] = await Promise.all([doctor.context().waitForEvent('page'), link(issued, '打印').click()]);
  for (const text of ['测试患者', IMPRESSION, ADVICE, '测试住院医', '测试副主任']) await see(printed, text);
  await screenshot(printed, shots, 'printed', { fullPage: true });
  await printed.close();
  const resource = JSON.parse(await downloaded(doctor, link(issued, 'FHIR')));
  assert.deepEqual([resource.resourceType, resource.status], ['DiagnosticReport', 'final']);
  assert.match(await downloaded(doctor, link(issued, 'DICOM SR')), /DICM/);
  assert.match(await downloaded(doctor, link(issued, 'PDF 报告')), /^%PDF-/);
}

async function correction(senior, doctor) {
  await button(senior, '更正报告').click();
  await inFirstScreen(region(senior, '报告编辑').getByText('测试患者'), button(senior, '签发更正报告'));
  await eventually(async () => assert.equal(await field(senior, '建议').inputValue(), ADVICE));
  await field(senior, '影像所见').fill(FINDINGS.replace('70', '80'));
  await button(senior, '签发更正报告').click();
  await fieldError(senior, '更正原因');
  await field(senior, '更正原因').fill('压缩比例测量有误');
  await button(senior, '签发更正报告').click();
  await see(doctor, '请收回此前打印的报告');
  await see(region(doctor, '会诊报告'), '压缩比例测量有误');
  await captureBoth(doctor, 'corrected');
  await button(doctor, '标记已读').click();
  await go(doctor, '会诊申请');
  await see(doctor, '暂无记录');
  await doctor.getByRole('radio', { name: '全部' }).check();
  await row(doctor, '已出报告').waitFor();
  await captureBoth(doctor, 'requests');
}

async function audit() {
  const [senior, doctor] = [await signIn('senior', ZH), await signIn('doctor', ZH)];
  await go(senior, '阅片任务');
  await openCase(senior, '审核报告');
  await awaitImage(senior, 1);
  await eventually(async () => assert.equal(await field(senior, '诊断意见').inputValue(), IMPRESSION));
  await button(region(senior, '测量与关键图像'), /^关键图像 1/).waitFor();
  await field(senior, '建议').fill(ADVICE);
  const sign = () => button(senior, '签发报告').click();
  await seesCriticalReportFirst(doctor, { sign, impression: IMPRESSION, capture: name => screenshot(doctor, shots, name) });
  await see(region(senior, '会诊报告'), '签发时显示器无有效检测');
  await see(region(senior, '会诊报告'), '正式报告');
  await see(region(senior, '修改痕迹').locator('ins'), '胸腔闭式引流');
  await region(senior, '阅片器').waitFor({ state: 'hidden' });

  await go(doctor, '会诊申请');
  await inFirstScreen(row(doctor, '新报告').getByText(IMPRESSION), row(doctor, '新报告').getByText(/^危急值：/));
  await screenshot(doctor, shots, 'requests-new');
  await openCase(doctor, '新报告');
  await inFirstScreen(...[IMPRESSION, ADVICE].map(text => region(doctor, '会诊报告').getByText(text).filter({ visible: true })), button(doctor, '发起转诊'));
  await see(region(doctor, '会诊过程记录'), '报告已查收');
  await see(region(doctor, '讨论'), /【关键图像.*mm$/);
  assert.equal(await region(doctor, '讨论').getByText('【关键图像').count(), 1);
  await inFirstScreen(doctor.locator('.ant-alert-warning').getByText(/^危急值：/));
  await referralCarriesFinding(doctor);
  await outputs(doctor);
  await correction(senior, doctor);
}

async function referralCarriesFinding(doctor) {
  await button(doctor, '发起转诊').click();
  assert.match(await field(doctor, '病情及转诊原因').inputValue(), /危急值：.*右侧大量气胸，请立即处理。/);
  assert(await dialog(doctor).locator('input[type=radio][value=emergency]').isChecked());
  await closeDialog(doctor);
}

async function panelRequest() {
  const doctor = await signIn('doctor', ZH);
  await beginRequest(doctor);
  await fillRequest(doctor, '公益诊断');
  await choose(doctor, '既往检查', '胸部CT体检');
  await field(doctor, '危急值联系电话').click();
  for (const name of ['测试副主任', '测试住院医']) {
    await choose(doctor, '指定专家', name);
    await field(doctor, '会诊目的').click();
  }
  await button(doctor, '提交申请').click();
  await link(doctor, '查看会诊').waitFor();
}

/** The prior has been erased since the request. */
async function panel() {
  const [resident, senior, doctor] = [await signIn('resident', EN), await signIn('senior', EN), await signIn('doctor', ZH)];
  await go(doctor, '会诊申请');
  await openCase(doctor, '公益诊断');
  for (const expert of [resident, senior]) await go(expert, 'Worklist');
  await openCase(resident, 'Public welfare');
  await awaitImage(resident, 1);
  await hideImages(resident);
  await readsOnPhone(senior, () => openCase(senior, 'Public welfare'), shots);
  await field(resident, 'Impression').fill('尚未写完');
  await see(resident, 'Draft saved');
  await field(senior, 'Findings').fill(FINDINGS);
  await field(senior, 'Impression').fill(IMPRESSION);
  await see(senior, 'Study withdrawn');
  await button(senior, 'Sign and issue').click();
  await see(dialog(senior), /The prior .* was withdrawn/);
  await see(dialog(senior), "the panel's opinions have not arrived");
  assert.doesNotMatch(await dialog(senior).innerText(), /open the images/);
  await submit(senior, 'It is correct: submit');
  await see(region(senior, 'Reports'), 'Signed on a small screen');
  await see(resident, 'You can no longer submit a report');
  assert.equal(await field(resident, 'Impression').inputValue(), '尚未写完');

  await button(doctor, '申请重新阅片').click();
  await field(doctor, '原因').fill('与临床不符');
  await submit(doctor, '确认');
  await button(senior, 'Decline').click();
  await field(senior, 'Reason').fill('外出开会');
  await submit(senior, 'Confirm');
  await region(senior, 'Report editor').waitFor({ state: 'hidden' });
  await see(region(doctor, '会诊过程记录'), '外出开会');
}

async function figuresAfter() {
  const expected = { Requests: '2', 'Reported in time': '100.0% 1 / 1', 'Overdue cases': '0', 'Critical told in time': '100.0% 1 / 1', Readings: '2' };
  for (const name of ['regulator', 'admin']) {
    const page = await openFigures(name);
    for (const [title, value] of Object.entries(expected)) await eventually(async () => assert.equal(await figure(page, title), value, `${title} for ${name}`));
    await captureBoth(page, `figures-${name}`);
    const settlement = await downloaded(page, button(page, 'Export the settlement'));
    assert.match(settlement, /township.*county.*hosted/);
    const seen = settlement + (await page.locator('main').innerText());
    assert.equal(seen.includes('senior'), name === 'admin', 'only the hospitals know the experts');
    for (const secret of [patient, '测试患者']) assert(!seen.includes(secret), `the figures have ${secret}`);
  }
}

async function administration() {
  const page = await signIn('admin', EN);
  await go(page, 'Experts');
  await see(row(page, '测试过期'), 'Expired or expiring');
  await captureBoth(page, 'experts');
  await button(page, "Upload this hospital's roster").click();
  await chooseFile(page, 'roster.csv', '账号,姓名,职称,医院层级,医院等级,执业证有效期,CT上岗证,MR上岗证,专业\ndoctor,测试乡医,主治医师,township,1A,2099-12-31,有,,胸部\n');
  await button(page, 'Check').click();
  await see(dialog(page).locator('.diff'), '测试乡医');
  await field(page, 'Note').fill('First roster');
  await submit(page, 'Propose');
  await see(page, 'Expert roster: awaiting approval');

  await page.getByRole('link', { name: 'Set up hosting and bookable slots' }).click();
  const hosting = region(page, 'Hosting');
  await see(hosting, /^Off$/);
  await button(hosting, 'Set up').click();
  await button(page, 'Add hosting').click();
  await choose(page, 'Reading hospital', 'county');
  await choose(page, 'Responsible physician', '测试乡医');
  await submit(page, 'Save');
  await see(row(page, 'county'), 'Whole hosting');
  await captureBoth(page, 'hosting');
  await confirmed(page, button(page, 'Remove'));
  await see(page, 'Nothing to show');
  await go(page, 'Policies');
  await see(page, 'Expert roster · 测试医院 (township)');
}

/** A man's CT has arrived under the patient's ID. */
async function doubt() {
  const doctor = await signIn('doctor', ZH);
  await go(doctor, '会诊申请');
  const held = region(doctor, '以下检查因患者身份待核实，尚未送出托管阅片');
  await held.waitFor();
  await captureBoth(doctor, 'held');
  await go(doctor, '我的待办');
  await handle(doctor, '核实患者后送阅');
  await button(doctor, '发送').click();
  await see(doctor, '请核对患者后勾选');
  await screenshot(doctor, shots, 'home-held');
  await dialog(doctor).getByRole('checkbox').check();
  await submit(doctor, '发送');
  await task(doctor, '核实患者后送阅').waitFor({ state: 'detached' });
  await go(doctor, '会诊申请');
  await openCase(doctor, '胸部CT复查');
  await see(doctor, '医师已确认患者并送出本检查');
  await captureBoth(doctor, 'doubt');
}

const walks = { figuresBefore, nobodyEligible, reading, audit, figuresAfter, panelRequest, panel, administration, doubt };
const names = chosen.split(',');
assert(names.every(name => Object.hasOwn(walks, name)), `the walks are: ${Object.keys(walks).join(', ')}`);
await driver.run(names.map(name => walks[name]));
