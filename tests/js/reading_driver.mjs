// Waits for a case's images, and takes a reader through the pool on Chinese pages.

import { button, go } from './console_driver.mjs';

/** Runs in the page. The open case's study, once the viewer has an image of it. */
function shownStudy(previous) {
  const frame = document.querySelector('iframe[data-reading=shown]');
  const study = new URLSearchParams(frame?.dataset.address.split('?')[1]).get('StudyInstanceUIDs')?.split(',')[0];
  if (!study || study === previous) return false;
  const panes = frame.contentWindow.cornerstone?.getEnabledElements() ?? [];
  return panes.some(it => it.viewport.getCornerstoneImage?.()?.imageId.includes(`/studies/${study}/`)) && study;
}

/** Waits for an image of another study than `previous`, and returns that study's UID. */
export const nextImage = async (page, previous) => (await page.waitForFunction(shownStudy, previous)).jsonValue();

/** Waits until signing draws no warning about unseen images. */
export const viewed = (page, study) => page.waitForFunction(uid => JSON.parse(sessionStorage.getItem('tessera.viewed'))?.studies.includes(uid), study);

/** The first of a normal study's three clicks. Returns the study's UID. */
export async function startReading(page) {
  await go(page, '阅片任务');
  await button(page, '开始阅片').click();
  return nextImage(page);
}

/** The second click. Returns the button for the third. */
export async function writeNormal(page, study) {
  await viewed(page, study);
  await button(page, '胸部CT平扫未见异常').click();
  return button(page, '签发并下一例');
}
