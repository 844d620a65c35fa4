// A research project from counts to recall: `node console_research.mjs SCREENSHOT_DIR URL PASSWORD OFFICERS_URL OFFICERS_PASSWORD`.

import assert from 'node:assert/strict';
import { button, closeDialog, dialog, field, go, see, startDriver, submit } from './console_driver.mjs';
import { handleOnArrival } from './demo_driver.mjs';

const [shots, url, password, officersUrl, officersPassword] = process.argv.slice(2);
const driver = await startDriver(shots, ['77340912']);

async function apply(page) {
  await page.getByRole('link', { name: 'Count studies and apply' }).click();
  await button(page, 'Count').click();
  await see(page, /Fewer than 10|Still counting/);
  await driver.captureBoth(page, 'research-counts');
  await button(page, 'Apply').click();
  for (const [label, text] of [['Title', '肺结节'], ['Aim', '随访'], ['Ethics approval', '伦审第7号']]) await field(dialog(page), label).fill(text);
  await dialog(page).getByRole('checkbox', { name: 'Keep the makers’ measurements' }).check();
  await submit(page, 'Confirm');
}

async function approve(page) {
  await go(page, 'Research approval');
  await button(page, 'Approve').click();
  await see(page, /also gets listed scan parameters/);
  await see(page, /cannot hide dates completely/);
  await submit(page, 'Confirm');
  await go(page, 'My work');
  const picture = page.waitForResponse(answer => answer.url().endsWith('/rendered'));
  await handleOnArrival(page, 'Check a de-identified series');
  assert((await picture).ok());
  await see(dialog(page), /Copy …\d{6}, series/);
  assert.equal(await dialog(page).getByRole('radio', { checked: true }).count(), 0);
  await dialog(page).getByText('Release', { exact: true }).click();
  const image = dialog(page).getByRole('img', { name: 'Series' });
  await image.dragTo(image, { sourcePosition: { x: 5, y: 5 }, targetPosition: { x: 150, y: 40 } });
  await image.locator('rect').waitFor();
  await driver.captureBoth(page, 'research-mask');
  await submit(page, 'Confirm');
}

async function research() {
  const researcher = await driver.signIn({ url, name: 'researcher', password }, 'en-GB');
  await apply(researcher);
  const officer = await driver.signIn({ url: officersUrl, name: 'privacy-officer', password: officersPassword }, 'en-GB');
  await approve(officer);
  await see(researcher, 'Ready: 1');
  await button(researcher, 'Studies').click();
  const frame = researcher.context().waitForEvent('response', answer => answer.url().includes('/frames/') && answer.ok());
  await dialog(researcher).getByRole('link', { name: 'View' }).click();
  await (await frame).frame().page().close();
  await closeDialog(researcher);

  await go(officer, 'Research approval');
  await button(officer, 'End the project').click();
  await submit(officer, 'Confirm');
  await see(researcher, 'Recalled studies: 1');
  await driver.captureBoth(researcher, 'research-recall');
  await button(researcher, 'I have deleted them').click();
  await button(researcher, 'I have deleted them').waitFor({ state: 'hidden' });
}

await driver.run([research]);
