// The commonest tasks of the desk, the officers, researchers and the regulator, for `role` of demo_driver.mjs.

import assert from 'node:assert/strict';
import { screenshot } from './chromium.mjs';
import {
  button, choose, clickWithoutSession, closeDialog, confirmed, dialog, downloaded, enterCredentials, field, go, handle, row, search, see, studyMenu, submit, tab, task,
} from './console_driver.mjs';
import { entry, handleOnArrival, link, newTab, radio, region } from './demo_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';
import { OPTED_OUT } from './tasks_clinical.mjs';

const PASSWORD = 'seven green lanterns';

const isDone = (page, text) => task(page, text).waitFor({ state: 'detached' });

/** Leaves the code in `demo.code`. */
export async function issueCode(page, check, demo) {
  await entry(page, '办理授权');
  await search(page, demo.consenting);
  await button(page, '开具授权码').waitFor();
  await check('consents');
  await button(page, '开具授权码').click();
  await choose(page, '被授权医院', /测试镇卫生院/);
  await button(page, '确认').click();
  demo.code = await page.locator('.slip .secret').innerText();
  await check('slip');
  await page.emulateMedia({ media: 'print' });
  assert(!(await page.getByRole('searchbox').isVisible()), 'only the slip is printed');
  await screenshot(page, demo.shots, 'slip-print');
  await page.emulateMedia({ media: 'screen' });
  await closeDialog(page);
}

export async function recordOptOut(page) {
  await entry(page, '办理授权');
  await search(page, OPTED_OUT);
  await button(page, '登记禁止调阅').click();
  await submit(page, '确认');
  await button(page, '解除禁止').waitFor();
  await go(page, '身份核对');
  await see(page, '没有待核对的患者身份');
}

export async function issueFilm(page, check, demo) {
  await entry(page, '发放云胶片');
  await search(page, demo.consenting);
  await button(page, '云胶片').first().click();
  await button(page, '发放云胶片').click();
  await page.locator('.sheet .secret').waitFor();
  await check('film');
  await button(dialog(page), '完成').click();
  await closeDialog(page);
}

export async function reviewEmergency(page, check) {
  await handle(page, '车祸昏迷');
  await radio(page, '合理');
  await check('review');
  await submit(page, '提交复核');
  await isDone(page, '车祸昏迷');
}

export async function traceAccess(page, check, demo) {
  await entry(page, '查调阅记录');
  await field(page, '身份证号或患者号').fill(demo.consenting);
  await button(page, '查询').click();
  await see(page, '开具授权码');
  await button(page, '校验日志完整性').click();
  await see(page, '已校验');
  await check('audit');
  await tab(page, '对外提供记录');
  await see(page, /测试镇卫生院/);
  assert.match(await downloaded(page, button(page, '导出 CSV')), /^\ufeff"时间","患者".*hospital-c/s);
  await check('disclosures');
}

export async function protectStudy(page, check, demo) {
  await entry(page, '保护敏感检查');
  await search(page, demo.consenting);
  await button(row(page, 'CT'), '修改').click();
  await field(page, '仅显示存在').check();
  await field(page, '原因').fill('患者本人要求');
  await check('sensitivity');
  await submit(page, '保存');
  await see(page, '人工设置');
}

export async function gradeFailure(page, check) {
  const failure = /质控不合格.*测试患者丁/;
  await handle(page, failure);
  await button(page, '评级').click();
  await page.getByRole('radio', { name: '丙级' }).check();
  await field(page, '备注').fill('层厚较大，仍可诊断');
  await check('grade');
  await button(page, '保存').click();
  await button(page, '保存').waitFor({ state: 'detached' });
  await closeDialog(page);
  await isDone(page, failure);
}

export async function seeAlgorithmFinding(page, check) {
  await handle(page, '确认算法结果');
  await see(dialog(page), '偏离图像中心');
  await check('algorithm');
  await closeDialog(page);
}

async function sendFinding(page, check) {
  await handleOnArrival(page, '评审外院检查');
  await check('assignment', page);
  await (await studyMenu(dialog(page), '填写意见')).click();
  await page.getByRole('radio', { name: '丙级' }).check();
  await field(page, '需整改的问题').fill('扫描范围未包括肺尖');
  await button(page, '提交意见').click();
  await isDone(page, '评审外院检查');
}

