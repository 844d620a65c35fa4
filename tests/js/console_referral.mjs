// Walks a referral from the township to the county and back: `node console_referral.mjs SETUP SCREENSHOT_DIR`.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { button, dialog, field, fieldError, go, handle, menuCount, row, search, see, startDriver, submit, tab, task } from './console_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';

const [setupFile, shots] = process.argv.slice(2);
const { accounts, patient } = JSON.parse(readFileSync(setupFile, 'utf8'));
const driver = await startDriver(shots, [patient]);
const signIn = (name, locale) => driver.signIn(accounts.find(it => it.name === name), locale);

const NEXT_WEEK = new Date(Date.now() + 7 * 86_400_000).toISOString().slice(0, 10);
const ADVICE = '半年后复查。';
const [OWN_ID, RESULT_STUDY] = ['C20260077', '胸部增强CT'];

async function refer(page) {
  await go(page, '双向转诊');
  await button(page, '发起转诊').click();
  await field(page, '身份证号或患者号').fill(patient);
  await field(page, '身份证号或患者号').press('Enter');
  await field(page, '转入科室或检查项目').fill('呼吸内科');
  await field(page, '病情及转诊原因').fill('右肺结节。');
  await dialog(page).getByText('胸部CT平扫').click();
  await dialog(page).getByText('患者口头同意').click();
  await field(page, '期望日期').fill('2020-01-01');
  await button(page, '提交转诊').click();
  await fieldError(page, '期望日期');
  await field(page, '期望日期').fill(NEXT_WEEK);
  await submit(page, '提交转诊');
  await see(page, '待接诊');
  await see(page, '本院检查');
}

/** A double Enter and a double click each send one request, also if a refusal comes back in between. */
async function submitTwice(page) {
  const sent = [];
  page.on('request', request => request.url().endsWith('/actions') && sent.push(request.postDataJSON().date));
  await field(page, 'Time').fill('09:30');
  await field(page, 'Place and preparation').fill('门诊二楼');
  await field(page, 'Date').fill('2020-01-01');
  await button(dialog(page), 'Confirm').evaluate(it => [it.click(), it.click()]);
  await fieldError(page, 'Date');
  await button(dialog(page), 'Confirm').dispatchEvent('click', { detail: 2 });
  await field(page, 'Date').fill(NEXT_WEEK);
  await button(dialog(page), 'Confirm').dblclick();
  await page.getByRole('dialog').waitFor({ state: 'hidden' });
  assert.deepEqual(sent, ['2020-01-01', NEXT_WEEK]);
}

/** Not even an element that React has lost track of reaches the next address. */
async function leave(page) {
  await page.locator('main .ant-card').first().evaluate(card => card.after(card.cloneNode(true)));
  await page.evaluate(() => void (window.location.hash = `#/referral/${'0'.repeat(32)}`));
  await page.locator('main .ant-card').first().waitFor({ state: 'detached' });
}

async function receive(page) {
  await go(page, 'Referrals');
  await row(page, 'Waiting').getByRole('link').click();
  await button(page, 'Accept with an appointment').click();
  await submitTwice(page);
  await see(page, 'Images are here');
  await button(page, 'Return the result').click();
  await field(page, 'Result').fill('良性结节。');
  await field(page, 'Discharge and follow-up advice').fill(ADVICE);
  await field(page, 'Patient ID here').fill(OWN_ID);
  await field(page, 'Patient ID here').press('Enter');
  await dialog(page).getByText(RESULT_STUDY).click();
  await dialog(page).getByRole('radio').first().check();
  await submit(page, 'Confirm');
  await see(page, 'Access has ended');
}

/** A correction keeps the patient, the study and the agreement, even if the search for studies fails. */
async function correct(page) {
  for (const [result, isFound] of [['炎性结节。', true], ['陈旧性结节。', false]]) {
    if (!isFound) await page.route('**/patient-referrals/form', route => route.abort());
    await button(page, 'Correct the result').click();
    await see(dialog(page), isFound ? OWN_ID : 'Cannot reach the server');
    await field(page, 'Result').fill(result);
    await submit(page, 'Confirm');
    await see(page, result);
    await see(page, RESULT_STUDY);
  }
}

/** The referral is moved to the second page. */
async function returnToLongList(page) {
  await page.route(/patient-referrals\/search\/pages/, route => {
    const [url, cursor] = route.request().url().split('?cursor=');
    return cursor ? route.continue({ url }) : route.fulfill({ json: { items: [], next: 'second', truncated: false } });
  });
  await go(page, 'Referrals');
  await button(page, 'Load more').click();
  const link = page.getByRole('table').getByRole('link').first();
  await link.click();
  await see(page, ADVICE);
  await page.goBack();
  await link.waitFor();
}

/** The result came while the page was open, so it is still new. Opening the referral ends that on every page. */
async function readResult(page) {
  await go(page, '我的待办');
  await inFirstScreen(task(page, '转诊有新进展').getByText('陈旧性结节。'));
  await menuCount(page, 'referrals', 1);
  await handle(page, '转诊有新进展');
  await menuCount(page, 'referrals', 0);
  await page.setViewportSize({ width: 1366, height: 768 });
  await inFirstScreen(page.getByText('陈旧性结节。'), page.getByText(ADVICE), page.getByText(RESULT_STUDY), button(page, '查看报告'));
  await go(page, '双向转诊');
  await inFirstScreen(row(page, '陈旧性结节。'));
  assert.doesNotMatch(await row(page, '陈旧性结节。').innerText(), /待处理/);
}

async function offersReferralBesideReport(page) {
  await go(page, '我的待办');
  await search(page, patient);
  await inFirstScreen(button(page.locator('.patient-panel'), '发起转诊'));
}

async function referral() {
  const township = await signIn('doctor', 'zh-CN');
  await refer(township);
  const county = await signIn('senior', 'en-GB');
  await receive(county);
  await correct(county);
  await leave(county);
  await returnToLongList(county);
  await see(township, ADVICE);
  await see(township, `${NEXT_WEEK} 09:30`);
  await driver.captureBoth(township, 'referral');
  await readResult(township);
  await offersReferralBesideReport(township);
  const regulator = await signIn('regulator', 'en-GB');
  await go(regulator, 'Indicators');
  await tab(regulator, 'Referrals');
  await row(regulator, 'Upward, for treatment').waitFor();
}

await driver.run([referral]);
