// A township's study becomes an exercise in a course, and a county resident completes it:
// `node console_teaching.mjs SETUP SCREENSHOT_DIR CHECKER_PASSWORD`. tests/tests/system/browser/consultation.rs prepares the nodes.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { eventually } from './chromium.mjs';
import { button, choose, dialog, downloaded, field, go, row, search, see, startDriver, studyMenu, submit, tab } from './console_driver.mjs';

const [setupFile, shots, password] = process.argv.slice(2);
const { accounts, patient } = JSON.parse(readFileSync(setupFile, 'utf8'));
const driver = await startDriver(shots, [patient]);
const account = name => accounts.find(it => it.name === name);

const [TITLE, COURSE, FINDINGS, DIAGNOSIS] = ['咳嗽一例', '读片入门', '结节内见爆米花样钙化', '肺错构瘤'];
/** Two parts. */
const RECORDING = Array.from({ length: 80_000 }, (_, index) => index).join();

async function add() {
  const page = await driver.signIn(account('doctor'), 'zh-CN');
  const { session } = await (await page.request.get(new URL('/api/v1/session', page.url()).href)).json();
  const data = { study: '2.25.401', text: `影像所见：\n${FINDINGS}\n诊断意见：\n${DIAGNOSIS}` };
  const attached = await page.request.post(new URL('/api/v1/reports', page.url()).href, { data, headers: { 'X-CSRF-Token': session.csrf_token, Origin: new URL(page.url()).origin } });
  assert.ok(attached.ok(), await attached.text());
  await search(page, patient);
  await (await studyMenu(page.getByRole('listitem').filter({ hasText: '胸部CT平扫' }), '加入教学库')).click();
  await eventually(async () => assert.equal(await field(dialog(page), '诊断').inputValue(), DIAGNOSIS));
  await choose(page, '专业', '胸部');
  for (const [name, text] of [['部位', '胸部'], ['确诊依据', '病理证实'], ['标题', TITLE], ['病史', '咳嗽两周']]) await field(dialog(page), name).fill(text);
  await button(page, '设为关键图像').click();
  await dialog(page).getByText('医联体').click();
  await dialog(page).getByText('作为读片练习').click();
  await button(dialog(page), '保存').click();
  await see(page, '请另一位医师审核');
}

async function publish(page) {
  async function open() {
    await go(page, 'Experts');
    await page.getByRole('link', { name: 'teaching cases' }).click();
    await tab(page, 'Unpublished');
    await button(page, TITLE).click();
  }
  await open();
  await page.getByRole('main').getByRole('link', { name: 'De-identification' }).click();
  await button(page, 'Review').click();
  await dialog(page).getByText('Release', { exact: true }).click();
  await button(dialog(page), 'Confirm').click();
  await see(page, 'Mask the text, confirm that there is none');
  await dialog(page).getByText('I have checked every frame').click();
  await page.getByText('Mask the text, confirm that there is none').waitFor({ state: 'hidden' });
  await submit(page, 'Confirm');
  await open();
  await field(page, 'Basis for teaching use').fill('教学知情同意书');
  await page.getByText('I have checked the text').click();
  await button(page, 'Publish').click();
  await see(page, /^Published$/);
  await button(page, 'Back').click();
}

async function plan(page) {
  await tab(page, 'Courses');
  await button(page, 'New course').click();
  await field(page, 'Title').fill(COURSE);
  await dialog(page).getByText('The alliance').click();
  await button(page, 'Add a case').click();
  await button(page, TITLE).click();
  await page.locator('input[type=date]').fill('2020-01-01');
  await submit(page, 'Save');
  await page.locator('input[type=file]').setInputFiles({ name: 'lesson.mp4', mimeType: 'video/mp4', buffer: Buffer.from(RECORDING) });
  await button(page, 'lesson.mp4').waitFor();
  await button(page, 'Back').click();
}

async function learn(page) {
  const responses = [];
  // The body of a request that the page has cancelled is not available, to the page either.
  page.on('requestfinished', request => {
    if (/\/(api|dicom-web)\//.test(request.url())) responses.push(request.response().then(it => it.text()).catch(() => ''));
  });
  await go(page, '会诊专家');
  await page.getByRole('link', { name: '各医院的教学病例' }).click();
  await button(page, TITLE).waitFor();
  await Promise.all([page.waitForResponse('**/teaching/search'), search(page, '错构')]);
  await tab(page, '课程');
  await button(page, COURSE).click();
  await button(page, '加入课程').click();
  await see(page, '退出课程');
  await button(page, TITLE).click();
  await driver.openBothViewers(page, button(page, '调阅图像'), 'teaching-viewer', 1, 'resident');
  await field(page, '诊断').fill('结核球');

  const before = (await Promise.all(responses)).join();
  for (const text of ['咳嗽两周', '0020000D']) assert.ok(before.includes(text), `no response has ${text}`);
  for (const text of [FINDINGS, DIAGNOSIS, '病理证实', 'key_images', patient, 'HUANZHE', '19620314', '"2.25.401"']) assert.ok(!before.includes(text), text);
  await button(page, '提交并查看答案').click();
  await see(page.getByRole('region', { name: '我的报告' }), '结核球');
  for (const text of [FINDINGS, DIAGNOSIS]) await see(page.getByRole('region', { name: '参考答案' }), text);
  await page.waitForFunction(() => document.querySelector('.key-picture img')?.naturalWidth);
  await driver.captureBoth(page, 'teaching-answer');
  await button(page, '返回').click();
  await button(page, 'lesson.mp4').click();
  assert.ok((await downloaded(page, button(page, '下载'))) === RECORDING, 'the recording has changed');
}

async function teach() {
  const teacher = await driver.signIn({ url: account('doctor').url, name: 'checker', password }, 'en-US');
  await publish(teacher);
  await plan(teacher);
  await learn(await driver.signIn(account('resident'), 'zh-CN'));
  await button(teacher, COURSE).click();
  await see(row(teacher, '测试住院医'), '1 / 1');
  assert.match(await downloaded(teacher, button(teacher, 'Export CSV')), /resident.*2020-01-01.*Completed late/);
}

await driver.run([add, teach]);
