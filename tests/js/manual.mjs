// Searches the built manual in Chinese, as files and through a node's help link: `node manual.mjs FOLDER [ORIGIN]`.

import assert from 'node:assert/strict';
import { pathToFileURL } from 'node:url';
import { launchBrowser, screenshot, WAIT_MS } from './chromium.mjs';

const [folder, origin] = process.argv.slice(2);
/** A word inside a title, a question that no page has word for word, and two scripts without a space. */
const SEARCHES = [['危急', 'clinical/critical-findings'], ['服务器损坏了怎么办', 'operate/dead-server'], ['对接pacs', 'integrate/pacs']];
const FIRST = [['硬盘坏了', 'dead-server'], ['互认', 'clinical/recognition'], ['恢复', 'dead-server'], ['拒绝共享', 'consent'], ['硬盘损坏', 'dead-server']];
/** What users type, and how the heading of the first result begins. */
const COMPLAINTS = [
  ['图像打不开', '图像打不开'], ['片子看不了怎么办', '图像打不开'], ['图像太慢', '图像加载很慢'], ['图像传不上来', '设备的图像传不上来'],
  ['报告写错了', '报告写错了'], ['报告传错了', '报告传错了'], ['报告签发不了', '报告签发不了'], ['互认点错了', '互认点错了'],
  ['系统打不开', '系统打不开'], ['登陆不上', '登录不了'], ['忘记密码', '登录不了'], ['找不到病人', '查不到患者'],
  ['为什么不能互认', '检查不能互认'], ['名字乱码', '姓名显示乱码'], ['收不到申请单', '收不到申请单'], ['硬盘满了', '磁盘满了'],
  ['挂错人了', '检查挂错人了'], ['名字登记错了', '姓名、性别'], ['合并错了', '患者合并错了'], ['病人要拷片子', '患者要拷片子'],
  ['云胶片打不开', '云胶片打不开'], ['会诊没人接', '会诊没人接'], ['收不到短信', '收不到短信'], ['时间不对', '时间不对'],
  ['中了勒索病毒', '中了勒索病毒'], ['病人昏迷', '紧急调阅'],
];

async function search(page, root) {
  const faults = [];
  page.on('pageerror', error => faults.push(error.message));
  page.on('console', message => message.type() === 'error' && faults.push(message.text()));
  page.on('request', request => request.url().startsWith(root) || faults.push(request.url()));
  for (const [query, expected] of FIRST) {
    await page.getByRole('searchbox').fill(query);
    await page.locator(`#search-results p:nth-child(2) a[href*="/${expected}.html"]`).waitFor();
  }
  for (const [query, heading] of COMPLAINTS) {
    // Two complaints may share an answer, so the last results must go first.
    await page.getByRole('searchbox').fill('');
    await page.locator('article').waitFor();
    await page.getByRole('searchbox').fill(query);
    const first = await page.locator('#search-results p:nth-child(2) a').innerText();
    assert.ok(first.includes(`› ${heading}`), `${query} finds ${first}`);
  }
  for (const [query, expected] of SEARCHES) {
    await page.getByRole('searchbox', { name: '搜索手册' }).fill(query);
    // The count comes first, then the five best results.
    await page.locator(`#search-results p:nth-child(-n+6) a[href^="${root}zh/${expected}.html"]`).first().click();
    await page.waitForURL(url => url.pathname.endsWith(`${expected}.html`));
    await page.locator('article').waitFor();
  }
  await screenshot(page, process.env.TESSERA_SHOTS, 'manual');
  await page.getByRole('searchbox').fill('饕餮');
  await page.getByText('找到 0 处').waitFor();
  await page.locator('header').getByRole('link', { name: 'English' }).click();
  await page.waitForURL(`${root}integrate/pacs.html`);
  assert.deepEqual(faults, []);
}

const browser = await launchBrowser();
try {
  const context = await browser.newContext({ locale: 'zh-CN' });
  context.setDefaultTimeout(WAIT_MS);
  const [page, files] = [await context.newPage(), `${pathToFileURL(folder)}/`];
  await page.goto(`${files}zh/index.html`);
  await search(page, files);
  if (origin) {
    await page.goto(`${origin}/console/`);
    const [help] = await Promise.all([context.waitForEvent('page'), page.getByRole('link', { name: '帮助' }).click()]);
    await help.waitForURL(`${origin}/manual/zh/**`);
    await search(help, `${origin}/manual/`);
  }
} finally {
  await browser.close();
}
