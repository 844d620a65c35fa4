// Checks the light viewer on the patient of tests/py/make_comparison.py. Each step starts on that patient's page.

import assert from 'node:assert/strict';
import { eventually, screenshot } from './chromium.mjs';
import { button, field, see, studyMenu } from './console_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';
import { greys, touch } from './phone_driver.mjs';
import { closeViewer, hold, lightImage, lightMeasure, shownImages, viewerFrame } from './viewer_driver.mjs';

const study = (page, hasText) => page.locator('.timeline').getByRole('listitem').filter({ hasText });
const open = (page, date) => button(study(page, date), '调阅').click();
const texts = (scope, selector, expected) => eventually(async () => assert.deepEqual(await scope.locator(selector).allTextContents(), expected));

async function draftThenOriginal(page) {
  const [originals, ninth] = [await hold(page, /\/samples$/), await hold(page, /\/instances\/2\.25\.1\.2\.9\/frames\//)];
  await open(page, '2025-06-01');
  await see(page, '预览图 · 非原图');
  await texts(page, '.position', ['1 / 12']);
  await button(page, 'CT 值').click();
  await page.locator('.light .stage').click();
  await see(page, '原图加载后即可测量');
  await texts(page, '.measured', []);
  originals();
  await lightImage(page);
  await texts(page, '.light .draft', []);
  await texts(page, '.light .window', ['窗宽 1500 窗位 -600']);
  await page.keyboard.press('0');

  await field(page, '图像').fill('8');
  assert.equal(await lightImage(page), '2.25.1.2.8/1');
  assert.equal((await lightMeasure(page, 'CT 值', [32, 10])).text, '121 HU');
  assert.equal((await lightMeasure(page, 'CT 值', [51, 32], [54, 32])).text, '平均 255 ± 0 HU');
  assert.equal((await lightMeasure(page, '测距', [10, 10], [40, 50])).text, '200.0 mm');
  // Number and measurement stay with their picture until the next one has arrived.
  await page.keyboard.press('ArrowDown');
  await texts(page, '.stage[aria-busy=true] :is(.measured, .position)', ['200.0 mm', '8 / 12']);
  ninth();
  await texts(page, '.measured, .position', ['9 / 12']);
  await page.keyboard.press('ArrowUp');
  await texts(page, '.measured, .position', ['200.0 mm', '8 / 12']);
}

/** The bright spot lies towards the patient's left, and the dark one towards the back. */
async function sidesFollowTheImage(page) {
  for (const [key, edges] of [['x', 'RALP'], ['h', 'LARP'], ['r', 'PLAR'], ['h', 'ALPR'], ['r', 'RALP']]) {
    await page.keyboard.press(key);
    assert.equal((await page.locator('.edge').allTextContents()).map(it => it[0]).join(''), edges);
    const spots = (await greys(page, '8 / 12', [-0.3, 0.3])).map(it => ({ 255: 'L', 0: 'P' })[it]);
    assert.deepEqual(spots, [edges[0], edges[2]].map(it => /[LP]/.exec(it)?.[0]), edges);
  }
  await page.keyboard.press('2');
  assert.deepEqual(await greys(page, '8 / 12', [0.01]), [250], '121 HU in the lung window');
}

export async function lightViewer(page, shots) {
  await draftThenOriginal(page);
  await see(page.locator('.pane-caption'), '测试对比');
  await screenshot(page, shots, 'light');
  await sidesFollowTheImage(page);
  await page.waitForFunction(() => sessionStorage.getItem('tessera.viewed')?.includes('"2.25.1"'));
  assert.equal(page.frames().length, 1, 'OHIF is not loaded for a clinician');
  await shownImages(await viewerFrame(page), ([it]) => it.instance === '2.25.1.2.8');
  await closeViewer(page);
  assert.equal(await page.locator('.viewer iframe').count(), 0);
}

const showsImages = (page, ...images) => eventually(async () =>
  assert.deepEqual(await page.locator('.light .stage').evaluateAll(stages => stages.map(stage => stage.dataset.image)), images.map(image => `2.25.${image}`)));

async function compare(page, date, other) {
  await (await studyMenu(study(page, date), '对比')).click();
  await button(study(page, other), /对比/).click();
  await lightImage(page, 1);
}

/** One study has a series for each knee, the right first. The other has one series, the left first. */
export async function lightKnees(page, shots) {
  await compare(page, '2019-09-01', '2018-09-01');
  await showsImages(page, '7.1.1/1', '8.1.2/1');
  await texts(page, '.remarks', ['右侧正位', '右侧正位']);
  await texts(page, '.side-warning', ['']);
  await button(page.locator('.series-list'), /左侧/).click();
  await showsImages(page, '7.2.1/1', '8.1.2/1');
  await inFirstScreen(page.getByText('对比的不是同一侧：2019-09-01 10:15 左侧，2018-09-01 10:15 右侧'));
  await screenshot(page, shots, 'light-sides');
  await button(page.locator('.pane').last(), '上一幅').click();
  await showsImages(page, '7.2.1/1', '8.1.1/1');
  await texts(page, '.side-warning', ['']);
  await closeViewer(page);
}

async function scrollsThrough(page, series, images) {
  await page.locator('.series-list').getByRole('button').nth(series).click();
  for (const [at, [image, remarks]] of images.entries()) {
    if (at) await button(page, '下一幅').click();
    await showsImages(page, image);
    await texts(page, '.remarks', [remarks]);
  }
}

/** Phases whose numbering restarts, PET without a window, alternating echoes, and phases that alternate in one object. */
export async function lightPhases(page, shots) {
  const phase = number => `增强\n第 ${number} 期（共 2 期）`;
  await open(page, '2017-09-01');
  await lightImage(page);
  await scrollsThrough(page, 0, [81, 82, 83, 71, 72, 73].map((image, at) => [`9.1.${image}/1`, phase(at < 3 ? 1 : 2)]));
  await texts(page, '.geometry', ['层厚 5 mm\n层位 -10.0 mm']);
  await inFirstScreen(page.locator('.stage'));
  await screenshot(page, shots, 'light-phases');
  await scrollsThrough(page, 2, [1, 3, 5, 2].map((image, at) => [`9.3.${image}/1`, `TE ${at < 3 ? 2.3 : 4.6} ms`]));
  await scrollsThrough(page, 3, [1, 3, 2, 4].map((frame, at) => [`9.4.1/${frame}`, phase(at < 2 ? 1 : 2)]));

  await page.locator('.series-list').getByRole('button').nth(1).click();
  await see(page.locator('.light .window'), '窗宽 510 窗位 255');
  const [first] = await greys(page, '1 / 3', [0.01]);
  await button(page, '下一幅').click();
  const [second] = await greys(page, '2 / 3', [0.01]);
  assert(first > 40 && Math.abs(first - second) <= 2, `equal uptake has the greys ${first} and ${second}`);
  await closeViewer(page);
}

/** The second study's pixels are half as large. */
export async function lightScales(page) {
  const widths = () => page.locator('.light .scale').evaluateAll(bars => bars.map(bar => Math.round((100 * parseFloat(bar.style.width)) / parseFloat(bar.textContent))));
  await compare(page, '2023-09-01', '2016-09-01');
  await showsImages(page, '3.2.1/1', '10.1.1/1');
  const [fitted] = await widths();
  await eventually(async () => assert.deepEqual(await widths(), [fitted, fitted]));
  await button(page, '放大').click();
  await eventually(async () => {
    const [one, other] = await widths();
    assert(one > fitted && one === other, `a millimetre has ${one} and ${other} hundredths of a pixel`);
  });
  await closeViewer(page);
}

/** The prior has thinner slices, runs the other way, and ends sooner. It then closes. */
export async function lightComparison(page, shots) {
  await compare(page, '2025-06-01', '2024-03-15');
  await showsImages(page, '1.2.1/1', '2.3.16/1');
  const [newer, prior] = ['较新', '既往'].map(hasText => page.locator('.pane').filter({ hasText }));
  await field(newer, '图像').fill('3');
  await prior.locator('[data-image="2.25.2.3.12/1"]').waitFor();
  await field(newer, '图像').fill('12');
  await see(prior, '已超出该序列的扫描范围');
  for (const [json, text] of [
    [{ state: 'interrupted', objects_here: 3, objects_total: 20 }, '传输已中断，已收到 3/20'],
    [{ state: 'complete', outgrown: true }, '有新增图像或报告'],
    [{ state: 'complete', unconfirmed_since: '2026-03-01T04:00:00Z' }, '起未能向影像所在医院再次确认授权'],
    [{ state: 'closed', reason: 'revoked' }, '患者已撤回授权'],
  ]) {
    await page.route('**/2.25.2/arrival?stamp=*', route => route.fulfill({ json }));
    await see(page.locator('.viewer'), text);
    await screenshot(page, shots, `light-${json.state}`);
  }
  assert.equal(await page.locator('.viewer canvas').count(), 0);
  await closeViewer(page);
}

/** A radiograph in MONOCHROME1 without a spacing. It ends with the session. */
export async function lightOnPhone(page, shots) {
  await page.setViewportSize({ width: 360, height: 640 });
  await open(page, '2021-09-01');
  await lightImage(page);
  const { width, height } = await page.locator('.light canvas').boundingBox();
  assert.equal(Math.min(width, height), 360);
  assert.deepEqual(await greys(page, '1 / 1', [0.3]), [255]);
  await button(page, '测距').tap();
  await touch(page, [-90, 0, 90, 0]);
  await touch(page, [-30, 60, -45, 60], [30, 60, 45, 60]);
  await texts(page, '.measured, .light .scale', ['32.0 像素（未校准）']);
  await screenshot(page, shots, 'light-phone');
  await page.context().clearCookies();
  await page.locator('.viewer').waitFor({ state: 'detached' });
}
