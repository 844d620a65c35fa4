// Measures with the mouse in both viewers, and compares with pydicom:
// `node measurements.mjs URL PASSWORD PATIENT_ID SCREENSHOT_DIR EXPECTED`, the last of which tests/py/calibrated.py prints.

import assert from 'node:assert/strict';
import { eventually, screenshot } from './chromium.mjs';
import { button, enterCredentials, search, startDriver } from './console_driver.mjs';
import { lightImage, lightMeasure, removeWebGl, shownImages, viewerFrame } from './viewer_driver.mjs';

/** Large enough for the mouse to reach each of 512 pixels. */
const SCREEN = { width: 1500, height: 1000 };
/** The mouse moves in whole screen pixels, and OHIF shows three digits. */
const LENGTH_ERROR_MAX = 0.01;
/** The viewers leave different margins around an image. */
const GREY_ERROR_MAX = 10;

const [url, password, patient, shots, expected] = process.argv.slice(2);
const { cases } = JSON.parse(expected);
const driver = await startDriver(shots, [patient]);

/** What is wrong with the labels of a length and of a value. A value may be rounded to its last digit. */
function faultsOf(it, length, value) {
  const [, number, unit] = /([\d.]+) ?(mm|cm|px|像素)/.exec(length) ?? [];
  const error = Math.abs((number * (unit === 'cm' ? 10 : 1)) / it.length - 1);
  const faults = error < LENGTH_ERROR_MAX && /m/.test(unit) === it.isMetric ? [] : [`${it.name}: ${length} for ${it.length}`];
  if (it.value === null) return faults;
  const [shown, decimals = ''] = /-?\d+(?:\.(\d+))?/.exec(value.replace(/\(.*?\)/, '').replace('−', '-')) ?? [];
  const isRight = Math.abs(shown - it.value) <= 0.501 / 10 ** decimals.length && value.includes('HU') === it.isHounsfield;
  return isRight ? faults : [...faults, `${it.name}: ${value} for ${it.value}`];
}

/** Runs in the page. The mean grey of the middle of an image. */
function middleGrey(canvas) {
  const side = Math.min(canvas.width, canvas.height) >> 2;
  const { data } = canvas.getContext('2d').getImageData((canvas.width - side) >> 1, (canvas.height - side) >> 1, side, side);
  return data.filter((_, at) => at % 4 === 0).reduce((sum, it) => sum + it, 0) / side ** 2;
}

async function inLightViewer(page, it) {
  const stage = state => page.locator(`.light .stage${state}`);
  await page.locator('.light .series-list').getByRole('button', { name: it.label }).click();
  await stage(`[data-image^="${it.instance}/"]`).locator('.position').getByText(/^\d/).waitFor();
  await stage('').press('End');
  await stage(`[data-image="${it.instance}/${it.frame}"][data-quality=original]`).waitFor();
  if (it.name.includes('lut')) it.grey = await stage(' canvas').evaluate(middleGrey);
  const length = await lightMeasure(page, '测距', ...it.points);
  const value = it.value !== null && (await lightMeasure(page, /^(CT 值|像素值)$/, it.points[0]));
  return faultsOf(it, length.text, value.text);
}

/** Runs in OHIF. */
function showSeries({ series, frame }) {
  const { displaySetService, viewportGridService: grid, measurementService } = window.services;
  const [{ displaySetInstanceUID }] = displaySetService.getDisplaySetsForSeries(series);
  measurementService.clearMeasurements();
  const viewportOptions = { initialImageOptions: { index: frame - 1 } };
  grid.setDisplaySetsForViewport({ viewportId: grid.getActiveViewportId(), displaySetInstanceUIDs: [displaySetInstanceUID], viewportOptions });
}

/** Runs in OHIF. Chooses a tool, and returns where pixels are on the page. */
function aim([toolName, pixels]) {
  const { cornerstoneViewportService, viewportGridService, measurementService } = window.services;
  measurementService.clearMeasurements();
  window.commandsManager.runCommand('setToolActive', { toolName });
  const viewport = cornerstoneViewportService.getCornerstoneViewport(viewportGridService.getActiveViewportId());
  const [inner, outer] = [viewport.element, window.frameElement].map(it => it.getBoundingClientRect());
  const onCanvas = pixels.map(pixel => viewport.worldToCanvas(viewport.getImageData().imageData.indexToWorld([...pixel, 0])));
  return onCanvas.map(([x, y]) => [Math.round(outer.x + inner.x + x), Math.round(outer.y + inner.y + y)]);
}

/** Runs in OHIF. The label of a finished measurement. */
function labelOf(toolName) {
  const { annotation: { state }, state: tools } = window.cornerstoneTools;
  const made = state.getAllAnnotations().find(it => it.metadata.toolName === toolName && !it.invalidated);
  const lines = document.querySelectorAll(`[data-annotation-uid="${made?.annotationUID}"] tspan`);
  return !tools.isInteractingWithTool && [...lines].map(it => it.textContent).join(' ');
}

async function measure(page, viewer, tool, pixels) {
  const [from, to] = await viewer.evaluate(aim, [tool, pixels]);
  await page.mouse.move(...from);
  await page.mouse.down();
  await page.mouse.move(...to, { steps: 2 });
  await page.mouse.up();
  await viewer.waitForFunction(labelOf, tool);
  // A label follows its statistics at the next drawing.
  await viewer.evaluate(() => new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done))));
  return viewer.evaluate(labelOf, tool);
}

async function inOhif(page, viewer, it) {
  await viewer.evaluate(showSeries, it);
  await shownImages(viewer, ([shown]) => shown.instance === it.instance && shown.index === it.frame - 1);
  if ('grey' in it) {
    await eventually(async () => {
      const grey = await viewer.locator('[data-cy=viewport-pane] canvas').evaluate(middleGrey);
      assert(Math.abs(grey - it.grey) < GREY_ERROR_MAX, `${it.name} has the grey ${grey}, and ${it.grey} in the light viewer`);
    });
  }
  const length = await measure(page, viewer, 'Length', it.points);
  return faultsOf(it, length, it.value !== null && (await measure(page, viewer, 'Probe', [...it.points].reverse())));
}

async function inBothViewers(hasWebGl) {
  const page = await driver.open(url, { locale: 'zh-CN', viewport: SCREEN });
  if (!hasWebGl) await page.context().addInitScript(removeWebGl);
  await enterCredentials(page, 'doctor', password);
  await search(page, patient);
  await button(page, '调阅').click();
  const faults = { light: [], ohif: [] };
  await lightImage(page);
  for (const it of cases) faults.light.push(...(await inLightViewer(page, it)));
  await screenshot(page, shots, 'measured-light');
  const viewer = await viewerFrame(page);
  await shownImages(viewer);
  for (const it of cases) faults.ohif.push(...(await inOhif(page, viewer, it)));
  assert.deepEqual(faults, { light: [], ohif: [] });
}

const withoutWebGl = () => inBothViewers(false);
const withWebGl = () => inBothViewers(true);

await driver.run([withoutWebGl, withWebGl]);
