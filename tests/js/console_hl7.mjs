// Walks through a prompt for an HL7 order and the review of messages: `node console_hl7.mjs URL SCREENSHOT_DIR DOCTOR ADMIN`.
//
// tests/tests/system/browser/hl7.rs sends the messages. The last two arguments are the passwords of `li` and `root`.

import { button, closeDialog, confirmed, dialog, field, go, menuCount, row, see, startDriver, tab, task } from './console_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';

const [url, shots, doctor, administrator] = process.argv.slice(2);
const driver = await startDriver(shots, ['000000198001010021']);

async function prompt() {
  const page = await driver.signIn({ url, name: 'li', password: doctor }, 'zh-CN');
  await menuCount(page, 'alerts', 1);
  await see(task(page, '决定互认或重新检查'), '胸部CT平扫');
  await page.route('**/meaning', route => route.fulfill({ json: { assumed_from: '胸部CT', alternatives: [] } }));
  await page.reload();
  await inFirstScreen(task(page, '决定互认或重新检查').getByText('医嘱“胸部CT”暂按胸部CT平扫查询'));
  await page.unroute('**/meaning');
  await go(page, '互认提醒');
  await see(page, '您开立的申请有可互认的检查');
  await driver.captureBoth(page, 'hl7-pending');
  await row(page, '胸部CT平扫').getByRole('link', { name: /查\s?看/ }).click();
  await see(page.getByRole('region', { name: '开单前互认查询' }), 'hospital-a');
  await go(page, '影像调阅');
  await page.getByRole('button', { name: '今日患者' }).click();
  await page.getByRole('button', { name: /女 · \d+ 岁.*互认待处理/ }).click();
  await see(page, '患者近期已有可互认的检查');
}

async function review() {
  const page = await driver.signIn({ url, name: 'root', password: administrator }, 'en-GB');
  await go(page, 'HL7 feed');
  const rejected = row(page, 'no patient ID');
  await see(rejected, 'Required field missing');
  await button(rejected, 'View').click();
  await see(dialog(page), '<b>测试</b>');
  await closeDialog(page);
  await page.getByRole('dialog').waitFor({ state: 'hidden' });
  await button(rejected, 'Retry').click();
  await see(page, 'The message is still kept.');
  await driver.captureBoth(page, 'hl7-messages');
  await confirmed(page, button(rejected, 'Discard'));
  await rejected.waitFor({ state: 'hidden' });
  await tab(page, 'Orders');
  await see(row(page, '胸部CT平扫'), 'Scheduled');
  await driver.captureBoth(page, 'hl7-orders');
  await tab(page, 'Try a message');
  await field(page, 'Message').fill('MSH|^~\\&|HIS||||||ORM^O01|1|P|2.5\nPID|||P52\nORC|NW|R52\nOBR||||^胸部CT平扫');
  await button(page, 'Show the result').click();
  await see(page, 'This links nobody');
  await see(page, 'On the worklist');
  await driver.captureBoth(page, 'hl7-sample');
}

await driver.run([prompt, review]);
