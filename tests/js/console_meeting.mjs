// A meeting in three browsers: `console_meeting.mjs SETUP`. The reader's pages are English, and the others Chinese.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { eventually, screenshot } from './chromium.mjs';
import { button, choose, confirmed, field, go, see, startDriver, submit } from './console_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';
import { nextImage } from './reading_driver.mjs';
import { isComparison } from './reading_viewer.mjs';
import { shownImages } from './viewer_driver.mjs';

const { accounts, id, walk, shots } = JSON.parse(readFileSync(process.argv[2], 'utf8'));
const driver = await startDriver(shots, []);
const SHOWN = 'iframe[data-reading=shown]';
const MINUTE = '建议胸腔镜手术。';
const LATE = '肺功能差，暂不手术。';
const LATER = '心功能也差。';
const LINK = 'https://meet.example/room';
const ROUNDS = 40;

const viewer = page => page.locator(SHOWN).contentFrame();
const frame = async page => (await page.locator(SHOWN).elementHandle()).contentFrame();
const member = (page, name) => page.locator(`[role=group][data-user="${name}"]`);

/** Runs in the viewer. Returns the slice, the window, and the place and size of the field in mm, or whether they are `wanted`. */
function viewOf(wanted) {
  const viewport = window.cornerstone.getEnabledElements()[0]?.viewport;
  if (!viewport?.getCornerstoneImage()) return false;
  const [x, y, { lower, upper }] = [viewport.element.clientWidth / 2, viewport.element.clientHeight / 2, viewport.getProperties().voiRange];
  const slice = viewport.getImageIds().indexOf(viewport.getCornerstoneImage().imageId);
  const view = [slice, lower, upper, ...viewport.canvasToWorld([x, y]), ...viewport.canvasToWorld([x + Math.min(x, y), y])];
  return wanted ? view.every((it, at) => Math.abs(it - wanted[at]) < 0.9) : view;
}

/** Runs in the viewer. Playwright also calls an element visible when the image covers it. */
function isPointerOnTop() {
  const dot = document.getElementById('tessera-pointer');
  const { x, y, width, height } = dot.getBoundingClientRect();
  dot.style.pointerEvents = 'auto';
  const top = document.elementFromPoint(x + width / 2, y + height / 2);
  dot.style.pointerEvents = 'none';
  return top === dot;
}

const open = page => page.evaluate(id => (window.location.hash = `#/consultation/${id}`), id);
const view = async page => (await frame(page)).evaluate(viewOf);
const turnTo = async (page, slice) => (await frame(page)).evaluate(async imageIndex => {
  const [{ viewport }, began] = [window.cornerstone.getEnabledElements()[0], Date.now()];
  await viewport.setImageIdIndex(imageIndex);
  return began;
}, slice);

async function follows(presenter, ...followers) {
  // A resize may still change the presenter's view, so both sides are read each time.
  for (const page of followers) {
    await eventually(async () => {
      const wanted = await view(presenter);
      assert(wanted && (await (await frame(page)).evaluate(viewOf, wanted)), `the presenter's view is ${wanted}`);
    });
  }
}

async function drag(page, [dx, dy], button = 'left') {
  const { x, y, width, height } = await viewer(page).locator('[data-cy=viewport-pane]').first().boundingBox();
  await page.mouse.move(x + width / 2, y + height / 2);
  await page.mouse.down({ button });
  await page.mouse.move(x + width / 2 + dx, y + height / 2 + dy, { steps: 2 });
  await page.mouse.up({ button });
}

/** The surgeon is on no roster, so only the whole name matches. */
async function invite(doctor, listed = 0) {
  await button(doctor, '邀请医师').click();
  await choose(doctor, '所在医院', 'city');
  // Later invitations are made as before protocol 4, by user name.
  if (listed) await doctor.route('**/meeting/doctors', route => route.fulfill({ json: { people: null } }));
  const [wrong, advice, right] = listed ? ['surgoen', /^该医院没有使用此用户名的医师$/, 'ｓｕｒｇｅｏｎ'] : ['测试外科', '未找到，请输入完整姓名', '测试外科医师'];
  await field(doctor, '受邀医师').fill(wrong);
  await see(doctor, advice);
  assert.equal(await doctor.getByText('填写的内容不符合要求').count(), 0);
  await field(doctor, '受邀医师').fill(right);
  await doctor.locator('.ant-select-item-option', { hasText: '测试外科医师' }).click();
  assert.equal(await member(doctor, 'surgeon').count(), listed);
  await submit(doctor, '发出邀请');
  await see(member(doctor, 'surgeon'), '测试外科医师');
}

