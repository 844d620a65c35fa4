// Follows a returning patient on Chinese pages: `node console_returning.mjs SETUP STAGE`.
//
// tests/tests/system/browser/returning.rs sends the studies between the stages.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { eventually, screenshot } from './chromium.mjs';
import { button, closeDialog, dialog, field, go, row, search, see, startDriver, studyMenu } from './console_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';
import { startReading, viewed } from './reading_driver.mjs';
import { fitsScreen, LAPTOP } from './reading_viewer.mjs';
import { closeViewer, hold, lightImage, shownImages, viewerFrame } from './viewer_driver.mjs';

assert(process.argv[3], 'usage: node console_returning.mjs SETUP STAGE');
const { accounts, shots, patient, studies } = JSON.parse(readFileSync(process.argv[2], 'utf8'));
const { first, county, township, recent, head, today } = studies;
const driver = await startDriver(shots, [patient]);

const HISTORY = '**/consultations/*/history';
const NOT_LATEST = '这不是最新的检查';

const signIn = name => driver.signIn(accounts[name], 'zh-CN');
const region = (page, name) => page.getByRole('region', { name, exact: true });
const listed = (page, study) => page.getByRole('listitem').filter({ hasText: study.date });
const showsImages = (frame, ...expected) => shownImages(frame, panes => panes.map(it => it.study).join() === expected.map(it => it.uid).join());

/** That study's report is there and no other, with a warning exactly if there is a `newer` study. */
async function showsReport(place, study, newer) {
  for (const text of [`检查日期 ${study.date}`, study.report]) await see(place, text);
  if (newer) await see(place, new RegExp(`${NOT_LATEST}.*${newer.date}`));
  const text = await place.innerText();
  assert.deepEqual(Object.values(studies).filter(it => text.includes(it.report)), [study]);
  assert.equal(text.includes(NOT_LATEST), !!newer, text);
}

async function opensReport(page, control, study, newer) {
  await control.click();
  await showsReport(dialog(page), study, newer);
  await inFirstScreen(dialog(page).getByText(`检查日期 ${study.date}`), dialog(page).getByText(study.report));
  await screenshot(page, shots, `returning-report-${study.date}`, { animations: 'disabled' });
  await closeDialog(page);
}

async function previews(page, study, newer) {
  const preview = region(page, '报告与图像');
  await page.locator('.timeline').waitFor();
  await showsReport(preview, study, newer);
  await preview.locator(`.thumbnails img[src*="/studies/${study.uid}/"]`).first().waitFor();
  assert.equal(await preview.locator(`.thumbnails img:not([src*="/studies/${study.uid}/"])`).count(), 0);
  return preview;
}

async function townshipAfterOneYear() {
  const page = await signIn('doctor');
  await search(page, patient);
  await page.setViewportSize({ width: 1366, height: 768 });
  const preview = await previews(page, county);
  await inFirstScreen(preview.getByText(`检查日期 ${county.date}`), preview.getByText(county.report));
  await opensReport(page, await studyMenu(listed(page.locator('.timeline'), first), '报告'), first, county);
}

async function openAgain(page) {
  await go(page, '阅片任务');
  await row(page, '胸部CT平扫').getByRole('link').first().click();
}

/** The comparison stays, and OHIF comes back at the light viewer's slice. */
async function throughLightViewer(page, frame) {
  await button(page, '快速阅片').click();
  await lightImage(page, 1);
  await see(page.locator('.case-light'), `检查日期 ${township.date}`);
  const opened = await lightImage(page);
  await field(page, '影像所见').press('F2');
  await page.keyboard.press('ArrowDown');
  await page.locator(`[data-image="${opened}"]`).waitFor({ state: 'detached' });
  await lightImage(page, 1);
  const turned = await lightImage(page);
  await screenshot(page, shots, 'returning-light');
  await button(page, '专业阅片').click();
  await shownImages(frame, ([one, other]) => `${one.instance}/1` === turned && other?.study === township.uid);
}

/** From left to right, whether each of OHIF's panes can be seen. */
const seesPanes = (frame, expected) => eventually(async () =>
  assert.deepEqual(await frame.locator('[data-cy=viewport-pane]').evaluateAll(panes => panes.map(pane => getComputedStyle(pane).opacity === '1')), expected));

