// Checks side markers and comparisons on the studies of tests/py/make_comparison.py, in the console's frame, in Chinese.

import assert from 'node:assert/strict';
import { eventually, screenshot } from './chromium.mjs';
import { button, see } from './console_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';
import { hold, shownImages } from './viewer_driver.mjs';

export const pane = (viewer, at) => viewer.locator('[data-cy=viewport-pane]').nth(at);
const run = (viewer, ...command) => viewer.evaluate(it => void window.commandsManager.run(...it), command);
export const atSlices = (viewer, ...indices) => shownImages(viewer, shown => shown.map(it => it.index).join() === indices.join());

export const turnTo = (viewer, address) => viewer.evaluate(it => new Promise(done => {
  window.addEventListener('tessera-open', () => done());
  window.frameElement.dataset.address = it;
}), address);

/** Opens the studies of these series, which are given as `study.series`, and expects the viewer to choose them. */
async function open(viewer, series, image) {
  const studies = series.map(it => `2.25.${it[0]}`);
  const parts = [`/viewer?StudyInstanceUIDs=${studies}`, series[1] && 'hangingProtocolId=@ohif/hpCompare', image && `initialSOPInstanceUID=2.25.${image}`];
  await turnTo(viewer, parts.filter(Boolean).join('&'));
  await shownImages(viewer, shown => shown.map(it => it.series).join() === series.map(it => `2.25.${it}`).join());
}

/** Runs in the viewer. Whether the bright spot is at that edge, both spots have these markers, and the centre has its grey. */
function hasSpots([edge, bright, dark]) {
  const canvas = document.querySelector('[data-cy=viewport-pane] canvas');
  if (!canvas?.width) return false;
  const reach = 0.29 * Math.min(canvas.width, canvas.height);
  const red = ([x, y]) => canvas.getContext('2d').getImageData(canvas.width / 2 + x * reach, canvas.height / 2 + y * reach, 1, 1).data[0];
  const edges = { left: [-1, 0], top: [0, -1], right: [1, 0], bottom: [0, 1] };
  const marker = name => document.querySelector(`[data-tessera-side=${name}]`)?.textContent;
  const darkEdge = Object.keys(edges).find(it => red(edges[it]) < 10);
  return red(edges[edge]) > 245 && marker(edge) === bright && marker(darkEdge) === dark && Math.abs(red([0, 0]) - 120) < 6;
}

async function wheel(viewer, at, steps) {
  await pane(viewer, at).hover();
  for (let step = 0; step < Math.abs(steps); step++) {
    const { index } = (await shownImages(viewer))[at];
    await viewer.page().mouse.wheel(0, 100 * Math.sign(steps));
    await shownImages(viewer, shown => shown[at].index !== index);
  }
}

export async function sideMarkers(viewer) {
  const moves = [['flipViewportHorizontal', 'left'], ['resetViewport', 'right'], ['rotateViewportCW', 'bottom'], ['flipViewportVertical', 'top'], ['resetViewport', 'right']];
  for (const [series, ...markers] of [['1.2', 'L 左', 'P 后'], ['3.1', 'P 后', 'F 足'], ['4.1', 'L 左', 'P 后'], ['5.1', 'L 左', 'F 足'], ['5.2', 'A 前', 'FR 足右'], ['5.3', '', '']]) {
    await open(viewer, [series], `${series}.1`);
    for (const [command, edge] of [[undefined, 'right'], ...moves]) {
      if (command) await run(viewer, command);
      await viewer.waitForFunction(hasSpots, [edge, ...markers]).catch(() => assert.fail(`series ${series} is wrong after ${command ?? 'opening'}`));
    }
    // The next image has fractional values and was the thumbnail, or is larger.
    if (!['4.1', '5.3'].includes(series)) continue;
    await wheel(viewer, 0, 1);
    await viewer.waitForFunction(hasSpots, ['right', ...markers]);
  }
}

/** A pane is empty for a moment when its series, the layout or the study changes. */
export async function changesAfterMoves(viewer) {
  for (const [keys, edge] of [[['Space'], 'right'], [['h', 'r'], 'top']]) {
    const move = async (...markers) => {
      await pane(viewer, 0).click();
      for (const key of keys) await viewer.page().keyboard.press(key);
      await viewer.waitForFunction(hasSpots, [edge, ...markers]);
    };
    await open(viewer, ['3.1'], '3.1.1');
    await move('P 后', 'F 足');
    await viewer.locator('[data-cy=study-browser-thumbnail][data-series="2"]').dblclick();
    await viewer.waitForFunction(hasSpots, ['right', 'L 左', 'P 后']);
    await move('L 左', 'P 后');
    for (const numCols of [2, 1]) {
      await run(viewer, 'setViewportGridLayout', { numRows: 1, numCols });
      await shownImages(viewer, shown => shown.length === numCols);
      await viewer.waitForFunction(hasSpots, [edge, 'L 左', 'P 后']);
    }
    await open(viewer, ['5.1'], '5.1.1');
    await viewer.waitForFunction(hasSpots, ['right', 'L 左', 'F 足']);
  }
}

export async function hasWidths(viewer, ...widths) {
  for (const [at, width] of widths.entries()) await see(pane(viewer, at), new RegExp(`窗宽:\\s*${width}`));
}