/** Ends the host's own invitation, as a restore does, with the address and the headers of an earlier step. */
async function unseat(doctor, step) {
  const request = { method: 'POST', headers: step.headers(), body: JSON.stringify({ action: 'remove', site: 'township', user: 'doctor' }) };
  assert.ok(await doctor.evaluate(async ([url, request]) => (await fetch(url, request)).ok, [step.url(), request]));
}

/** The doctor invites the surgeon, all join, and the reader presents. */
async function gather() {
  const pages = await Promise.all(accounts.map(it => driver.signIn(it, it.name === 'reader' ? 'en-US' : 'zh-CN')));
  const [doctor, reader, surgeon] = pages;
  await surgeon.setViewportSize({ width: 1150, height: 700 });
  await open(doctor);
  await button(doctor, '发起会议').click();
  await field(doctor, '音视频会议链接').fill(`邀请您参加会议：${LINK} #腾讯会议：123-456-789 会议密码：2468 复制该信息`);
  await submit(doctor, '确认');
  const sent = doctor.waitForRequest(it => it.method() === 'POST' && it.url().endsWith('/meeting'));
  await invite(doctor);
  await unseat(doctor, await sent);
  for (const page of [reader, surgeon]) {
    await go(page, /Worklist|阅片任务/);
    await see(page, /^(Meeting|会议邀请)$/);
    await open(page);
  }
  await button(doctor, '以主持人身份加入').click();
  await button(doctor, '离开会议').waitFor();
  for (const page of [reader, surgeon]) await button(page, /^(Join the meeting|加入会议)$/).click();
  // The list of participants moves the button until it is complete.
  await member(reader, 'surgeon').getByText('Online').waitFor();
  // The first request to present is lost.
  await reader.route('**/meeting/live', route => route.fulfill({ status: 204 }), { times: 1 });
  await button(reader, 'Present').click();
  for (const page of pages) {
    await nextImage(page);
    await button(viewer(page), /^(Keep as key image|设为关键图像)$/).waitFor();
  }
  return pages;
}