export async function drawForReview(page, check, demo) {
  await entry(page, '抽查与互评');
  await button(page, '随机抽查').click();
  await choose(page, '评审人所在医院', /测试市中心医院/);
  await field(page, '评审人').fill('示例质控医师');
  await page.locator('.ant-select-item-option').filter({ visible: true, hasText: '示例质控医师' }).first().click();
  await field(page, '抽取数量').fill('1');
  await button(page, '预览抽样').click();
  await see(page, '已抽取 1 项检查');
  await check('draw');
  await submit(page, '分配任务');
  await sendFinding(await demo.enter('hospital-b/reviewer'), check);
}

export async function rectify(page) {
  await handleOnArrival(page, '扫描范围未包括肺尖');
  await button(page, '登记整改').click();
  await field(page, '整改措施').fill('已修订扫描规范并培训');
  await button(page, '保存').click();
  await isDone(page, '扫描范围未包括肺尖');
}

export async function exportIndicators(page, check) {
  await entry(page, '查看指标');
  await tab(page, '影像质控');
  assert.match(await downloaded(page, button(page, /导出.*CSV/)), /,CT,.*测试技师/);
  await check('indicators');
}

export async function openProjectStudy(page, check) {
  await entry(page, '查看项目影像');
  await button(page, '检查').click();
  await check('project');
  const frame = page.context().waitForEvent('response', answer => answer.url().includes('/frames/') && answer.ok());
  const [viewer] = await Promise.all([newTab(link(dialog(page), '查看')), frame]);
  await viewer.close();
  await closeDialog(page);
}

export async function applyForProject(page, check) {
  await entry(page, '统计病例并申请');
  await button(page, '查询数量').click();
  await button(page, '申请项目').click();
  for (const [label, text] of [['项目名称', '气胸转归'], ['研究目的', '随访'], ['伦理批件', '伦审第7号']]) await field(dialog(page), label).fill(text);
  await check('application');
  await submit(page, '确认');
  await see(page, '气胸转归');
}

export async function deleteRecalled(page, check, demo) {
  const officer = await demo.enter('hospital-c/privacy');
  await go(officer, '科研审批');
  await button(officer, '终止项目').click();
  await submit(officer, '确认');
  await go(officer, '我的待办');
  await handle(officer, '气胸转归');
  await check('approval', officer);
  await button(officer, '批准').click();
  await button(officer, '确认').click();
  await isDone(officer, '气胸转归');

  await handle(page, '删除已召回的检查');
  await button(page, '我已删除').click();
  await isDone(page, '删除已召回的检查');
}

export const lookUp = (name, text) => async (page, check) => {
  await entry(page, name);
  await see(page.getByRole('main'), text);
  await check(new URL(page.url()).hash.slice(2));
};

async function fillUser(page, password) {
  await entry(page, '管理账号');
  await button(page, '新增用户').click();
  await field(page, '用户名').fill('nurse.li');
  await choose(page, '角色', '护士');
  await field(page, '用户名').click();
  await field(page, '密码').fill(password);
}

export async function addUser(page, check) {
  await fillUser(page, PASSWORD);
  await submit(page, '保存');
  await row(page, 'nurse.li').waitFor();
  await check('users');
}

export async function disableUser(page) {
  await entry(page, '管理账号');
  await button(row(page, 'nurse.li'), '编辑').click();
  await field(page, '停用账号').check();
  await submit(page, '保存');
  await see(row(page, 'nurse.li'), '已停用');
}

export async function readRules(page, check) {
  await entry(page, '查看访问规则');
  await button(row(page, '联盟规则'), '查看').click();
  await see(page, 'no-unattended-access');
  await check('rules');
  await closeDialog(page);
}

/** A lost session hides the form, and signing in again brings it back as it was. */
export async function addUserAcrossSessions(page, check, demo) {
  await fillUser(page, 'short');
  await button(page, '保存').click();
  await page.locator('.ant-form-item-has-error').getByText(/10.*256/).waitFor();
  await check('field-error');
  await field(page, '密码').fill(PASSWORD);
  await clickWithoutSession(page, button(page, '保存'));
  await see(page, '登录已失效');
  assert(!(await page.getByRole('dialog').isVisible()), 'the page is hidden without a session');
  await check('expired');
  await enterCredentials(page, 'admin', demo.passwordOf('hospital-b/admin'));
  await submit(page, '保存');
  await page.getByRole('cell', { name: 'nurse.li' }).waitFor();
}

