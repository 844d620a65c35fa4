// Uploads, downloads and plays a video: `node console_upload.mjs URL PASSWORD FILE_DIR SCREENSHOT_DIR`.
//
// tests/tests/system/browser/viewer.rs prepares the node, and tests/py/web_samples.py the files.

import assert from 'node:assert/strict';
import { join } from 'node:path';

import { eventually, screenshot } from './chromium.mjs';
import { button, downloaded, row, search, see, startDriver, studyMenu } from './console_driver.mjs';

const [url, password, files, shots] = process.argv.slice(2);
const { signIn, capture, captureBoth, run } = await startDriver(shots, []);

async function upload(page, origin, control, name) {
  await page.getByRole('radio', { name: origin }).check();
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), button(page, control).click()]);
  await chooser.setFiles(join(files, name));
}

const hasResult = (page, name, result) => row(page, name).getByText(result, { exact: true }).waitFor();

/** A study is listed only after its quiet period, and the history is read once, so this searches until it is there. */
async function openOnceRegistered(page, name) {
  const timeline = page.locator('.timeline');
  await eventually(async () => {
    await search(page, name);
    await button(page, name).click();
    await timeline.or(page.getByText('No studies found')).waitFor();
    assert(await timeline.isVisible(), `no study of ${name} is listed`);
  });
}

async function uploadAndView() {
  const page = await signIn({ url, name: 'technologist', password }, 'en-US');
  await page.goto(`${url}#/image-upload`);
  await upload(page, /^At this hospital/, 'Upload files or ZIP archives', 'study.zip');
  await hasResult(page, 'study.zip/影像/1.dcm', 'Stored');
  await hasResult(page, 'study.zip/影像/2.dcm', 'Stored');
  await hasResult(page, 'damaged.dcm', 'Cannot be read');
  await captureBoth(page, 'upload-zip');
  await upload(page, /^At this hospital/, 'Upload files or ZIP archives', 'namesake.dcm');
  await hasResult(page, 'namesake.dcm', "Another patient's ID");
  await capture(page, 'upload-conflict');
  await upload(page, /^At another institution/, 'Upload a folder', 'disc');
  await hasResult(page, 'disc/IMAGES/VIDEO', 'Stored');
  await hasResult(page, 'viewer.exe', 'Skipped: not an image');

  await page.goto(`${url}#/patients`);
  await openOnceRegistered(page, '测试甲');
  const archive = await downloaded(page, await studyMenu(page, 'Download'));
  assert(archive.startsWith('PK') && archive.includes('DICOM/S0000001/I0000002'));
  await capture(page, 'download');
  await openOnceRegistered(page, '测试乙');
  await button(page, 'Open').waitFor();

  // The viewer draws from a video element that is not in the document.
  await page.addInitScript(() => {
    const create = document.createElement.bind(document);
    document.createElement = (name, options) => (name === 'video' ? (window.clip = create(name)) : create(name, options));
  });
  await page.goto(new URL('/viewer?StudyInstanceUIDs=2.25.1', url).href);
  await page.waitForFunction(() => window.clip?.videoWidth === 128);
  await see(page, '1/50');
  for (const control of ['MoreTools-split-button-secondary', 'Cine', 'cine-player-play-pause']) {
    await page.locator(`[data-cy=${control}]`).first().click();
  }
  await page.waitForFunction(() => !window.clip.paused && window.clip.currentTime > 0.5);
  await screenshot(page, shots, 'video');
}

await run([uploadAndView]);