async function meeting() {
  const [doctor, reader, surgeon] = await gather();
  await eventually(async () => assert.equal(await surgeon.getByRole('link', { name: '打开音视频' }).getAttribute('href'), LINK));
  await see(surgeon, /能否手术\s腾讯会议：123-456-789\s会议密码：2468$/);
  await button(reader, /^Compare with/).click();
  for (const page of [reader, doctor, surgeon]) await shownImages(viewer(page), isComparison);
  const first = await view(reader);
  await turnTo(reader, 2);
  await button(viewer(reader), 'Bone').click();
  await drag(reader, [0, 30], 'right');
  await drag(reader, [40, 20], 'middle');
  const changed = await view(reader);
  assert([0, 1, 3, 6].every(at => Math.abs(first[at] - changed[at]) >= 1), `${first} became ${changed}`);
  await follows(reader, doctor, surgeon);
  for (const page of [reader, doctor, surgeon]) await shownImages(viewer(page), shown => shown[1]?.index === 2);
  await (await frame(surgeon)).waitForFunction(isPointerOnTop);

  // What is drawn without a connection is saved once it is back.
  await viewer(reader).locator('[data-cy=MeasurementTools-split-button-primary]').click();
  await reader.route('**/meeting', route => route.abort());
  await Promise.all([reader.waitForEvent('requestfailed', it => it.method() === 'POST'), drag(reader, [60, 0])]);
  await reader.unroute('**/meeting');
  await button(viewer(reader), 'Keep as key image').click();
  for (const page of [doctor, surgeon]) await viewer(page).locator('.svg-layer').getByText(/\d mm/).first().waitFor();
  for (const [page, mayRemove] of [[doctor, true], [reader, true], [surgeon, false]]) {
    await button(page, /^[\d.]+ mm$/).waitFor();
    assert.equal((await page.locator('.marks').getByText('×', { exact: true }).count()) > 0, mayRemove);
  }
  await screenshot(surgeon, shots, 'meeting');

  await button(surgeon, '自行浏览').click();
  await turnTo(reader, 3);
  await follows(reader, doctor);
  assert.equal((await view(surgeon))[0], 2);
  await button(surgeon, '跟随主讲').click();
  await follows(reader, surgeon);

  await button(surgeon, '申请主讲').click();
  await see(reader, 'Asks to present');
  await button(member(reader, 'surgeon'), 'Make presenter').click();
  await see(surgeon, '您正在主讲');
  await drag(surgeon, [10, 0], 'middle');
  await surgeon.keyboard.press('ArrowUp');
  await (await frame(surgeon)).waitForFunction(() => window.cornerstone.getEnabledElements()[0].viewport.getCurrentImageIdIndex() === 2);
  await turnTo(surgeon, 1);
  await follows(surgeon, doctor, reader);
  await field(surgeon, '会议纪要').click();
  // The wheel turns the images and leaves the cursor in the minutes.
  await viewer(surgeon).locator('[data-cy=viewport-pane]').first().hover();
  await surgeon.mouse.wheel(0, 100);
  await eventually(async () => assert.notEqual((await view(surgeon))[0], 1));
  await turnTo(surgeon, 1);
  await surgeon.keyboard.insertText(MINUTE);
  await button(surgeon, '记入纪要').click();
  await see(doctor, MINUTE);

  await remove(doctor, surgeon);
  const answer = await surgeon.evaluate(async id => (await fetch(`/api/v1/consultations/${id}/meeting/live`)).json(), id);
  assert.equal(answer.code, 'consultation.not_allowed');

  await go(surgeon, '阅片任务');
  await invite(doctor, 1);
  await see(surgeon, /^会议邀请$/);
  await open(surgeon);
  await rejoin(surgeon);
  // This time the guest stays on the case's page.
  await remove(doctor, surgeon);
  await invite(doctor, 1);
  await rejoin(surgeon);
  await afterMeeting(doctor, reader, surgeon);
  await stall(doctor);
  await opensOnReport(doctor);
}

async function remove(doctor, surgeon) {
  await confirmed(doctor, button(member(doctor, 'surgeon'), '移出会议'));
  await surgeon.locator(SHOWN).waitFor({ state: 'detached' });
}

async function rejoin(surgeon) {
  await button(surgeon, '加入会议').click();
  await nextImage(surgeon);
  await button(viewer(surgeon), '设为关键图像').waitFor();
  assert.equal(await surgeon.locator('iframe[data-reloaded]').count(), 0, 'the viewer has stalled');
}

/** A viewer that stops halfway through an opening recovers by itself. */
async function stall(page) {
  await (await frame(page)).evaluate(() => (window.services.hangingProtocolService.run = () => {}));
  await button(page, '调阅图像').first().click();
  await page.locator('iframe[data-reloaded]').waitFor({ state: 'attached' });
  await nextImage(page);
}

/** The requester finds the report, not the form for minutes. The attendance is in the issued report, and is no advice. */
async function opensOnReport(doctor) {
  await go(doctor, '会诊申请');
  await open(doctor);
  await inFirstScreen(doctor.getByRole('region', { name: '会诊报告' }).getByText('目前不宜手术。'));
  const printed = await doctor.evaluate(async id => (await fetch(`/api/v1/consultations/${id}/reports/1/page`)).text(), id);
  const [attendance] = printed.match(/参加会议讨论：[^<]*/);
  for (const name of ['测试乡医', '测试主任', '测试外科医师']) assert.equal(attendance.split(name).length, 2, `${name} is named once in ${attendance}`);
  assert(!printed.includes('<h2>建议'));
}

