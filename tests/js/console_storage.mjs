// Uses the page on storage and backups: `node console_storage.mjs SETUP_JSON SCREENSHOT_DIR WALK`.
//
// tests/tests/system/browser/storage.rs prepares the node.

import { renameSync } from 'node:fs';
import { button, field, go, row, see, startDriver, studyRow } from './console_driver.mjs';

const [setup, shots, chosen] = process.argv.slice(2);
const { account, study, backups } = JSON.parse(setup);
const driver = await startDriver(shots, []);

async function backUpAndDrill() {
  const page = await driver.signIn(account, 'zh-CN');
  await go(page, '存储与备份');
  await see(page, '现存备份 1 份');
  await page.locator('.ant-descriptions').getByText(/^\d{4}-\d\d-\d\d /).waitFor();
  await page.locator('.ant-statistic').filter({ hasText: /预计可用天数\d/ }).waitFor();
  await row(page, 'nas').getByText('正常').waitFor();
  await see(page, '两份数据并存');
  await button(page, '压缩存量影像').scrollIntoViewIfNeeded();
  await driver.captureBoth(page, 'storage-compression');
  await button(page, '压缩存量影像').click();
  await page.locator('.ant-popconfirm .ant-btn-primary').click();
  await page.locator('.ant-statistic').filter({ hasText: /节省空间\d+%/ }).waitFor();
  renameSync(backups, `${backups}-unmounted`);
  await button(page, '立即备份').click();
  await see(page, '备份失败。');
  await see(page, '备份目录中没有备份');
  renameSync(`${backups}-unmounted`, backups);
  await button(page, '立即备份').click();
  await see(page, '备份完成');
  await see(page, '现存备份 2 份');
  await button(page, '恢复演练').click();
  await see(page, '已恢复并读取 1 项检查、1 个影像文件');
  await see(page, '没有未送达的消息');
  await driver.captureBoth(page, 'storage');
}

/** The node has a damaged image, and no room for a drill. */
async function afterRestore() {
  const page = await driver.signIn(account, 'zh-CN');
  await go(page, '运行状态');
  await see(page, '等待管理员确认');
  await go(page, '存储与备份');
  await studyRow(page, study).waitFor();
  await button(page, '立即备份').click();
  await see(page, '最近一次备份失败或不完整');
  await button(page, '恢复演练').click();
  await see(page, '未实际恢复');
  await driver.captureBoth(page, 'storage-restored');
  await field(page, '核对情况').fill('已与登记台核对');
  await button(page, '确认并恢复共享').click();
  await page.getByText('等待管理员确认').waitFor({ state: 'hidden' });
}

async function setUpCopy() {
  const page = await driver.signIn(account, 'zh-CN');
  await go(page, '存储与备份');
  await button(page, '开启持续副本').click();
  await field(page, '服务器上的备份目录').fill(backups);
  await driver.captureBoth(page, 'storage-copy');
  const saved = page.waitForResponse(it => it.url().endsWith('/setup/settings') && it.ok());
  await button(page, '保存并重启').click();
  await saved;
  await page.close();
}

await driver.run([{ backUpAndDrill, afterRestore, setUpCopy }[chosen]]);
