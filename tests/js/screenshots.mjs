// Runs the demo and takes the manual's pictures: `TESSERA_SHOTS=DIR node screenshots.mjs PROGRAM`.

import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { screenshot } from './chromium.mjs';
import { button, choose, field, go, handle, row, search, see, studyMenu, task } from './console_driver.mjs';
import { DESKTOP, driveDemo } from './demo_driver.mjs';
import { nextImage } from './reading_driver.mjs';

const [program, shots] = [process.argv[2], process.env.TESSERA_SHOTS];
assert(program && shots, 'usage: TESSERA_SHOTS=DIR node screenshots.mjs PROGRAM');
const DEMO_MS_MAX = 15 * 60_000;

const demo = spawn(program, ['demo'], { stdio: ['ignore', 'pipe', 'inherit'], timeout: DEMO_MS_MAX });
process.on('exit', () => demo.kill());
const output = await new Promise((resolve, reject) => {
  let printed = '';
  demo.stdout.setEncoding('utf8').on('data', text => {
    printed += text;
    if (printed.includes('until you press Ctrl-C')) resolve(printed);
  });
  demo.on('error', reject).on('close', () => reject(new Error(`the demo ended early:\n${printed}`)));
});

const driver = await driveDemo(output, shots);

async function picture(page, name) {
  await page.mouse.move(0, 0);
  await page.evaluate(() => window.scrollTo(0, 0));
  await screenshot(page, shots, name, { animations: 'disabled' });
}

async function doctor() {
  for (const [locale, name] of [['zh-CN', 'console-zh'], ['en-GB', 'console']]) {
    const his = await driver.open(driver.his, { ...DESKTOP, locale });
    const [page] = await Promise.all([his.context().waitForEvent('page'), button(his, '开立检查').click()]);
    await see(page, '胸部CT平扫未见异常');
    await page.waitForFunction(() => document.querySelector('.thumbnails img')?.naturalWidth);
    await picture(page, name);
    await his.context().close();
  }
}

async function requestReading() {
  const page = await driver.enter('hospital-c/doctor');
  await search(page, driver.unread);
  await (await studyMenu(page, '申请会诊')).click();
  await choose(page, '会诊类型', '托管诊断');
  await field(page, '会诊目的').fill('请明确有无肺部感染。');
  await field(page, '病史、临床诊断及检验结果').fill('咳嗽三天，无发热。');
  await page.getByRole('radio', { name: '患者口头同意' }).check();
  await button(page, '提交申请').click();
  await see(page, '已分配专家');
}

async function reader() {
  const page = await driver.enter('hospital-a/resident');
  await handle(page, '待接诊');
  await button(page, '接诊').click();
  await nextImage(page);
  await field(page, '影像所见').fill('双肺纹理清晰，未见实变影。');
  await see(page, '草稿已保存');
  await picture(page, 'reader-zh');
}

async function township() {
  const page = await driver.enter('east-town/east.doctor');
  await task(page, '考虑肺癌').waitFor();
  await page.locator('.home-panel[aria-busy=false]').waitFor();
  await picture(page, 'home-zh');
}

async function desk() {
  const page = await driver.enter('hospital-a/desk');
  await page.setViewportSize({ width: 1280, height: 600 });
  await go(page, '患者授权');
  await page.getByRole('heading', { name: '患者授权' }).waitFor();
  await search(page, driver.consenting);
  await button(page, '开具授权码').waitFor();
  await picture(page, 'desk-zh');
}

/** The report's PDF stays beside the picture of its first page. */
async function regulator() {
  const page = await driver.enter('regulator/regulator');
  await go(page, '监管总览');
  await page.setViewportSize({ width: 1280, height: 1400 });
  const previous = page.getByRole('link', { name: '查看上月' });
  await previous.click();
  await previous.waitFor({ state: 'detached' });
  await page.locator('.ant-spin-spinning').waitFor({ state: 'detached' });
  await page.locator('#question-repeats .chart svg').first().waitFor();
  await picture(page, 'oversight-zh');
  await go(page, '监管月报');
  const [file] = await Promise.all([page.waitForEvent('download'), button(row(page, '账本检查点'), 'PDF').click()]);
  const report = `${shots}/monthly-report-zh`;
  await file.saveAs(`${report}.pdf`);
  execFileSync('pdftoppm', ['-png', '-singlefile', '-scale-to', '1200', `${report}.pdf`, report]);
}

await driver.run([regulator, township, doctor, requestReading, reader, desk]);
demo.kill();
