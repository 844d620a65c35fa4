// Walks from the desk's printed sheet to the images on a phone: `node cloud_film.mjs SETUP SCREENSHOT_DIR WALK`.
//
// tests/tests/system/browser/cloud_film.rs prepares the hospitals, and lets two days pass between the walks.

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually, isWatched, screenshot } from './chromium.mjs';
import { button, closeDialog, confirmed, dialog, field, fieldError, go, row, search, see, startDriver, tab } from './console_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';
import { greys, layoutFaults, openPhone, scan, touch, WECHAT } from './phone_driver.mjs';

const [NAME, PATIENT, STUDY, OTHER_STUDY] = ['张试一', 'A-100', '2.25.37', '2.25.38'];
const REVEALING = /张试一|胸部|TEST-37|2\.25\.37|hospital-a/;
/** Allows for JPEG. Neighbouring images differ by 19. */
const GREY_TOLERANCE = 4;

const [setup, shots, chosen] = process.argv.slice(2);
assert(chosen, 'usage: node cloud_film.mjs SETUP SCREENSHOT_DIR WALK');
const { desk: registrar, deskWithoutPortal, report, folder, oneDayFilm } = JSON.parse(setup);
const driver = await startDriver(shots, [PATIENT]);
const captureDesk = (page, name) => isWatched && driver.captureBoth(page, name);

async function capture(page, name) {
  await screenshot(page, shots, name, { fullPage: true });
  assert.deepEqual(await layoutFaults(page), [], name);
}

/** The values of tests/py/make_film.py. */
const [LUNG, BODY, disc] = [-600, 40, number => 30 * number - 140];

/** `values` are expected at the centre, and where the unzoomed image has a lung. */
async function shows(page, position, values, [centre, width] = [40, 400]) {
  const expected = values.map(value => 255 * Math.min(Math.max((value - centre) / width + 0.5, 0), 1));
  const seen = await greys(page, position, [0, 0.26]);
  assert(expected.every((grey, at) => Math.abs(grey - seen[at]) <= GREY_TOLERANCE), `image ${position} shows ${seen}, not ${expected}`);
}

/** The image carries the hospital's name and the sharing mark. */
async function isMarked(page, mark) {
  const viewer = page.locator('.light');
  await see(viewer, '测试医院 (hospital-a)');
  await viewer.getByText(mark, { exact: true }).waitFor();
}

async function enterCode(page, code) {
  await field(page, '访问码').fill(code);
  await button(page, '进入').tap();
}

const statusOf = (page, path, method = 'GET') => page.evaluate(async ([path, method]) => {
  const answer = await fetch(`api/${path}`, { method, headers: { 'Content-Type': 'application/json' }, body: method === 'GET' ? null : '{}' });
  return [answer.status, await answer.text()];
}, [path, method]);

const framesOf = study => ['', '/samples'].map(form => `/instances/${study}.1.1/frames/1${form}`);

async function revealsNothing(page, message, name) {
  await see(page, message);
  await capture(page, name);
  assert.doesNotMatch(await page.content(), REVEALING);
  for (const path of ['', '/download', ...framesOf(STUDY)]) assert.equal((await statusOf(page, `studies/${STUDY}${path}`))[0], 401);
}

/** Reads the sheet as it is printed. */
async function printed(desk, name) {
  const sheet = desk.locator('.sheet');
  await sheet.waitFor();
  if (name) await captureDesk(desk, name);
  await desk.emulateMedia({ media: 'print' });
  const [url, code] = [await scan(sheet.getByRole('img')), await sheet.locator('.secret').innerText()];
  assert.equal((await desk.locator('body').innerText()).trim(), (await sheet.innerText()).trim(), 'only the sheet is printed');
  if (name) await screenshot(desk, shots, `${name}-print`);
  await desk.emulateMedia({ media: 'screen' });
  await button(dialog(desk), '完成').click();
  return { url, code };
}

async function openFilms(desk) {
  await button(row(desk, '胸部 CT 平扫'), '云胶片').click();
  await button(desk, '发放云胶片').waitFor();
}

async function readReport({ url, code }) {
  const page = await openPhone(driver, url);
  await see(page, '请输入印在二维码下方');
  await capture(page, 'code');
  await enterCode(page, '1234 567');
  await see(page, '访问码是 8 位数字');
  await enterCode(page, code.replace(/\d/, digit => (Number(digit) + 1) % 10));
  await see(page, '还可以尝试 4 次');
  await capture(page, 'code-wrong');
  await enterCode(page, ` ${code.replace(' ', '－').replace(/\d/g, digit => String.fromCharCode(0xff10 + Number(digit)))}\u3000`);
  await see(page, NAME);
  await page.reload();
  const [, findings, impression] = report.split(/\s*(?:影像所见|诊断意见)：\n/);
  await eventually(async () => assert.deepEqual(await page.locator('.written p').allTextContents(), [impression, findings]));
  await inFirstScreen(page.getByText(NAME), page.getByText('检查日期'), page.getByText('医院', { exact: true }), page.getByText(impression));
  await eventually(async () => assert.deepEqual(await page.locator('.written td').allTextContents(), ['', '左侧', '右侧', '测试𬱖', '', '5 mm']));
  assert.equal(await page.evaluate(async () => (await document.fonts.load('1em Rare', '𬱖')).length), 1);
  await capture(page, 'report');
  const [file] = await Promise.all([page.waitForEvent('download'), button(page, /^下载 DICOM（约 0\.5 MB）$/).tap()]);
  await file.saveAs(join(folder, 'download.zip'));
  const unknown = await statusOf(page, 'studies/2.25.999');
  assert.equal(unknown[0], 404);
  for (const path of [OTHER_STUDY, `${OTHER_STUDY}/download`, ...framesOf(OTHER_STUDY).flatMap(it => [OTHER_STUDY + it, STUDY + it])]) {
    assert.deepEqual(await statusOf(page, `studies/${path}`), unknown, path);
  }
  return page;
}

