// Measures the wait for an outside study's first image: `TESSERA_PASSWORD=... node first_image.mjs URL USER PATIENT_ID`.
//
// A physician signs in with an empty browser cache, finds the patient's only study, and clicks Open. Prints as JSON when
// that was (Unix time), and the seconds until the viewer's tab opened and until it had drawn an image.

import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { button, search, startDriver } from './console_driver.mjs';

const WAIT_MS = 120_000;
const POLL_MS = 50;
/** An empty viewport has fewer levels of brightness. */
const LEVELS_MIN = 20;

const [url, name, patient] = process.argv.slice(2);
const password = process.env.TESSERA_PASSWORD;
assert(patient && password, 'usage: TESSERA_PASSWORD=... node first_image.mjs URL USER PATIENT_ID');

/** Runs in the viewer. Reads only the middle row, to leave the processor to the viewer. */
function showsImage(levelsMin) {
  const canvas = document.querySelector('canvas.cornerstone-canvas');
  if (!canvas?.width) return false;
  const row = new OffscreenCanvas(canvas.width, 1).getContext('2d');
  row.drawImage(canvas, 0, -Math.floor(canvas.height / 2));
  return new Set(row.getImageData(0, 0, canvas.width, 1).data).size >= levelsMin;
}

const driver = await startDriver(tmpdir(), [patient]);

async function firstImage() {
  const page = await driver.signIn({ url, name, password }, 'en-GB');
  await search(page, patient);
  await button(page, 'Open').click({ trial: true });
  const began = Date.now();
  const elapsed = () => (Date.now() - began) / 1000;
  const [viewer] = await Promise.all([page.context().waitForEvent('page', { timeout: WAIT_MS }), button(page, 'Open').click()]);
  const opened = elapsed();
  await viewer.waitForFunction(showsImage, LEVELS_MIN, { timeout: WAIT_MS, polling: POLL_MS });
  console.log(JSON.stringify({ began: began / 1000, opened, drawn: elapsed() }));
}

await driver.run([firstImage]);
