// Fails requests for the studies of tests/py/make_comparison.py. The reader must learn of it, and be able to try again.

import assert from 'node:assert/strict';
import { screenshot } from './chromium.mjs';
import { button, see } from './console_driver.mjs';
import { closeViewer, lightImage, shownImages } from './viewer_driver.mjs';

const DAMAGE = "cannot serve the object: it is damaged on this node's disk (pack 5 at byte 32)";
const damaged = route => route.fulfill({ status: 500, contentType: 'text/plain; charset=utf-8', body: `${DAMAGE}\n` });
const disconnected = route => route.abort();

const turnTo = (viewer, study) => viewer.evaluate(uid => (window.frameElement.dataset.address = `/viewer?StudyInstanceUIDs=${uid}`), study);

async function seeAll(scope, texts) {
  for (const text of texts) await see(scope, text);
}

export async function failedRequests(viewer, shots) {
  const page = viewer.page();
  const cover = viewer.locator('#tessera-closed');
  const banner = viewer.locator('#tessera-failure');

  await page.route(/\/2\.25\.4\/.*\/metadata$/, damaged);
  await turnTo(viewer, '2.25.4');
  await seeAll(cover, ['影像未能打开', '影像文件已损坏', DAMAGE]);
  await viewer.locator('#tessera-progress').waitFor({ state: 'detached' });
  await screenshot(page, shots, 'viewer-unopened');
  await page.unroute(/\/2\.25\.4\/.*\/metadata$/);
  await cover.getByRole('link', { name: '重新加载' }).click();
  await shownImages(viewer, ([shown]) => shown.study === '2.25.4');

  await page.route(/\/series\/2\.25\.7\.2\/metadata$/, disconnected);
  await turnTo(viewer, '2.25.7');
  await seeAll(banner, ['检查不完整', '网络连接中断']);
  await screenshot(page, shots, 'viewer-incomplete');
  await page.unroute(/\/series\/2\.25\.7\.2\/metadata$/);

  await turnTo(viewer, '2.25.3');
  await shownImages(viewer, ([shown]) => shown.study === '2.25.3');
  assert.equal(await cover.or(banner).count(), 0, 'a failure stays with its study');
}

/** Starts on the patient's page. */
export async function lightFailures(page, shots) {
  const second = /\/instances\/2\.25\.1\.2\.2\/frames\//;
  const status = page.locator('.stage-status');
  await page.route(second, damaged);
  await button(page.locator('.timeline').getByRole('listitem').filter({ hasText: '2025-06-01' }), '调阅').click();
  await lightImage(page);
  await see(status, '检查不完整');
  await button(page, '下一幅').click();
  await seeAll(status, ['图像未能打开', '影像文件已损坏', DAMAGE]);
  await screenshot(page, shots, 'light-unopened');
  await page.unroute(second);
  await button(status, '重试').click();
  assert.equal(await lightImage(page), '2.25.1.2.2/1');
  assert.equal(await status.getByRole('alert').count(), 0);
  await closeViewer(page);
}
