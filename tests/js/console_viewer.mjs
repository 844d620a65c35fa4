// Checks both viewers: `node console_viewer.mjs URL PASSWORD PATIENT_ID SCREENSHOT_DIR CLINICIAN_PASSWORD`.
//
// tests/tests/system/browser/viewer.rs prepares the node. The patient has one CT study.

import assert from 'node:assert/strict';
import { screenshot } from './chromium.mjs';
import { button, enterCredentials, search, see, startDriver } from './console_driver.mjs';
import { closeViewer, painted, removeWebGl, viewerFrame } from './viewer_driver.mjs';
import { failedRequests, lightFailures } from './viewer_failures.mjs';
import { knownTexts, namedFrame, outdatedPatches, readingLayouts } from './viewer_layouts.mjs';
import { lightComparison, lightKnees, lightOnPhone, lightPhases, lightScales, lightViewer } from './viewer_light.mjs';
import { lateAnswers } from './viewer_leaving.mjs';
import { changesAfterMoves, comparisons, knees, phases, sideMarkers } from './viewer_panes.mjs';

const [url, password, patient, shots, clinicianPassword] = process.argv.slice(2);
const driver = await startDriver(shots, [patient]);

/** Every opening must ask the node for the attributes and the pixels. */
async function view(page) {
  const answers = [/\/metadata$/, /\/frames\/1$/].map(path => page.waitForResponse(path));
  await button(page, '调阅').click();
  for (const answer of await Promise.all(answers)) assert.equal(answer.headers()['content-encoding'], 'gzip');
  await painted(await viewerFrame(page));
}

async function keptViewer() {
  const page = await driver.open(url, { locale: 'zh-CN', preloadsViewer: true });
  await enterCredentials(page, 'doctor', password);
  await search(page, patient);
  const viewer = await viewerFrame(page, 'attached');
  await view(page);
  await button(viewer, '肺窗').click();
  await see(viewer, /窗宽:\s*1500/);
  await screenshot(page, shots, 'viewer-presets');
  const loadedAt = () => viewer.evaluate(() => performance.timeOrigin);
  const first = await loadedAt();
  await closeViewer(page);
  await viewer.locator('[data-cy=viewport-pane]').waitFor({ state: 'detached' });
  await view(page);
  assert.equal(await loadedAt(), first, 'the viewer stays loaded');

  await page.route('**/arrival?stamp=*', route => route.fulfill({ json: { state: 'closed', reason: 'revoked' } }));
  await see(viewer, '患者已撤回授权');
  await Promise.all([page.waitForRequest(/\/viewer-standby/), closeViewer(page)]);

  await page.context().clearCookies();
  await page.evaluate(() => window.dispatchEvent(new Event('visibilitychange')));
  await page.locator('.viewer').waitFor({ state: 'detached' });
}

/** Runs in the viewer. Draws a shape, given in mm from the image's centre. Returns its ID. */
function drawShape([toolName, shape]) {
  const { services, cornerstoneTools: { annotation: { state }, ToolGroupManager } } = window;
  const viewport = services.cornerstoneViewportService.getCornerstoneViewport(services.viewportGridService.getActiveViewportId());
  const [{ viewUp }, { imageData, dimensions }] = [viewport.getCamera(), viewport.getImageData()];
  const [x, y, z] = imageData.indexToWorld(dimensions.map(it => it >> 1));
  const points = shape.map(([right, down]) => [x + right, y - down * viewUp[1], z - down * viewUp[2]]);
  const data = { handles: { points, activeHandleIndex: null, textBox: {} }, cachedStats: {} };
  if (/Freehand|Spline|Livewire/.test(toolName)) data.contour = { polyline: points, closed: true };
  if (toolName === 'SplineROI') {
    const { Class } = ToolGroupManager.getToolGroup('default').getToolConfiguration(toolName).spline.configuration.LINEAR;
    data.spline = { type: 'LINEAR', instance: new Class() };
  }
  const metadata = { ...viewport.getViewReference(), viewUp, toolName };
  const id = state.addAnnotation({ invalidated: true, metadata, data }, viewport.element);
  viewport.render();
  return id;
}

/** Runs in the viewer. A measurement's texts on the image and in the panel, once it has both. */
function shownValues(id) {
  const label = [...document.querySelectorAll(`[data-annotation-uid="${id}"] tspan`)].map(it => it.textContent);
  const texts = [label, window.services.measurementService.getMeasurement(id)?.displayText.primary ?? []].map(it => it.join(' '));
  return texts.every(it => /\d [cm]m/.test(it)) && texts;
}

/** Runs in the viewer. */
function averagedPixels(id) {
  const [stats] = Object.values(window.cornerstoneTools.annotation.state.getAnnotation(id).data.cachedStats);
  return stats.statsArray.find(it => it.name === 'count').value;
}

/** Its legs run between pixels. */
const TRIANGLE = [[0.25, 0.4], [24.25, 0.4], [0.25, 10.4]];
/** The tool, its points, the right value, and that value's power of mm. */
const SHAPES = [
  ['Length', [[0, 0], [24, 10]], 26, 1],
  ['Bidirectional', [[-12, -5], [12, 5], [-2.5, 6], [2.5, -6]], 26, 1],
  ['RectangleROI', [[0, 0], [24, 0], [0, 10], [24, 10]], 240, 2],
  ['EllipticalROI', [[0, -5], [0, 5], [-12, 0], [12, 0]], 188.5, 2],
  ['CircleROI', [[0, 0], [6, 8]], 314.2, 2],
  ['PlanarFreehandROI', TRIANGLE, 120, 2],
  ['SplineROI', TRIANGLE, 120, 2],
  ['LivewireContour', TRIANGLE, 120, 2],
];

