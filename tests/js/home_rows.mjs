// Checks that the home list shows risk, and that its rows stay under the pointer.

import assert from 'node:assert/strict';
import { button, go, task } from './console_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';

const WAITING = '**/consultations/waiting';
const SERIOUS = '右肺上叶结节，考虑肺癌。';
/** The oldest first, so that time alone would put the serious and urgent one last. One is not quoted. */
const REPORTS = [
  ['测试甲', { quote: '肝内未见占位。', risk: 'unmarked' }],
  ['测试乙', undefined],
  ['测试丙', { quote: '肋骨骨折。', risk: 'serious' }],
  ['测试丁', { quote: SERIOUS, risk: 'serious' }, 'urgent'],
];

function summaryOf(name, number, urgency = 'routine') {
  const requested = new Date(Date.now() - (10 - number) * 3_600_000).toISOString();
  const person = { site: 'elsewhere', site_name: '测试县医院', user: 'expert', name: '测试专家' };
  return {
    id: `generated-${number}`, state: 'reported', service: 'hosted', urgency, specialty: 'chest', requester: person, expert: person,
    patient_name: name, patient_id: `T${number}`, sex: 'M', birth_date: '', modality: 'CT', description: '胸部CT平扫', requested, due: requested,
    overdue: false, alerts: ['report'],
  };
}

async function addReports(route) {
  const json = await (await route.fetch()).json();
  for (const [number, [name, findings, urgency]] of REPORTS.entries()) {
    const summary = summaryOf(name, number, urgency);
    json.own.push(summary);
    if (findings) json.findings = { ...json.findings, [summary.id]: { ...findings, critical: [] } };
  }
  await route.fulfill({ json });
}

/** Adds four new reports to the home list, and runs `work` with the pointer on one. `work` gets what asserts that it has stayed. */
export async function amongNewReports(page, work) {
  await page.setViewportSize({ width: 1366, height: 768 });
  await page.route(WAITING, addReports);
  await go(page, '我的待办');
  await button(page, '刷新').click();
  await inFirstScreen(task(page, SERIOUS).getByText('重点关注'), task(page, '测试乙').getByText('结论请打开查看'));
  assert.deepEqual(await task(page, /测试[甲乙丙丁]/).locator('strong + span').allInnerTexts(), ['测试丁 · T3', '测试丙 · T2', '测试乙 · T1', '测试甲 · T0']);
  assert.doesNotMatch(await page.locator('.tasks').innerText(), /正常|阴性/);

  await page.locator('.home-panel[aria-busy=false]').waitFor();
  const aimedAt = task(page, '测试丙').getByRole('link');
  await aimedAt.hover();
  const before = await aimedAt.boundingBox();
  await work(async () => {
    const after = await aimedAt.boundingBox();
    assert(Math.abs(after.y - before.y) <= 1, `the row has moved from ${before.y} to ${after.y}`);
  });
  await page.unrouteAll({ behavior: 'wait' });
}

/** A fifth report arrives, whose critical finding was acknowledged. */
export function seesCriticalReportFirst(page, { sign, impression, capture }) {
  return amongNewReports(page, async hasStayed => {
    await sign();
    const announcement = button(page, /^新增危急值 · 测试患者/);
    await inFirstScreen(announcement);
    await hasStayed();
    await capture('home-held-rows');
    await announcement.click();
    const first = page.locator('.tasks > li:first-child[data-rank=critical]');
    await inFirstScreen(first.getByText(/^危急值：/), first.getByText(impression), first.getByText(/^检查日期 \d{4}-/));
    await inFirstScreen(task(page, SERIOUS), task(page, '测试甲'));
    await capture('home-reports');
  });
}
