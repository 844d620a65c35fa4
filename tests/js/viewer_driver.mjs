// Drives the viewers that the console shows over its page.

import { eventually, POLL_MS, WAIT_MS } from './chromium.mjs';

/** An empty viewport has fewer levels of brightness. */
const LEVELS_MIN = 20;

/** Runs in the viewer. Reads only the middle row, to leave the processor to the viewer. */
function showsImage(levelsMin) {
  const canvas = document.querySelector('[data-cy=viewport-pane] canvas.cornerstone-canvas');
  if (!canvas?.width) return false;
  const row = new OffscreenCanvas(canvas.width, 1).getContext('2d');
  row.drawImage(canvas, 0, -Math.floor(canvas.height / 2));
  return new Set(row.getImageData(0, 0, canvas.width, 1).data).size >= levelsMin;
}

/** OHIF's frame. If the light viewer opens instead, it switches from there once that shows an image. */
export async function viewerFrame(page, state = 'visible') {
  if (state === 'visible' && (await opensLightViewer(page))) {
    await lightImage(page);
    await page.getByRole('button', { name: /^(Full viewer|专业阅片)$/ }).click();
  }
  return (await page.waitForSelector('.viewer iframe', { state, timeout: WAIT_MS })).contentFrame();
}

export async function opensLightViewer(page) {
  await page.locator('.viewer[open]').waitFor({ timeout: WAIT_MS });
  return (await page.locator('.viewer .light-frame').count()) > 0;
}

/** Waits until that pane of the light viewer has a numbered original, and returns its `instance/frame`. */
export function lightImage(page, pane = 0) {
  const stages = page.locator('.light .stage[data-quality=original][aria-busy=false]').filter({ hasNotText: '… /' });
  return stages.nth(pane).getAttribute('data-image', { timeout: WAIT_MS });
}

/** Measures with the mouse on an unmoved image, in place of earlier measurements. A pixel is `[column, row]`. */
export async function lightMeasure(page, tool, from, to = from) {
  for (const name of [/^(Clear|清除)$/, tool]) await page.getByRole('button', { name, exact: true }).click();
  await lightImage(page);
  const stage = page.locator('.light .stage');
  const [{ x, y, width, height }, [columns, rows, aspect]] = [await stage.boundingBox(), (await stage.getAttribute('data-shape')).split(',')];
  const scale = Math.min(width / columns, height / rows / aspect);
  const moveTo = ([column, row]) => page.mouse.move(x + width / 2 + (column + 0.5 - columns / 2) * scale, y + height / 2 + (row + 0.5 - rows / 2) * scale * aspect);
  await moveTo(from);
  await page.mouse.down();
  await moveTo(to);
  await page.mouse.up();
  return stage.locator('.measured').evaluate(it => ({ value: parseFloat(it.dataset.value), text: it.textContent }));
}

/** Delays those requests until the result is called. */
export async function hold(page, address) {
  let release;
  const released = new Promise(resolve => (release = resolve));
  await page.route(address, route => released.then(() => route.fallback()));
  return release;
}

export const painted = viewer => viewer.waitForFunction(showsImage, LEVELS_MIN, { timeout: WAIT_MS, polling: POLL_MS });

export const closeViewer = page => page.getByRole('button', { name: /^(Close the images|关闭影像并返回)$/ }).click();

/** Runs in the viewer. */
function imagesInPanes() {
  return [...document.querySelectorAll('[data-cy=viewport-pane]')].map(pane => {
    const element = pane.querySelector('[data-viewport-uid]');
    const viewport = element && window.cornerstone.getEnabledElement(element)?.viewport;
    const imageId = viewport?.getCornerstoneImage?.()?.imageId;
    const [, study, series, instance] = /studies\/([^/]+)\/series\/([^/]+)\/instances\/([^/]+)/.exec(imageId) ?? [];
    return { study, series, instance, index: viewport?.getImageIds().indexOf(imageId) ?? -1 };
  });
}

/**
 * What each pane shows, from left to right: `{ study, series, instance, index }`, with UIDs and a slice index from 0.
 * Waits until every pane has an image and `isExpected` accepts them. `frame` is a page, a frame or a frame locator.
 */
export const shownImages = (frame, isExpected = () => true) => eventually(async () => {
  const shown = await frame.locator('html').evaluate(imagesInPanes);
  if (shown.length && shown.every(it => it.index >= 0) && isExpected(shown)) return shown;
  throw new Error(`the viewer shows ${JSON.stringify(shown)}`);
});

/** An init script. */
export function removeWebGl() {
  for (const { prototype } of [window.HTMLCanvasElement, OffscreenCanvas]) {
    prototype.getContext = new Proxy(prototype.getContext, { apply: (get, canvas, values) => (/webgl/.test(values[0]) ? null : get.apply(canvas, values)) });
  }
}
