// Walks through the overview and the monthly reports: `node console_oversight.mjs SETUP SCREENSHOT_DIR WALK,...`.
//
// tests/tests/system/browser/recognition.rs prepares the federation: today, hospital A has registered two studies and B one.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { eventually } from './chromium.mjs';
import { button, choose, downloaded, go, row, see, startDriver, submit } from './console_driver.mjs';

const [setupFile, shots, chosen] = process.argv.slice(2);
assert(chosen, 'usage: node console_oversight.mjs SETUP SCREENSHOT_DIR WALK,...');
const { accounts, patient } = JSON.parse(readFileSync(setupFile, 'utf8'));
const driver = await startDriver(shots, [patient]);

const signIn = name => driver.signIn(accounts.find(it => it.name === name), 'zh-CN');
const link = (within, name) => within.getByRole('link', { name });
const shows = (locator, texts) => eventually(async () => assert.deepEqual(await locator.allTextContents(), texts));
const inAddress = (page, name) => new URLSearchParams(page.url().split('?')[1]).get(name);

/** The node's answer, and the parts of the page that show one of its figures. */
async function find(page, code) {
  const overview = await page.evaluate(async () => (await fetch('/api/v1/oversight')).json());
  const figure = overview.figures.find(it => it.code === code);
  const card = page.locator(`#question-${figure.question}`);
  return { overview, figure, card, tile: card.getByRole('group', { name: figure.name.zh, exact: true }), ranking: card.locator('.ranking') };
}

async function regulator() {
  const page = await signIn('regulator');
  await go(page, '监管总览');
  const { overview, figure, tile, ranking } = await find(page, 'registered');
  await shows(tile.locator('.amount'), ['3']);
  await shows(ranking.locator('td:nth-child(3) .amount'), ['2', '1', '3']);
  await driver.captureBoth(page, 'oversight');
  await tile.getByRole('button').click();
  await see(page.getByRole('tooltip'), figure.definition.zh);
  await see(page.getByRole('tooltip'), /数据来源：.*账本/);
  await button(page, /^账本检查点/).click();
  await page.getByRole('tooltip').locator('summary').click();
  await see(page.getByRole('tooltip'), /[0-9a-f]{64}/);

  await page.setViewportSize({ width: 1366, height: 768 });
  const clipped = () => page.locator('.ranking').evaluateAll(all => all.filter(box => box.scrollWidth > box.clientWidth).map(box => box.innerText));
  await eventually(async () => assert.deepEqual(await clipped(), []));
  await link(ranking, 'hospital-a').click();
  await shows(tile.locator('.amount'), ['2']);
  assert.deepEqual([inAddress(page, 'area'), inAddress(page, 'month')], ['site:hospital-a', overview.month]);
  await page.reload();
  await shows(tile.locator('.amount'), ['2']);
  await page.getByRole('list', { name: '统计范围' }).getByRole('link').first().click();
  await shows(tile.locator('.amount'), ['3']);
  for (const secret of [patient, '测试患者', '测试技师', '2.25.31']) assert(!(await page.content()).includes(secret), secret);

  await page.evaluate(() => void (window.location.hash = '#/oversight?area=nowhere'));
  await link(page, '返回默认范围').click();
  await link(page, '编制月报').click();
  await button(page, '签发月报').click();
  await submit(page, '确认');
  const report = row(page, '初步数据');
  assert.match(await downloaded(page, button(report, 'PDF')), /^%PDF/);
  assert.match(await downloaded(page, button(report, 'Excel')), /^PK/);
  await driver.captureBoth(page, 'monthly-reports');
  await button(report, /^账本检查点/).click();
  await see(page, /tessera oversight verify \d/);

  await go(page, '统计分析');
  await shows(page.locator('.ant-statistic').filter({ hasText: '已登记检查数' }), ['已登记检查数3']);
}

async function hospital() {
  const page = await signIn('admin');
  await go(page, '监管总览');
  await shows((await find(page, 'registered')).tile.locator('.amount'), ['1']);
  assert.doesNotMatch(await page.getByRole('main').innerText(), /hospital-a|编制月报/);
  assert.match(await downloaded(page, button(page, '预览月报（PDF）')), /^%PDF/);
  await link(page, '按科室和医师查看明细').click();
  await page.getByRole('heading', { level: 1, name: /重复检查/ }).waitFor();
}

/** The node's answer, enlarged to 1,000 sites. The first has not reported, and the last has too few cases. */
function enlarged(overview) {
  const [missing, words] = [{ value: null, missing: 'not_reported' }, zh => ({ en: zh, zh })];
  const values = value => overview.figures.map(() => value);
  const sites = Array.from({ length: 1000 }, (_, at) => (
    { site: `s${at}`, name: `第${at}医院`, telephone: `0000-${at}`, values: values(at ? { value: at, few: at === 999 } : missing) }));
  return {
    ...overview,
    sites,
    first_month: overview.trend[0].month,
    total: { ...overview.total, sites: 1000, values: values({ value: 500, sites: 999 }) },
    children: ['甲市', '乙市'].map(city => ({ area: `city:${city}`, kind: 'city', name: words(city), sites: 500, values: values({ value: 500 }) })),
    alliances: [{ area: 'alliance:甲&乙', kind: 'alliance', name: words('甲&乙') }],
    trend: overview.trend.map((point, at) => ({ ...point, values: values(at === 5 ? missing : { value: at * 100 }) })),
    findings: [
      { kind: 'contradiction', question: 'repeats', site: 's998', site_name: '第998医院', text: words('上报 1 项，账本有 90 项') },
      ...sites.slice(10, 20).map(({ site, name }) => ({ kind: 'silent', question: 'activity', site, site_name: name, text: words('已 3 天未上报') })),
    ],
  };
}

async function province() {
  const page = await signIn('regulator');
  await go(page, '监管总览');
  const { overview, figure, card, tile, ranking } = await find(page, 'unexplained_repeat_rate');
  await page.route(/\/api\/v1\/oversight(\?|$)/, route => route.fulfill({ json: enlarged(overview) }));
  await button(page, '刷新').click();
  await see(row(page, '账本有 90 项'), '0000-998');
  assert.equal(await page.locator('.finding').count(), 10);
  await see(card, '有 1 家医院的上报数据与账本不符');
  for (const total of [tile, ranking.locator('tfoot')]) await see(total, '仅含 999/1000 家');
  const notReported = overview.reasons.find(it => it.code === 'not_reported').name.zh;
  await see(card.locator('.chart'), notReported);
  await shows(card.locator('.chart').getByText(/^[0456]\.00%$/), ['0.00%', '4.00%', '6.00%']);

  const rows = ranking.locator('tbody tr');
  await card.getByRole('radio', { name: '按医院' }).check();
  for (const first of ['第998医院', '第1医院']) {
    await see(rows.first(), first);
    assert.equal(await rows.count(), 10);
    await card.getByTitle('100', { exact: true }).click();
    await see(rows.nth(8), '例数少，不排名');
    await see(rows.nth(9), notReported);
    await button(ranking, figure.name.zh).click();
  }
  await choose(page, '医联体', '甲&乙');
  await eventually(() => assert.equal(inAddress(page, 'area'), 'alliance:甲&乙'));
  await link(page, '查看上月').click();
  await eventually(() => assert.equal(inAddress(page, 'month'), overview.trend[10].month));
}

const walks = { regulator, hospital, province };
await driver.run(chosen.split(',').map(name => walks[name]));
