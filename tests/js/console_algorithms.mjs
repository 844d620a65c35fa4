// A doctor views and accepts a segmentation, and an administrator reads the figures and stops the algorithm:
// `node console_algorithms.mjs URL DOCTOR_PASSWORD ADMIN_PASSWORD SCREENSHOT_DIR`.
//
// tests/tests/system/browser/algorithms.rs prepares the node. Only the front of the phantom's right lung has air.

import assert from 'node:assert/strict';
import { eventually, screenshot } from './chromium.mjs';
import { button, confirmed, dialog, go, row, see, startDriver, submit } from './console_driver.mjs';
import { painted, removeWebGl } from './viewer_driver.mjs';

const [url, doctor, admin, shots] = process.argv.slice(2);
const driver = await startDriver(shots, []);

/** Runs in the viewer. Compares the coloured points on the screen with the CT values beneath them. */
function overlay() {
  const { cornerstoneViewportService, viewportGridService } = window.services;
  const viewport = cornerstoneViewportService.getCornerstoneViewport(viewportGridService.getActiveViewportId());
  const image = viewport?.getImageData();
  if (!image || !viewport.canvas.width) return false;
  const { width, height } = viewport.canvas;
  const screen = new OffscreenCanvas(width, height).getContext('2d');
  screen.drawImage(viewport.canvas, 0, 0);
  const [{ data }, values] = [screen.getImageData(0, 0, width, height), image.scalarData];
  const found = { coloured: 0, onAir: 0, onLeft: 0 };
  for (let y = 0; y < height; y += 2) {
    for (let x = 0; x < width; x += 2) {
      const colour = data.subarray(4 * (y * width + x), 4 * (y * width + x) + 3);
      if (Math.max(...colour) - Math.min(...colour) < 20) continue;
      const [column, line] = image.imageData.worldToIndex(viewport.canvasToWorld([x, y])).map(Math.round);
      found.coloured++;
      found.onAir += values[line * image.dimensions[0] + column] < -400;
      found.onLeft += x < width / 2;
    }
  }
  return found.coloured > 50 && found;
}

async function view(page, name) {
  const [viewer] = await Promise.all([page.context().waitForEvent('page'), page.getByRole('link', { name: `查看 AI ${name}` }).click()]);
  return viewer;
}

/** A result that the viewer cannot place, draws in part or never receives must not look like a negative one. */
async function undrawn(page) {
  const OBJECT = /\/instances\/[\d.]+$/;
  for (const name of ['unreferenced', 'pair', 'lungs']) {
    if (name === 'lungs') await page.context().route(OBJECT, () => {});
    const viewer = await view(page, name);
    await viewer.locator('#tessera-algorithm[data-state=missing]', { hasText: '这不代表结果为阴性' }).waitFor();
    await screenshot(viewer, shots, `algorithm-undrawn-${name}`);
    await viewer.close();
  }
  await page.context().unroute(OBJECT);
}

/** A result that is itself a series of images gets no warning. The source series stands in for one. */
async function plainImages(page) {
  const viewer = await view(page, 'lungs');
  const source = await viewer.waitForFunction(() => window.services?.displaySetService.getActiveDisplaySets().find(it => it.Modality === 'CT')?.SeriesInstanceUID);
  await viewer.goto(viewer.url().replace(/(?<=initialSeriesInstanceUID=)[\d.]+/, await source.jsonValue()));
  await viewer.locator('#tessera-algorithm[data-state=shown]').waitFor();
  await viewer.close();
}

/** The images are shown, and the overlay's absence is stated. */
async function withoutWebGl(page) {
  await page.context().addInitScript(removeWebGl);
  const viewer = await view(page, 'lungs');
  await painted(viewer);
  await viewer.locator('#tessera-algorithm[data-state=missing]').waitFor();
  const refusal = viewer.waitForEvent('dialog').then(it => it.dismiss().then(() => it.message()));
  await viewer.getByText('AI lungs').first().dblclick();
  assert.match(await refusal, /没有可用的显卡/);
  await screenshot(viewer, shots, 'algorithm-without-webgl');
  await viewer.close();
}

async function review() {
  const page = await driver.signIn({ url, name: 'doctor', password: doctor }, 'zh-CN');
  await go(page, '算法结果');
  for (const text of ['疑似危急值', '气胸', '未经医生确认']) await see(page, text);
  await eventually(async () => assert.deepEqual(await page.locator('.algorithm .written').allInnerTexts(), ['所见: 气胸']));
  await driver.captureBoth(page, 'algorithm-results');
  for (const name of ['lungs', 'map']) {
    const viewer = await view(page, name);
    await viewer.locator('#tessera-algorithm[data-state=shown]', { hasText: 'Lungs 1.0' }).waitFor();
    await viewer.locator('canvas.cornerstone-canvas').first().waitFor();
    const found = await (await viewer.waitForFunction(overlay, null, { polling: 500 })).jsonValue();
    await screenshot(viewer, shots, `algorithm-${name}`);
    assert.ok(Math.min(found.onAir, found.onLeft) > 0.8 * found.coloured, JSON.stringify(found));
    assert.equal(await viewer.getByText('RecommendedDisplayCIELabValue').count(), 0);
    await viewer.close();
  }
  await undrawn(page);
  await plainImages(page);
  await withoutWebGl(page);
  await confirmed(page, button(page, '采纳'));
  await row(page, 'Lungs').waitFor({ state: 'detached' });
}

async function figures() {
  const page = await driver.signIn({ url, name: 'admin', password: admin }, 'en-US');
  await go(page, 'Algorithms');
  await see(page, '100% (1/1)');
  await button(page, 'Edit').click();
  await dialog(page).getByText('Stopped').click();
  await submit(page, 'Save');
  await row(page, 'Stopped').waitFor();
}

await driver.run([review, figures]);