/** The prior has another table position, half the spacing and the opposite direction, and is shorter. */
async function linkedCt(viewer, shots, name) {
  await open(viewer, ['1.2', '2.3']);
  await pane(viewer, 0).locator('[data-study="较新 2025-06-01 10:15"]').waitFor();
  await pane(viewer, 1).locator('[data-study="既往 2024-03-15 10:15"]').waitFor();
  await atSlices(viewer, 0, 15);
  await viewer.evaluate(() => {
    const { viewport } = window.cornerstone.getEnabledElement(document.querySelectorAll('[data-cy=viewport-pane] [data-viewport-uid]')[1]);
    window.hasReloaded = false;
    viewport.setStack([...viewport.getImageIds()], 0).then(() => (window.hasReloaded = true));
  });
  await viewer.waitForFunction(() => window.hasReloaded);
  await atSlices(viewer, 0, 15);
  await hasWidths(viewer, 256, 256);
  await button(viewer, '纵隔/软组织窗').click();
  await wheel(viewer, 0, 2);
  await atSlices(viewer, 2, 11);
  await wheel(viewer, 1, -2);
  await atSlices(viewer, 3, 9);
  await hasWidths(viewer, 400, 400);

  await button(viewer, '同步翻页').click();
  await wheel(viewer, 1, -3);
  await button(viewer, '同步翻页').click();
  await wheel(viewer, 0, 1);
  await atSlices(viewer, 4, 4);
  await run(viewer, 'lastImage');
  await see(pane(viewer, 1), '已超出该序列的扫描范围');
  await screenshot(viewer.page(), shots, name);
  await button(viewer, '同步调窗').click();
  await button(viewer, '骨窗').click();
  await hasWidths(viewer, 2500, 400);
  await button(viewer, '同步调窗').click();
  await hasWidths(viewer, 2500, 2500);
}

/** It says how far it has come while the series are read, and then while the images load. */
async function openSlowly(viewer, series) {
  const page = viewer.page();
  const steps = [[/\/metadata$/, '正在读取序列'], [/\/frames\/1$/, '正在加载图像']];
  const releases = await Promise.all(steps.map(([address]) => hold(page, address)));
  const opened = open(viewer, series);
  for (const [at, [, text]] of steps.entries()) {
    await see(viewer.locator('#tessera-progress'), text);
    releases[at]();
  }
  await opened;
  await viewer.locator('#tessera-progress').waitFor({ state: 'detached' });
}

/** The knees were exposed in a different order, and the prior has both in one series. */
export async function knees(viewer, shots) {
  const warning = viewer.locator('#tessera-sides');
  await openSlowly(viewer, ['7.1', '8.1']);
  await shownImages(viewer, shown => shown[1].instance === '2.25.8.1.2');
  for (const at of [0, 1]) await see(pane(viewer, at), '右侧');
  assert.equal(await warning.count(), 0);
  await viewer.getByLabel('选择序列').selectOption({ label: '2/2 · 膝关节 · 左侧 · 正位 · 1 幅' });
  await see(warning, '对比的不是同一侧：2019-09-01 左侧，2018-09-01 右侧');
  await inFirstScreen(warning);
  await screenshot(viewer.page(), shots, 'viewer-sides');
}

/** Phases whose numbering restarts, alternating echoes, and phases that alternate in one object. */
export async function phases(viewer, shots) {
  const order = () => viewer.evaluate(() => {
    const { viewport } = window.cornerstone.getEnabledElement(document.querySelector('[data-cy=viewport-pane] [data-viewport-uid]'));
    return viewport.getImageIds().map(id => /(\d+)\/frames\/(\d+)/.exec(id).slice(1).join('/')).join(' ');
  });
  for (const [image, expected, label] of [
    ['9.1.71', '81/1 82/1 83/1 71/1 72/1 73/1', '第 2 期（共 2 期）'],
    ['9.3.2', '1/1 3/1 5/1 2/1 4/1 6/1', 'TE 4.6 ms'],
    ['9.4.1', '1/1 1/3 1/2 1/4', '第 1 期（共 2 期）'],
  ]) {
    await open(viewer, [image.slice(0, 3)], image);
    assert.equal(await order(), expected);
    await see(pane(viewer, 0), label);
  }
  await screenshot(viewer.page(), shots, 'viewer-phases');
  await equalUptake(viewer);
}

/** PET without a stored window, whose second slice has another slope and a hotter spot. */
async function equalUptake(viewer) {
  const centreGrey = () => pane(viewer, 0).locator('canvas').evaluate(async canvas => {
    for (let frame = 0; frame < 2; frame++) await new Promise(requestAnimationFrame);
    return canvas.getContext('2d').getImageData(canvas.width / 2, canvas.height / 2, 1, 1).data[0];
  });
  await open(viewer, ['9.2'], '9.2.1');
  await hasWidths(viewer, 510);
  await wheel(viewer, 0, 2);
  const last = await centreGrey();
  await wheel(viewer, 0, -1);
  const hottest = await centreGrey();
  assert(last > 0 && Math.abs(last - hottest) <= 3, `equal uptake has the greys ${last} and ${hottest}`);
}

export async function comparisons(viewer, shots, name) {
  await linkedCt(viewer, shots, name);
  await open(viewer, ['1.2', '2.3'], '2.3.8');
  await atSlices(viewer, 4, 7);

  await open(viewer, ['1.2', '3.2']);
  await button(viewer, '肺窗').click();
  await wheel(viewer, 0, 2);
  await atSlices(viewer, 2, 1);
  await hasWidths(viewer, 1500, 256);
  await eventually(async () => assert(await button(viewer, '同步调窗').isDisabled(), 'CT and MR have no common window'));

  await open(viewer, ['3.2', '4.1']);
  await run(viewer, 'setWindowLevel', { windowWidth: 511, windowCenter: 128 });
  await hasWidths(viewer, 511, 1279);
}
