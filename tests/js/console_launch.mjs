// The demo's three tours, and its sample HIS: `node console_launch.mjs DEMO_OUTPUT_FILE SCREENSHOT_DIR`.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { button, field, see, task } from './console_driver.mjs';
import { driveDemo, link, newTab, region, study } from './demo_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';
import { nextImage, viewed } from './reading_driver.mjs';
import { lightImage } from './viewer_driver.mjs';

const [outputFile, shots] = process.argv.slice(2);
const driver = await driveDemo(readFileSync(outputFile, 'utf8'), shots);

const launch = (workstation, name) => newTab(button(workstation, name));

/** Clicks what a step of a tour names, in the words of the demo's page. */
async function follow(tour, id, within, name) {
  await see(tour.locator(`#${id}`), `“${name}”`);
  await button(within, name).click();
}

async function tourOfRetrieval() {
  const tour = await driver.openTour();
  const page = await launch(tour, '打开患者');
  await see(page, '历次检查');
  for (const site of [/测试县人民医院/, /测试镇卫生院/, /本院/]) await study(page, site).waitFor();
  await driver.check(page, 'tour-retrieval');
  await follow(tour, 'retrieval', study(page, /测试镇卫生院/), '调阅');
  await lightImage(page);
}

async function tourOfConsultation() {
  const tour = await driver.openTour();
  const reader = await launch(tour, '我是县医院影像医师');
  await follow(tour, 'consultation', task(reader, driver.waiting), '阅片');
  await viewed(reader, await nextImage(reader));
  await field(reader, '影像所见').fill('两肺纹理增多。');
  await field(reader, '诊断意见').fill('支气管炎。');
  await follow(tour, 'consultation', reader, '签发报告');
  await see(region(reader, '会诊报告'), '正式报告');
  await reader.close();
  const doctor = await launch(tour, '我是乡镇医师');
  await inFirstScreen(task(doctor, driver.waiting));
  await driver.check(doctor, 'tour-consultation');
}

/** The tour still opens once its order is decided, and in the language of the demo's page. */
async function tourOfRecognitionAgain() {
  const tour = await driver.openTour();
  await button(tour, 'English').click();
  await see(await launch(tour, 'Order a chest CT'), 'All examinations');
}

/** An administrator, who may see no image, is signed in in the same browser. */
async function threeClicksToACitation() {
  const ordinary = await driver.enter('hospital-b/admin');
  await ordinary.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  const tour = await ordinary.context().newPage();
  await tour.goto(driver.address);
  const workstation = await newTab(link(tour, '示例医生工作站'));
  await workstation.waitForLoadState();
  assert.doesNotMatch(await workstation.content(), /tessera_/);

  const ordered = await launch(workstation, '开立检查');
  await button(ordered, '互认').waitFor();
  await ordered.close();

  const page = await launch(tour, '开立胸部 CT');
  await see(page, '胸部CT平扫未见异常');
  await page.waitForFunction(() => document.querySelector('.thumbnails img')?.naturalWidth);
  await driver.check(page, 'launch');
  await follow(tour, 'recognition', page, '互认');
  await follow(tour, 'recognition', page, '复制引用文字');
  await see(page, '已复制');
  assert.match(await page.evaluate(() => navigator.clipboard.readText()), /互认.*胸部CT平扫/s);

  const second = await launch(workstation, '调阅影像');
  await see(second, '历次检查');
  await page.bringToFront();
  await page.reload();
  await driver.openBothViewers(page, button(page, '调阅图像').first(), 'launch-viewer');
  await ordinary.reload();
  await see(ordinary, '示例管理员');
  await see(await driver.open(page.url(), { locale: 'zh-CN' }), '本页已失效');
}

await driver.run([tourOfRetrieval, threeClicksToACitation, tourOfRecognitionAgain, tourOfConsultation]);
