// Checks the light viewer on the patient of tests/py/make_comparison.py. Each step starts on that patient's page.

import assert from 'node:assert/strict';
import { eventually, screenshot } from './chromium.mjs';
import { button, field, see, studyMenu } from './console_driver.mjs';
import { greys, touch } from './phone_driver.mjs';
import { closeViewer, lightImage, lightMeasure, shownImages, viewerFrame } from './viewer_driver.mjs';

const study = (page, hasText) => page.locator('.timeline').getByRole('listitem').filter({ hasText });
const open = (page, date) => button(study(page, date), '调阅').click();
const texts = (scope, selector, expected) => eventually(async () => assert.deepEqual(await scope.locator(selector).allTextContents(), expected));

/** Delays those requests until the result is called. */
async function hold(page, address) {
  let release;
  const released = new Promise(resolve => (release = resolve));
  await page.route(address, route => released.then(() => route.fallback()));
  return release;
}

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

/** The prior has thinner slices, runs the other way, and ends sooner. It then closes. */
export async function lightComparison(page, shots) {
  await (await studyMenu(study(page, '2025-06-01'), '对比')).click();
  await button(study(page, '2024-03-15'), /对比/).click();
  await lightImage(page, 1);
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
