// Adds a series to the study on a reader's screen: `node console_later_series.mjs SETUP SCREENSHOT_DIR CASE COMMAND...`.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { see, startDriver } from './console_driver.mjs';
import { nextImage } from './reading_driver.mjs';

const [setupFile, shots, id, program, ...command] = process.argv.slice(2);
const { accounts, patient } = JSON.parse(readFileSync(setupFile, 'utf8'));
const driver = await startDriver(shots, [patient]);
const FRAME = 'iframe[data-reading=shown]';

/** Stands for a slow link: the page never finds the new version here. */
async function withoutNewVersion(route) {
  const json = await (await route.fetch()).json();
  if (json.timeline.some(it => it.kind === 'images-added')) json.studies[0].here = false;
  await route.fulfill({ json });
}

async function laterSeries() {
  const page = await driver.signIn(accounts.find(it => it.name === 'resident'), 'zh-CN');
  await page.evaluate(hash => void (window.location.hash = hash), `#/consultation/${id}`);
  const study = await nextImage(page);
  await page.route(`**/consultations/${id}`, withoutNewVersion);
  let hold;
  const held = new Promise(resolve => (hold = resolve));
  await page.route(`**/consultations/${id}/fetches`, route => hold(route), { times: 1 });
  execFileSync(program, command);
  const [fetching, viewer] = [await held, page.frameLocator(FRAME)];
  await see(viewer, '该检查有新增图像');
  assert.equal(await nextImage(page), study);
  assert.equal(await viewer.locator('#tessera-closed').count(), 0);

  await fetching.continue();
  const hasBothSeries = ([frame, uid]) => {
    const series = document.querySelector(frame)?.contentWindow.services?.displaySetService.getActiveDisplaySets();
    return series?.filter(it => it.StudyInstanceUID === uid).length === 2;
  };
  await page.waitForFunction(hasBothSeries, [FRAME, study]);
  await viewer.locator('#tessera-arrival').waitFor({ state: 'detached' });
  await page.unrouteAll({ behavior: 'ignoreErrors' });
}

await driver.run([laterSeries]);