async function measureShapes(viewer, factor, shapes = SHAPES) {
  for (const [tool, points, value, power] of shapes) {
    const id = await viewer.evaluate(drawShape, [tool, points]);
    const texts = await viewer.waitForFunction(shownValues, id);
    if (/Rectangle|Elliptical|Circle|Freehand/.test(tool)) {
      const count = await viewer.evaluate(averagedPixels, id);
      assert(Math.abs((count * 0.8 * 0.5) / value - 1) < 0.1, `${tool} averages ${count} pixels`);
    }
    const right = value * factor ** power;
    for (const text of await texts.jsonValue()) {
      const shown = (power === 1 ? /([\d.]+) [cm]m/ : /([\d.]+) [cm]m²/).exec(text)?.[1];
      assert(Math.abs(shown / right - 1) < 0.005, `${tool} shows ${text} for ${right}`);
    }
  }
}

/** On a tilted image whose pixels are not square: as stored, calibrated by hand, and in an ultrasound region. */
async function knownMeasurements(page) {
  await page.route(/\/metadata$/, async route => {
    const instances = await (await route.fetch()).json();
    const geometry = { '00280030': { vr: 'DS', Value: [0.8, 0.5] }, '00200037': { vr: 'DS', Value: [1, 0, 0, 0, 0.96, 0.28] } };
    await route.fulfill({ json: instances.map(it => ({ ...it, ...geometry })) });
  });
  await search(page, patient);
  await button(page, '调阅').click();
  const viewer = await viewerFrame(page);
  await painted(viewer);
  await measureShapes(viewer, 1);
  const [columns, rows] = await viewer.evaluate(() => window.cornerstone.getEnabledElement(document.querySelector('[data-viewport-uid]')).viewport.getImageData().dimensions);
  const region = {
    regionLocationMinX0: 0, regionLocationMinY0: 0, regionLocationMaxX1: columns, regionLocationMaxY1: rows, regionDataType: 1,
    physicalUnitsXDirection: 3, physicalUnitsYDirection: 3, physicalDeltaX: 0.05, physicalDeltaY: 0.08,
  };
  for (const [calibration, factor] of [[{ type: 'User', scale: 0.5 }, 2], [{ sequenceOfUltrasoundRegions: [region] }, 0.1]]) {
    await viewer.evaluate(it => {
      const { viewport, renderingEngine } = window.cornerstone.getEnabledElement(document.querySelector('[data-viewport-uid]'));
      window.cornerstoneTools.annotation.state.removeAllAnnotations();
      return new Promise(resolve => {
        viewport.element.addEventListener(window.cornerstone.EVENTS.IMAGE_SPACING_CALIBRATED, () => resolve());
        window.cornerstoneTools.utilities.calibrateImageSpacing(viewport.getCurrentImageId(), renderingEngine, it);
      });
    }, calibration);
    await measureShapes(viewer, factor, SHAPES);
  }
  await page.unrouteAll();
  return viewer;
}

async function drawing(hasWebGl) {
  const page = await driver.signIn({ url, name: 'doctor', password }, 'zh-CN');
  if (!hasWebGl) await page.addInitScript(removeWebGl);
  const viewer = await knownMeasurements(page);
  assert.equal(await viewer.evaluate(() => window.cornerstone.getShouldUseCPURendering()), !hasWebGl);
  await sideMarkers(viewer);
  if (!hasWebGl) await changesAfterMoves(viewer);
  await comparisons(viewer, shots, hasWebGl ? 'comparison' : 'comparison-without-webgl');
  await viewer.getByRole('button', { name: '多平面重建', disabled: !hasWebGl }).waitFor();
  await phases(viewer, shots);
  if (!hasWebGl) await knees(viewer, shots);
  if (!hasWebGl) await lateAnswers(viewer);
  if (!hasWebGl) await failedRequests(viewer, shots);
  for (const check of [namedFrame, readingLayouts]) await check(viewer, shots);
  if (!hasWebGl) await outdatedPatches(viewer);
}

const withWebGl = () => drawing(true);
const withoutWebGl = () => drawing(false);

async function lateStyleSheets() {
  const page = await driver.signIn({ url, name: 'doctor', password }, 'zh-CN');
  await page.route(/\/\d+\.css$/, async route => {
    // Webpack removes the element of a script that has run.
    await route.request().frame().waitForFunction(() => !document.querySelector('script[src*=".bundle."]:not([defer])'));
    await route.continue();
  });
  await search(page, patient);
  await view(page);
}

async function failingPage() {
  const page = await driver.signIn({ url, name: 'doctor', password }, 'zh-CN');
  await page.evaluate(() => window.addEventListener('error', event => event.preventDefault()));
  await page.route('**/patients/history', route => route.fulfill({ json: { studies: 1 } }));
  await search(page, patient);
  await see(page, '这部分内容无法显示');
  await page.getByRole('navigation').waitFor();
}

async function clinician() {
  const page = await driver.open(url, { locale: 'zh-CN', viewport: { width: 1366, height: 768 }, hasTouch: true, preloadsViewer: true });
  await page.addInitScript(removeWebGl);
  await enterCredentials(page, 'clinician', clinicianPassword);
  await search(page, patient.replace('VIEW1', 'VIEW2'));
  for (const step of [lightViewer, lightKnees, lightPhases, lightScales, lightFailures, lightComparison, lightOnPhone]) await step(page, shots);
}

await driver.run([knownTexts, clinician, keptViewer, withWebGl, withoutWebGl, lateStyleSheets, failingPage]);