async function viewImages(page, { url }) {
  const preloaded = [2, 3].map(number => page.waitForEvent('requestfinished', it => it.url().includes(`${STUDY}.1.${number}/frames/`)));
  await button(page, '查看影像（14 幅）').tap();
  await shows(page, '1 / 12', [disc(1), LUNG]);
  await isMarked(page, `GX 共享 ${/#f=(\w+)/.exec(url)[1]}`);
  await Promise.all(preloaded);
  await page.context().setOffline(true);
  await touch(page, [0, 30, 0, -30]);
  await shows(page, '3 / 12', [disc(3), LUNG]);
  await field(page, '图像').fill('11');
  await see(page, '网络连接中断');
  await capture(page, 'images-offline');
  await page.context().setOffline(false);
  await button(page, '重试').tap();
  await shows(page, '11 / 12', [disc(11), LUNG]);
  await button(page, '上一幅').tap();
  await shows(page, '10 / 12', [disc(10), LUNG]);
  await capture(page, 'images');
  await touch(page, [-30, 0, -90, 0], [30, 0, 90, 0]);
  await shows(page, '10 / 12', [disc(10), disc(10)]);
  const { width, height } = await page.locator('.stage').boundingBox();
  // Both points then lie in JPEG blocks without an edge.
  const [across, down] = [0.26, 0.225].map(it => Math.round(it * Math.min(width, height)));
  await touch(page, [across, down, -across, -down]);
  await shows(page, '10 / 12', [BODY, LUNG]);
  // The tap straight after a quick swipe must count.
  await touch(page, [-120, 0, 120, 0]);
  await button(page, '复位').tap();
  await button(page, '肺窗').tap();
  await shows(page, '10 / 12', [disc(10), LUNG], [-600, 1500]);
  await capture(page, 'images-lung');
  for (let step = 0; step < 2; step++) await button(page, '放大').tap();
  await shows(page, '10 / 12', [disc(10), disc(10)], [-600, 1500]);
  await field(page, '序列').selectOption({ index: 1 });
  await shows(page, '1 / 2', [disc(1), LUNG]);
  await page.setViewportSize({ width: 640, height: 360 });
  await capture(page, 'images-landscape');
  await page.setViewportSize({ width: 360, height: 640 });
}

async function createExpertLink(page) {
  await button(page, '分享').tap();
  await Promise.all([page.waitForResponse(answer => answer.request().method() === 'POST'), button(page, '生成专家链接').tap()]);
  await eventually(async () => assert.match(await page.getByRole('timer').first().innerText(), /^(5:00|4:\d\d)$/));
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await button(page, '复制链接').tap();
  await see(page, '已复制');
  const url = await scan(page.getByRole('img', { name: '专家链接' }));
  assert.equal(await page.evaluate(() => navigator.clipboard.readText()), url);
  return url;
}

async function consultExpert(patient) {
  const url = await createExpertLink(patient);
  await capture(patient, 'share');
  const expert = await openPhone(driver, url, { locale: 'en-GB' });
  await button(expert, 'Open the examination').tap();
  await see(expert, NAME);
  await eventually(async () => assert.deepEqual(await expert.locator('nav button').allInnerTexts(), ['Report', 'Images']));
  assert.equal((await statusOf(expert, `studies/${STUDY}/expert-links`, 'POST'))[0], 403);
  await capture(expert, 'expert-report');
  await button(expert, 'Images').tap();
  await shows(expert, '1 / 12', [disc(1), LUNG]);
  const [, links] = await statusOf(patient, `studies/${STUDY}/expert-links`);
  await isMarked(expert, `GX ${JSON.parse(links)[0].id}`);
  await capture(expert, 'expert-images');

  const stranger = await openPhone(driver, url, WECHAT);
  await see(stranger, '微信内无法下载文件');
  await capture(stranger, 'expert-invitation');
  await button(stranger, '查看检查').tap();
  await revealsNothing(stranger, '已被使用', 'expert-used');

  await button(patient, '访问记录').tap();
  await see(patient, '专家（通过您的链接）');
  await capture(patient, 'accesses');
  await button(patient, '分享').tap();
  await see(patient, '已打开');
  await button(patient, '撤销链接').tap();
  await see(patient, '已撤销');
  await button(expert, '中文').tap();
  await revealsNothing(expert, '此链接已过期、已撤销', 'expert-revoked');
}