export async function changePolicy(page, check, demo) {
  await button(page, 'English').click();
  for (const [name, text] of Object.entries({ Members: 'Awaiting approval', 'API tokens': 'Create token', Quarantine: 'Sender' })) {
    await go(page, name);
    await see(page, text);
  }
  await go(page, 'Policies');
  await button(row(page, 'Access settings'), 'Edit').click();
  await field(page, 'Longest encounter (hours)').fill('48');
  await button(page, 'Check').click();
  await field(page, 'Note').fill('理事会决议');
  await submit(page, 'Propose');

  const approver = await demo.enter('hospital-c/admin');
  await handleOnArrival(approver, '理事会决议');
  await check('proposal', approver);
  await confirmed(approver, button(approver, '批准'));
  await isDone(approver, '理事会决议');
}

export async function agreeOnContract(page, check, demo) {
  await page.evaluate(() => void (window.location.hash = '#/setup'));
  await page.locator('#setup-contracts [aria-expanded]').click();
  await button(page, '发起协议').click();
  await choose(page, '医院', '测试镇卫生院');
  await dialog(page).getByText('发起协议').click();
  await submit(page, '保存');

  const partner = await demo.enter('hospital-c/admin');
  await handleOnArrival(partner, '确认合作协议');
  await button(partner, '同意').waitFor();
  await check('contract', partner);
  await confirmed(partner, button(partner, '同意'));
  await button(partner, '同意').waitFor({ state: 'detached' });
  await closeDialog(partner);
  await isDone(partner, '确认合作协议');
  await partner.context().close();
}

/** The county's administrator turns screening off at the three sites of its node, and then on at one township. */
export async function switchAllSites(page, check, demo) {
  await go(page, '开通向导');
  await tab(page, '功能开关');
  const screening = region(page, '检查前筛查');
  for (const name of ['检查前筛查', '复查随访', '预约号源']) await inFirstScreen(region(page, name).getByText('已启用', { exact: true }));
  await see(region(page, '云胶片'), '已启用');
  await check('functions');
  await choose(page, '适用医院', '全部 3 家医院');
  await see(screening, '3 家中 3 家已启用');
  await confirmed(page, button(screening, '全部停用'));
  await see(screening, '3 家中 0 家已启用');
  await see(region(page, '复查随访'), '3 家中 3 家已启用');

  await choose(page, '适用医院', '测试东乡卫生院');
  await screening.getByRole('switch').click();
  await see(screening, '已启用');
  for (const [path, count] of [['east-town/east.doctor', 1], ['west-town/west.doctor', 0]]) {
    const doctor = await demo.enter(path);
    assert.equal(await doctor.locator('header nav a[href="#/screening"]').count(), count, path);
    await doctor.context().close();
  }
  await choose(page, '适用医院', '全部 3 家医院');
  await see(screening, '3 家中 1 家已启用');
  await check('functions-all');
  await confirmed(page, button(screening, '全部启用'));
  await see(screening, '3 家中 3 家已启用');
}

export async function followFinding(page, check) {
  const site = await page.locator('.tasks strong + span').first().innerText();
  await handle(page, site);
  await see(region(page, '重点关注'), site);
  await check('finding');
}

export async function compareHospitals(page, check) {
  await entry(page, '查看各医院情况');
  await region(page, '重点关注').waitFor();
  await check('oversight');
  const trendOf = (figure, site) => page.evaluate(async ([wanted, area]) => {
    const { figures, trend } = await (await fetch(`/api/v1/oversight?area=${area}`)).json();
    return trend.map(it => it.values[figures.findIndex(({ code }) => code === wanted)]);
  }, [figure, `site:${site}`]);
  const avoided = site => trendOf('avoided', site);
  assert((await trendOf('registered', 'sample-04')).slice(0, -1).every(it => it.value !== 0), 'a silent month is no zero');
  assert((await avoided('hospital-b')).some(it => it.value > 0), "the story's acceptance has reached the overview");
  assert.equal((await avoided('sample-04')).slice(0, -1).filter(it => it.missing === 'not_reported').length, 2, 'the generated outage');
  await go(page, '统计分析');
  await page.getByRole('img', { name: '各医院检查量' }).locator('path[fill="#0b6a86"]').first().waitFor();
  await page.getByRole('img', { name: '各月检查量' }).hover();
  await check('statistics');
  assert.match(await downloaded(page, button(page, '导出 CSV')), /^\ufeff"月份".*hospital-a/s);
}

export async function issueMonthlyReport(page, check) {
  await entry(page, '出具月报');
  await button(page, '签发月报').click();
  await submit(page, '确认');
  await see(page, '号月报已签发');
  await check('monthly');
  assert.match(await downloaded(page, button(page, 'PDF').first()), /^%PDF-/);
}
