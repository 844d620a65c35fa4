// Checks the viewer on a case page. Unless a function says otherwise, the page is English and the study has a prior.

import assert from 'node:assert/strict';
import { eventually, screenshot } from './chromium.mjs';
import { button, closeDialog, dialog, field, go, see } from './console_driver.mjs';
import { lightImage, shownImages } from './viewer_driver.mjs';

export const LAPTOP = { width: 1366, height: 768 };
const SHOWN = 'iframe[data-reading=shown]';
const viewer = page => page.locator(SHOWN).contentFrame();
const panes = page => viewer(page).locator('[data-cy=viewport-pane]');
const drawn = page => viewer(page).locator('.svg-layer').getByText(/\d mm/).first().waitFor();

/** One CT may have two panes too. */
export const isComparison = shown => shown.length === 2 && shown[0].study !== shown[1].study;

async function compare(page) {
  const before = await panes(page).first().elementHandle();
  await button(page, /^Compare with/).click();
  await before.waitForElementState('hidden');
  await shownImages(viewer(page), isComparison);
}

/** A measurement in a comparison goes into the findings, and outlasts a new opening and a reload. */
export async function measure(page) {
  await compare(page);
  await viewer(page).locator('[data-cy=MeasurementTools-split-button-primary]').click();
  const { x, y, width, height } = await panes(page).locator('canvas').first().boundingBox();
  for (const offset of [-40, 40]) {
    await page.mouse.move(x + width / 2 + offset, y + height / 2, { steps: 2 });
    await (offset < 0 ? page.mouse.down() : page.mouse.up());
  }
  await button(page, /^[1-9][\d.]+ mm$/).waitFor();
  await button(viewer(page), 'Add to the report').click();
  for (const text of ['Key image 1', 'Measurements saved', 'Draft saved']) await see(page, text);
  await eventually(async () => assert.match(await field(page, 'Findings').inputValue(), /Series 1, image \d: [\d.]+ mm/));
  const marks = await page.evaluate(async () => (await fetch(`/api/v1/consultations/${window.location.hash.split('/')[2]}/marks`)).json());
  const [[from, to]] = marks.find(it => it.drawing).lines;
  const isCentred = [(from[0] + to[0]) / 2, from[1], to[1]].every(it => Math.abs(it - 500) < 50);
  assert(isCentred && from[0] < to[0], `the PDF's line runs from ${from} to ${to}`);
  await compare(page);
  await drawn(page);
  await eventually(async () => assert.equal(await panes(page).count(), 2, 'the study and its prior stand side by side'));
  await page.reload();
  await drawn(page);
}

const boxesOf = parts => parts.evaluateAll(all => all.map(it => it.getBoundingClientRect().toJSON()));

/** The part of the page that either viewer's panes cover. */
async function imageShare(page) {
  const [{ width, height }, stages] = [page.viewportSize(), page.locator('.light .stage')];
  return (await boxesOf((await stages.count()) ? stages : panes(page))).reduce((sum, it) => sum + it.width * it.height, 0) / (width * height);
}

/** On a Chinese case page: both viewers keep half of it, with and without a browser's bars. */
export async function keepsHalf(page, shots) {
  for (const [name, shown] of [['快速阅片', () => lightImage(page)], ['专业阅片', () => shownImages(viewer(page))]]) {
    await button(page, name).click();
    await shown();
    for (const height of [625, LAPTOP.height]) {
      await page.setViewportSize({ ...LAPTOP, height });
      await eventually(async () => {
        const share = await imageShare(page);
        assert(share >= 0.5, `${name} has ${share} of a page of ${height} px`);
      });
      await screenshot(page, shots, `half-${name}-${height}`);
    }
  }
}

/** On any case page: the panes have half of the screen, and the editor needs no scrolling. */
export const fitsScreen = page => eventually(async () => {
  const { width, height } = page.viewportSize();
  for (const part of [page.locator('html'), page.locator(SHOWN), page.locator('.case-side')]) {
    const box = await part.boundingBox();
    assert(box.y + box.height <= height && box.height > height / 4, `${part} fits ${width}x${height}`);
  }
  const share = await imageShare(page);
  assert(share >= 0.5, `the images have ${share} of ${width}x${height}`);
  assert.equal(await page.evaluate(() => document.documentElement.scrollHeight), height);
  const [[frame], tiles] = [await boxesOf(page.locator(SHOWN)), await boxesOf(page.locator('.watermark span:visible'))];
  assert(tiles.length && tiles.every(it => it.left >= frame.right || it.bottom <= frame.top), 'the watermark is beside the images');
  for (const part of [field(page, /^(Findings|影像所见)$/), field(page, /^(Impression|诊断意见)$/), button(page, /^(Submit for audit|签发报告)$/)]) {
    const [{ top, bottom, right }] = await boxesOf(part);
    assert(top > 0 && bottom <= height && right <= width, `${part} is in view`);
  }
});

export async function fitsScreens(page, shots) {
  const before = page.viewportSize();
  for (const size of [LAPTOP, { width: 1920, height: 1080 }]) {
    await page.setViewportSize(size);
    await fitsScreen(page);
    await screenshot(page, shots, `reading-${size.width}`);
  }
  await page.setViewportSize(before);
}

export async function secondScreen(page) {
  const [screen] = await Promise.all([page.waitForEvent('popup'), button(page, 'Second screen').click()]);
  await drawn(screen);
  await go(page, 'Worklist');
  await screen.locator(SHOWN).waitFor({ state: 'detached' });
  await page.goBack();
  await drawn(screen);
  await screen.close({ runBeforeUnload: true });
  await button(page, 'Second screen').waitFor();
}

/** On any case page. */
export async function shortcuts(page) {
  await page.locator(SHOWN).focus();
  await page.keyboard.press('F2');
  await page.locator('.editor textarea:focus').waitFor();
  await page.locator('.editor textarea:focus').dispatchEvent('keydown', { key: 'F2', isComposing: true });
  assert.equal(await page.evaluate(() => document.activeElement.tagName), 'TEXTAREA', 'an input method keeps its keys');
  await page.keyboard.press('F1');
  await see(dialog(page), 'Ctrl+F9');
  await closeDialog(page);
  await page.locator('.editor textarea').first().focus();
  await page.frameLocator(SHOWN).locator('body').dispatchEvent('pointerdown');
  assert.equal(await page.evaluate(() => document.activeElement.tagName), 'IFRAME', 'after a click on the images, no shortcut is typed into the report');
}

/** `open` leads to a case that is not accepted yet. */
export async function readsOnPhone(page, open, shots) {
  await page.setViewportSize({ width: 360, height: 740 });
  await open();
  await button(page, 'Accept').click();
  await lightImage(page);
  const { width } = await page.locator('.light .stage').boundingBox();
  assert(width > 350, `the image is ${width} px wide`);
  assert.equal(await page.locator('iframe[data-reading]').count(), 0, 'OHIF is not loaded');
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360);
  await see(page, 'Small screen');
  await screenshot(page, shots, 'reading-phone-360', { fullPage: true });
}
