// Measures the pages and "sign and next" on a busy county node: `node reading_timing.mjs SETUP`.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { launchBrowser } from './chromium.mjs';
import { enterCredentials } from './console_driver.mjs';
import { startReading, writeNormal } from './reading_driver.mjs';

const READING_MS = 10_000;
const ROWS = 'main .ant-table-row';

assert(process.argv[2], 'usage: node reading_timing.mjs SETUP');
const { accounts, rounds, reported } = JSON.parse(readFileSync(process.argv[2], 'utf8'));
const browser = await launchBrowser();

async function signIn({ url, name, password }) {
  const page = await browser.newPage({ locale: 'zh-CN', viewport: { width: 1366, height: 768 } });
  await page.goto(url);
  await enterCredentials(page, name, password);
  return page;
}

function slowestRequest() {
  const requests = performance.getEntriesByType('resource').filter(it => it.startTime >= window.began);
  return Math.round(Math.max(0, ...requests.map(it => it.duration)));
}

/** Runs in the page. Another study than `previous`, once the viewer shows an image of it and of its prior. */
function comparedStudy(previous) {
  const frame = document.querySelector('iframe[data-reading=shown]');
  if (frame?.hasAttribute('data-withholding')) return false;
  const studies = new URLSearchParams(frame?.dataset.address.split('?')[1]).get('StudyInstanceUIDs')?.split(',') ?? [];
  const images = frame?.contentWindow.cornerstone?.getEnabledElements().map(it => it.viewport.getCornerstoneImage?.()?.imageId).join() ?? '';
  return studies.length === 2 && studies[0] !== previous && studies.every(it => images.includes(`/studies/${it}/`)) && studies[0];
}

/** `act` sets `window.began` in the page, and returns when its outcome is there. */
async function measure(page, label, act) {
  const [times, requests] = [[], []];
  while (times.length < rounds) {
    await page.evaluate(() => performance.clearResourceTimings());
    await act();
    times.push(await page.evaluate(() => Math.round(performance.now() - window.began)));
    requests.push(await page.evaluate(slowestRequest));
  }
  const [time, request] = [times, requests].map(all => all.sort((one, other) => one - other)[Math.floor(rounds / 2)]);
  console.log(`${label.padEnd(74)} ${time} ms [${times[0]} to ${times.at(-1)}], slowest request ${request} ms`);
}

const timePage = (page, label, route, content) => measure(page, `${label} (target 100 ms)`, async () => {
  await page.evaluate(() => void (window.location.hash = '#/account'));
  await page.waitForFunction(selector => !document.querySelector(selector), content);
  await page.evaluate(hash => {
    window.began = performance.now();
    window.location.hash = hash;
  }, `#/${route}`);
  await page.waitForFunction(selector => !!document.querySelector(selector), content);
});

try {
  const doctor = await signIn(accounts.doctor0);
  await timePage(doctor, "a township's registrations", 'reception', ROWS);
  await timePage(doctor, "a township's requests", 'consultations', ROWS);
  await timePage(doctor, 'a case with its report', `consultation/${reported}`, '.report-version');
  await doctor.close();

  const senior = await signIn(accounts.senior);
  await timePage(senior, 'the worklist with the pool', 'worklist', ROWS);
  await senior.evaluate(() => window.addEventListener('click', event => (window.began = event.timeStamp), true));
  let study = await startReading(senior);
  await measure(senior, '"sign and next" to the next study and its prior, after 10 s (target 500 ms)', async () => {
    // Inserting the template counts as writing, so the report needs no tick.
    const sign = await writeNormal(senior, study);
    await senior.waitForTimeout(READING_MS);
    await sign.click();
    study = await (await senior.waitForFunction(comparedStudy, study)).jsonValue();
  });
} finally {
  await browser.close();
}