/** The head CT poses as a chest CT that failed quality control. It is newer than every prior on offer, so a button leads to it. */
async function namesFailedPrior(page, frame) {
  const named = button(region(page, '患者其他检查'), `${head.date}（质控不合格）`);
  assert.equal(await named.count(), 0);
  await page.route(HISTORY, async route => {
    const json = await (await route.fetch()).json();
    const listedAs = ({ uid }) => json.studies.find(study => study.study_uid === uid);
    listedAs(head).body_region = listedAs(recent).body_region;
    listedAs(head).assessment.result = 'fail';
    await route.fulfill({ json });
  });
  await openAgain(page);
  await showsImages(frame, today, recent);
  await named.click();
  const entry = listed(region(page, '检查与附件'), head);
  await inFirstScreen(entry.getByText('质控不合格'), button(entry, '调取'));
  await page.unroute(HISTORY);
}

/** Today's study does not wait for the history. The proposed prior does, and is never seen if it failed at its own hospital. */
async function withholdsPrior(page, frame) {
  await page.route(HISTORY, async route => {
    const json = await (await route.fetch()).json();
    json.studies.find(study => study.study_uid === recent.uid).assessment.result = 'fail';
    await route.fulfill({ json });
  });
  const release = await hold(page, HISTORY);
  await openAgain(page);
  await showsImages(frame, today, recent);
  await seesPanes(frame, [true, false]);
  await screenshot(page, shots, 'returning-withheld');
  release();
  await showsImages(frame, today, township);
  await seesPanes(frame, [true, true]);
  await page.unroute(HISTORY);
}

/** The light viewer stays the reader's choice, and withholds the prior too. */
async function keepsViewer(page, frame) {
  await button(page, '快速阅片').click();
  const release = await hold(page, HISTORY);
  await openAgain(page);
  await lightImage(page, 1);
  const [current, prior] = await page.locator('.light .stage').all();
  await inFirstScreen(current);
  assert(await prior.isHidden());
  release();
  await prior.waitFor();
  await button(page, '专业阅片').click();
  await openAgain(page);
  await showsImages(frame, today, recent);
}

async function countyReads() {
  const page = await signIn('reader');
  await page.setViewportSize(LAPTOP);
  assert.equal(await startReading(page), today.uid);
  const [bar, list, frame] = [region(page, '患者其他检查'), region(page, '检查与附件'), page.frameLocator('iframe[data-reading=shown]')];
  await see(bar, '其他检查 5 项');
  for (const prior of [recent, township, county]) await opensReport(page, button(bar, `${prior.date} 报告`), prior, today);
  // The priors are here now, as they are for every case but a reader's first.
  await namesFailedPrior(page, frame);
  await withholdsPrior(page, frame);
  await openAgain(page);
  await showsImages(frame, today, recent);
  await seesPanes(frame, [true, true]);
  await fitsScreen(page);
  await screenshot(page, shots, 'returning-reading');
  await page.keyboard.press('F4');
  await showsImages(frame, today, township);
  await throughLightViewer(page, frame);
  await keepsViewer(page, frame);

  await button(listed(list, head), '调取').waitFor();
  await button(listed(list, first), '调取').click();
  await button(listed(list, first), '对比').click();
  await showsImages(frame, today, first);
  await screenshot(page, shots, 'returning-history');

  await viewed(page, today.uid);
  await field(page, '影像所见').fill(today.report);
  await field(page, '诊断意见').fill('右肺上叶结节较前明显增大。');
  await page.keyboard.press('Control+F9');
  await page.waitForURL(/#\/worklist$/);
}

async function townshipOpensTheSignedRow() {
  const page = await signIn('doctor');
  await go(page, '检查登记');
  await see(row(page, '报告已签发'), '重点关注');
  await see(row(page, '报告已签发'), '右肺上叶结节较前明显增大。');
  await button(row(page, '报告已签发'), '影像与报告').click();
  const preview = await previews(page, today);
  await see(preview.locator('[data-section=other]'), /^其他信息.*咯血三天/s);
  assert.equal((await preview.innerText()).match(/报告医师/g).length, 1);
  await screenshot(page, shots, 'returning-clicked', { fullPage: true });
  await button(preview, '调阅图像').click();
  await showsImages(await viewerFrame(page), today);
  await closeViewer(page);
  await opensReport(page, await studyMenu(listed(page.locator('.timeline'), head), '报告'), head);
}

async function cityOpensItsOlderReport() {
  const page = await signIn('surgeon');
  await search(page, patient);
  await opensReport(page, await studyMenu(listed(page.locator('.timeline'), recent), '报告'), recent, today);
  await previews(page, today);
}

await driver.run({ firstYear: [townshipAfterOneYear], reading: [countyReads], afterwards: [townshipOpensTheSignedRow, cityOpensItsOlderReport] }[process.argv[3]]);