/** Leaves the patient's page open with the new sheet. */
async function lockAndReissue(desk, patient, { url, code }) {
  const finder = await openPhone(driver, url);
  const wrong = code.replace(/\d/, digit => (Number(digit) + 1) % 10);
  while (await field(finder, '访问码').count()) {
    await enterCode(finder, wrong);
    await finder.getByRole('alert').waitFor();
  }
  await revealsNothing(finder, '已被锁定', 'locked');
  await closeDialog(desk);
  await openFilms(desk);
  await row(desk, '已锁定').waitFor();
  await captureDesk(desk, 'desk-films');
  await confirmed(desk, button(row(desk, '已锁定'), '解锁'));
  await row(desk, '已锁定').waitFor({ state: 'hidden' });
  await confirmed(desk, button(dialog(desk), '补发').first());
  const sheet = await printed(desk);
  await see(patient, '本次访问已结束');
  await enterCode(patient, code);
  await revealsNothing(patient, '此链接无效、已过期或已被撤销', 'revoked');
  await Promise.all([patient.waitForEvent('load'), patient.goto(sheet.url)]);
  await enterCode(patient, sheet.code);
  await see(patient, NAME);
}

async function manageConsent(desk) {
  await tab(desk, '授权凭证');
  await button(desk, '发放授权凭证').click();
  await dialog(desk).getByText('监护人代办').click();
  await dialog(desk).getByText('我已当面核验身份').click();
  await button(dialog(desk), '确认').click();
  await fieldError(desk, '核验说明');
  await field(desk, '核验说明').fill('测试监护人，子女');
  await captureDesk(desk, 'desk-identity-check');
  await button(dialog(desk), '确认').click();
  const { url, code } = await printed(desk, 'desk-credential');
  const page = await openPhone(driver, url);
  await enterCode(page, code);
  await see(page, '您尚未授权任何医院');
  await capture(page, 'consent-none');
  await field(page, '医院').selectOption({ label: '测试医院 (hospital-b)' });
  await button(page, '下一步').tap();
  await capture(page, 'consent-question');
  await button(page, '同意授权').tap();
  await see(page, '生效中');
  await capture(page, 'consent-granted');
  await button(page, '撤回授权').tap();
  await button(page, '确认撤回').tap();
  await page.getByText('已撤回', { exact: true }).waitFor();
  await confirmed(desk, button(row(desk, '监护人代办'), '撤销'));
  await row(desk, '已撤销').waitFor();
  await captureDesk(desk, 'desk-credentials');
  await page.reload();
  await enterCode(page, code);
  await revealsNothing(page, '此链接无效', 'consent-revoked');
}

async function fromDeskToPhone() {
  const desk = await driver.signIn(registrar, 'zh-CN');
  await go(desk, '云胶片');
  await see(desk, '查找患者后');
  await search(desk, NAME);
  await button(desk, NAME).click();
  await openFilms(desk);
  await button(desk, '发放云胶片').click();
  const sheet = await printed(desk, 'desk-sheet');
  const patient = await readReport(sheet);
  await viewImages(patient, sheet);
  await consultExpert(patient);
  await lockAndReissue(desk, patient, sheet);
  writeFileSync(join(folder, 'expert-link'), await createExpertLink(patient));
  await button(patient, '退出').tap();
  await see(patient, '请输入印在二维码下方');
  await closeDialog(desk);
  await captureDesk(desk, 'desk-studies');
  await manageConsent(desk);
  await go(desk, '影像调阅');
  await desk.getByRole('heading', { name: '影像调阅' }).waitFor();
  await search(desk, PATIENT);
  await button(desk.getByRole('listitem').filter({ hasText: '胸部 CT 平扫' }), '云胶片').click();
  await row(desk, '已撤销').waitFor();
}

async function withoutPortal() {
  const desk = await driver.signIn(deskWithoutPortal, 'en-GB');
  assert.equal(await desk.locator('a[href="#/films"]').count(), 0, 'a function that is off is not offered');
  await desk.evaluate(() => void (window.location.hash = '#/films'));
  await desk.getByRole('heading', { level: 1, name: 'Cloud film' }).waitFor();
  await see(desk, 'The patient portal is off');
  await captureDesk(desk, 'desk-portal-off');
}

async function expired() {
  const patient = await openPhone(driver, oneDayFilm.url);
  await enterCode(patient, oneDayFilm.code);
  await revealsNothing(patient, '此链接无效、已过期或已被撤销', 'expired');
  const expert = await openPhone(driver, readFileSync(join(folder, 'expert-link'), 'utf8'));
  await button(expert, '查看检查').tap();
  await revealsNothing(expert, '此链接已过期', 'expert-expired');
}

await driver.run({ today: [fromDeskToPhone, withoutPortal], later: [expired] }[chosen]);
