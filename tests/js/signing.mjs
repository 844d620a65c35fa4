// Checks that no stray click or key signs, and that the patient's name is on the screen wherever one writes. The pages are Chinese.

import assert from 'node:assert/strict';
import { screenshot } from './chromium.mjs';
import { button, closeDialog, dialog, field, see } from './console_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';
import { nextImage, startReading, viewed } from './reading_driver.mjs';
import { LAPTOP } from './reading_viewer.mjs';

const PHONE = { width: 360, height: 740 };
const FINDINGS = '右肺上叶见结节，直径约 6 mm。';
const IMPRESSION = '右肺上叶结节。';
const ADVICE = '建议6个月后复查胸部CT';

const editor = page => page.getByRole('region', { name: '报告编辑' });
const patientOf = page => page.locator('.case-bar h2').innerText();
export const reviewBox = page => page.getByRole('checkbox', { name: /^已核对.*的图像和报告$/ });

async function middleOf(control) {
  await control.scrollIntoViewIfNeeded();
  const { x, y, width, height } = await control.boundingBox();
  return [x + width / 2, y + height / 2];
}

/** Returns the list that the page's submissions are added to. */
function watchSubmissions(page) {
  const submissions = [];
  page.on('request', request => request.url().includes('/submissions') && submissions.push(request.url()));
  return submissions;
}

/** However a phone is scrolled, and in a dialog. */
async function namesPatient(page, shots) {
  const patient = await patientOf(page);
  for (const label of ['影像所见', '建议', '留言']) {
    await field(page, label).evaluate(area => area.scrollIntoView({ block: 'start' }));
    await inFirstScreen(page.locator('.case-name').getByText(patient), field(page, label));
  }
  await screenshot(page, shots, 'signing-phone-name');
  for (const step of ['报告危急值', '要求补充资料']) {
    await button(page, step).click();
    await inFirstScreen(dialog(page).locator('.ant-modal-title').getByText(patient));
    await closeDialog(page);
  }
}

/** On a phone, the dialog opens under the finger. Its confirming button is never in the finger's column. */
async function warnsOfSide(page, shots) {
  const patient = await patientOf(page);
  await field(page, '诊断意见').fill(IMPRESSION.replace('右', '左'));
  for (const name of ['提交并下一例', '提交审核']) {
    const [x, y] = await middleOf(button(page, name));
    await page.touchscreen.tap(x, y);
    const confirm = button(dialog(page), '确认无误，继续提交');
    await confirm.click({ trial: true });
    await inFirstScreen(dialog(page).getByText(patient), dialog(page).getByRole('alert'), confirm);
    const box = await confirm.boundingBox();
    assert(x < box.x || x > box.x + box.width, `a second tap on ${name} would confirm`);
    assert.equal(await dialog(page).locator('.ant-btn-dangerous').count(), 1);
    await screenshot(page, shots, 'signing-phone-warning');
    await button(dialog(page), '返回修改').click();
  }
}

/** A resident submits the pool's two cases. Having written them, the resident is asked for no tick. The page needs `hasTouch`. */
export async function fillAuditQueue(page, shots) {
  let study = await startReading(page);
  for (const isLast of [false, true]) {
    await viewed(page, study);
    await field(page, '影像所见').fill(FINDINGS);
    await field(page, '建议').fill(`${ADVICE}。`);
    if (isLast) {
      await page.setViewportSize(PHONE);
      await namesPatient(page, shots);
      await warnsOfSide(page, shots);
    }
    await field(page, '诊断意见').fill(IMPRESSION);
    await button(page, '提交并下一例').click();
    if (!isLast) study = await nextImage(page, study);
  }
  await page.waitForURL(/#\/worklist$/);
}

async function showsAudit(page) {
  const advice = editor(page).getByRole('listitem').filter({ hasText: ADVICE });
  const sign = button(page, '签发并下一例');
  await inFirstScreen(editor(page).getByText(await patientOf(page)), field(page, '诊断意见'), advice, page.locator('.review-box'), sign);
  assert((await advice.boundingBox()).y < (await sign.boundingBox()).y, 'the advice comes before the button');
}

/** Signs the two cases unchanged. The page needs `hasTouch`. */
export async function signAuditQueue(page, shots) {
  await page.setViewportSize(LAPTOP);
  const submissions = watchSubmissions(page);
  const first = await startReading(page);
  await viewed(page, first);
  await showsAudit(page);
  await reviewBox(page).check();
  const [x, y] = await middleOf(button(page, '签发并下一例'));
  await page.mouse.dblclick(x, y);

  // Once its images were shown, no warning would stop the next report.
  await viewed(page, await nextImage(page, first));
  await showsAudit(page);
  await screenshot(page, shots, 'signing-audit');
  assert.deepEqual(await middleOf(button(page, '签发并下一例')), [x, y], 'the button keeps its place');
  for (const key of ['Enter', 'Space', 'Control+F9', 'Control+F9', 'Enter']) await page.keyboard.press(key);
  await page.keyboard.down('Control');
  for (let repeat = 0; repeat < 3; repeat++) await page.keyboard.down('F9');
  for (const key of ['F9', 'Control']) await page.keyboard.up(key);
  await page.mouse.click(x, y);
  await page.mouse.dblclick(x, y);
  await page.touchscreen.tap(x, y);
  assert.equal(await reviewBox(page).isChecked(), false);

  await page.keyboard.press('Control+F9');
  await page.keyboard.press('Space');
  // A submission that had begun would keep the button disabled.
  await button(page, '签发并下一例').click({ trial: true });
  assert.equal(submissions.length, 1, 'only the first report is signed');
  await page.keyboard.press('Control+F9');
  await page.waitForURL(/#\/worklist$/);
  await see(page, '刚签发报告中的建议');
  assert.equal(new Set(submissions).size, 2);
}