/** The meeting ends while the surgeon's browser is offline. */
async function afterMeeting(doctor, reader, surgeon) {
  const minute = (page, text) => field(page, '会议纪要').fill(text).then(() => button(page, '记入纪要').click());
  await viewer(surgeon).locator('[data-cy=MeasurementTools-split-button-primary]').click();
  await surgeon.route('**/meeting', route => (route.request().method() === 'POST' ? route.abort() : route.continue()));
  await Promise.all([surgeon.waitForEvent('requestfailed', it => it.method() === 'POST'), drag(surgeon, [0, 60])]);
  await confirmed(doctor, button(doctor, '结束会议'));
  for (const text of ['Draft saved', 'Key image 1']) await see(reader, text);
  await eventually(async () => assert.equal(await field(reader, 'Impression').inputValue(), `测试外科医师: ${MINUTE}`));
  assert.equal(await field(reader, 'Advice').inputValue(), '');
  await inFirstScreen(field(reader, 'Impression'), button(reader, 'Sign and issue'));
  await see(surgeon, '参与已结束');
  await eventually(async () => assert.equal(await surgeon.getByRole('timer').count(), 0));
  await surgeon.unroute('**/meeting');
  await minute(surgeon, LATE);
  await button(doctor, '查看会议标注').click();
  await button(doctor, /^[\d.]+ mm$/).nth(1).waitFor();

  const editor = reader.getByRole('region').filter({ has: field(reader, 'Impression') });
  await see(editor, `later item of the minutes, by 测试外科医师: ${LATE}`);
  await confirmed(doctor, button(doctor, '划除').first());
  await reader.locator('del').getByText(MINUTE).waitFor();
  await see(doctor, /^由 测试乡医.*划除$/);
  await editor.getByText(`struck item of the minutes, by 测试外科医师: ${MINUTE}`).scrollIntoViewIfNeeded();
  await screenshot(reader, shots, 'meeting-changed-minutes');
  await field(reader, 'Findings').fill('Nodule.');
  await field(reader, 'Impression').fill('');
  await button(reader, "Insert the meeting's minutes and key images").click();
  await eventually(async () => assert.equal(await field(reader, 'Impression').inputValue(), `测试外科医师: ${LATE}`));
  await editor.getByText('The minutes have changed').waitFor({ state: 'hidden' });
  await field(reader, 'Impression').fill('目前不宜手术。');
  await button(reader, 'Sign and issue').click();
  await see(reader.getByRole('dialog'), LATE);
  await minute(surgeon, LATER);
  await reader.getByText(LATER, { exact: true }).waitFor();
  await button(reader.getByRole('dialog'), 'It is correct: submit').click();
  for (const text of ['Not sent: there is a new warning', LATER]) await see(reader.getByRole('dialog'), text);
  await submit(reader, 'It is correct: submit');

  await button(doctor, '划除').first().waitFor({ state: 'hidden' });
  await minute(surgeon, '建议先行穿刺活检。');
  await see(reader, 'These minutes came too late');
  await see(doctor, '测试外科医师：建议先行穿刺活检。');
  await screenshot(doctor, shots, 'meeting-after-signing');
}

/** Runs in the viewer. Notes when each slice was first drawn after another. */
function recordDrawing() {
  const { viewport } = window.cornerstone.getEnabledElements()[0];
  viewport.element.addEventListener(window.cornerstone.Enums.Events.IMAGE_RENDERED, () => {
    const slice = viewport.getImageIds().indexOf(viewport.getCornerstoneImage().imageId);
    if (window.drawn?.slice !== slice) window.drawn = { slice, at: Date.now() };
  });
}

/** The time from the presenter's turn to a slice until each follower has drawn it. The first pass loads the slices. */
async function delay() {
  const [doctor, reader, surgeon] = await gather();
  const followers = [{ name: "at the case's owner", page: doctor, times: [] }, { name: 'at a third node', page: surgeon, times: [] }];
  for (const { page } of followers) await (await frame(page)).evaluate(recordDrawing);
  for (let round = 1; round <= ROUNDS + 4; round++) {
    const began = await turnTo(reader, round % 4);
    for (const { page, times } of followers) {
      const drawn = await (await frame(page)).waitForFunction(slice => window.drawn?.slice === slice && window.drawn.at, round % 4, { polling: 250 });
      if (round > 4) times.push((await drawn.jsonValue()) - began);
    }
  }
  for (const { name, times } of followers) {
    times.sort((a, b) => a - b);
    console.log(`a follower ${name}: median ${times[ROUNDS / 2]} ms, 95th percentile ${times[ROUNDS * 0.95 - 1]} ms (target: 200 ms)`);
  }
}

await driver.run([{ meeting, delay }[walk]]);
