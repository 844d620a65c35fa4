// Walks each role through the console of a fresh `tessera demo`: `node console_roles.mjs DEMO_OUTPUT_FILE SCREENSHOT_DIR [pages]`.
//
// Later walks find the work that earlier ones leave.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { button, field, search, see } from './console_driver.mjs';
import { DESKTOP, driveDemo, link, newTab, PHONE, study } from './demo_driver.mjs';
import { inFirstScreen } from './first_screen.mjs';
import * as clinical from './tasks_clinical.mjs';
import * as offices from './tasks_offices.mjs';

/** The pages of the releases, apart from those of one case, prompt or referral, and the two of console_level_3.mjs. */
const RELEASED = `account patients worklist consultations alerts referrals consents reception encounters quality peer-review films identity
  crosswalk image-upload captures transfers algorithm-results teaching health setup storage audit reviews retention
  members devices users tokens quarantine hl7 algorithms sensitivity research research-approval statistics indicators policies copy-review
  mapping catalogue experts`.split(/\s+/);
/** These users open every page between them, and the pages that their hospital does not use. Hospital A's node has only a part of the set-up page. */
const UNLISTED = {
  'hospital-a/senior': [], 'hospital-a/desk': [], 'hospital-a/reviewer': [], 'hospital-c/privacy': [], 'hospital-b/researcher': [],
  'hospital-b/chief': ['films'], 'hospital-b/admin': ['hl7'], 'regulator/regulator': [],
};

const [outputFile, shots, part] = process.argv.slice(2);
assert(shots, 'usage: node console_roles.mjs DEMO_OUTPUT_FILE SCREENSHOT_DIR [pages]');
const demo = await driveDemo(readFileSync(outputFile, 'utf8'), shots);
const { check, role } = demo;

/** The first screen says what Tessera is, and has every step of the three tours. The roles are below them. */
async function toursComeFirst(page, introduction, titles) {
  assert.deepEqual(await page.locator('.tour h3').allInnerTexts(), titles);
  await inFirstScreen(page.getByText(introduction), ...(await page.locator('.tour').locator('h3, li, button').all()));
  assert.equal(await page.locator('.tour, article').first().getAttribute('id'), 'retrieval');
}

async function pageOfRoles() {
  const page = await demo.openTour();
  const cards = async () => (await page.getByRole('article').allInnerTexts()).join('\n');
  await see(page, '值班专家');
  await toursComeFirst(page, '医联体内的医学影像共享系统', ['跨院调阅', '检查互认', '远程会诊']);
  assert.doesNotMatch(await cards(), /[a-z{}[\]]/);
  const offered = await page.locator('article form').evaluateAll(forms => forms.map(it => it.getAttribute('action')));
  assert.deepEqual(offered.sort(), demo.accounts.map(it => `${it.path}?zh`).sort(), 'every account is on a card');
  await check(page, 'demo-zh');
  await button(page, 'English').click();
  assert.doesNotMatch((await cards()).replace('示例质控医师', ''), /\p{sc=Han}|[{}[\]]|undefined/u);
  await toursComeFirst(page, 'shares medical images', ['Find images at other hospitals', 'Recognise a recent study', 'Read for another hospital']);
  await page.setViewportSize(PHONE.viewport);
  await page.getByText('User names and passwords').click();
  await check(page, 'demo-en-phone');
  await see(await newTab(button(page, 'Sign in at Regulator')), 'Most urgent first');

  const { origin, pathname } = new URL(demo.address);
  for (const base of [`${origin}/`, ...demo.nodes.map(node => node + pathname)]) {
    assert.doesNotMatch(await (await fetch(base)).text(), /值班专家/, base);
    assert(!(await fetch(`${base}hospital-b/doctor`, { method: 'POST', redirect: 'manual' })).headers.has('set-cookie'), base);
  }
}

async function patient() {
  const tour = await demo.openTour(PHONE);
  async function open(name, code) {
    const page = await newTab(link(tour, name));
    await field(page, '访问码').fill(code);
    await button(page, '进入').tap();
    return page;
  }
  const film = await open('云胶片', demo.film_code);
  await button(film, /^查看影像/).waitFor();
  await check(film, 'patient-film');
  await button(film, /^查看影像/).tap();
  await film.locator('.stage[data-quality]').waitFor();
  await check(film, 'patient-images');
  const page = await open('授权或撤回授权', demo.consent_code);
  await field(page, '医院').selectOption({ label: '测试东乡卫生院' });
  await button(page, '下一步').tap();
  await button(page, '同意授权').tap();
  const grant = page.getByRole('listitem').filter({ hasText: '测试东乡卫生院' });
  await see(grant, '生效中');
  await check(page, 'patient-consent');
  await button(grant, '撤回授权').tap();
  await button(page, '确认撤回').tap();
  await see(grant, '已撤回');
}

async function doctorWithoutConsent() {
  const page = await demo.enter('hospital-c/doctor', { ...DESKTOP, locale: 'en-GB' });
  await search(page, demo.consenting);
  await button(study(page, /测试县人民医院/), 'Open').click();
  await button(page, "Use the patient's consent instead").click();
  await see(page, "The patient's consent is needed");
  await check(page, 'refusal-en');
  await field(page, "Patient's consent code").fill(demo.code);
  await demo.openViewer(page, button(page, 'Submit code and open'), 'viewer');
}

/** Opens each tab, also those inside another. */
async function visitTabs(page, settled) {
  for (let index = 0; await settled(), index < (await page.getByRole('tab').count()); index++) {
    await page.getByRole('tab').nth(index).dispatchEvent('click');
  }
}

/** The driver reports any English. A mistyped ID makes each page that has a search show a refusal. */
async function everyPageInChinese() {
  const visited = new Set();
  for (const [path, unlisted] of Object.entries(UNLISTED)) {
    const page = await demo.enter(path);
    const listed = await page.locator('nav a').evaluateAll(links => links.map(it => it.hash.slice(2)));
    assert.deepEqual(listed.filter(it => unlisted.includes(it)), [], `the menu of ${path} has only functions in use`);
    for (const route of [...[...listed, 'account'].filter(it => !visited.has(it)), ...unlisted]) {
      visited.add(route);
      await page.evaluate(hash => void (window.location.hash = hash), `#/${route}`);
      await (route === 'account' ? page.getByRole('heading', { name: '我的账号' }) : page.locator(`nav a[aria-current][href="#/${route}"]`)).waitFor({ state: 'attached' });
      await demo.settled(page);
      if ((await page.getByRole('searchbox').count()) === 1) await search(page, 'resident:110101199001011234');
      await visitTabs(page, () => demo.settled(page));
    }
    await page.context().close();
  }
  assert.deepEqual([...RELEASED, 'department-day'].filter(it => !visited.has(it)), []);
}

await demo.run(part === 'pages' ? [everyPageInChinese] : [
  pageOfRoles,
  role('hospital-b/doctor', [clinical.compare, clinical.openAndMeasure, clinical.readEarlierReport]),
  role('hospital-b/nurse', [clinical.findHistory, clinical.registerFor('示例医师'), clinical.seeWaitingPatient]),
  role('hospital-a/desk', [clinical.registerFor('测试住院医师'), offices.issueCode, offices.issueFilm, offices.recordOptOut]),
  doctorWithoutConsent,
  role('hospital-c/doctor', [clinical.requestEmergency, clinical.readEarlierReport, clinical.breakGlass]),
  role('hospital-b/chief', [clinical.signEmergencyOnPhone, clinical.findHistory, clinical.readEarlierReport], PHONE),
  role('hospital-c/doctor', [clinical.acknowledgeCritical, clinical.printReport, clinical.openAndMeasure, clinical.requestEmergency], PHONE),
  role('hospital-b/chief', [clinical.findHistory, clinical.readEarlierReport, clinical.acceptAndSign]),
  role('hospital-a/resident', [clinical.seeWorklist, clinical.readEarlierReport, clinical.writeUrgentReport]),
  role('hospital-a/senior', [clinical.auditAndSign, clinical.seeDepartment, clinical.findHistory]),
  role('west-town/west.doctor', [clinical.acknowledgeCritical, clinical.printReport, clinical.registerAndCorrect]),
  role('hospital-a/technologist', [clinical.seeFailedCheck, clinical.seeWaitingPatient, clinical.importDisc]),
  role('hospital-a/reviewer', [offices.gradeFailure, offices.seeAlgorithmFinding, offices.drawForReview, offices.rectify, offices.exportIndicators]),
  patient,
  role('hospital-a/privacy', [offices.reviewEmergency, offices.traceAccess, offices.protectStudy]),
  role('hospital-b/researcher', [offices.openProjectStudy, offices.applyForProject, offices.deleteRecalled]),
  role('hospital-b/assessor', [offices.lookUp('查检查项目', '头颅CT平扫'), offices.lookUp('机构名录', /测试县人民医院/), offices.lookUp('会诊专家', '测试主任医师')]),
  role('hospital-a/security', [offices.readRules, offices.addUser, offices.disableUser]),
  role('hospital-b/admin', [offices.lookUp('检查系统运行', '其他节点'), offices.lookUp('检查备份', '尚未设置定时备份'), offices.addUserAcrossSessions, offices.agreeOnContract, offices.changePolicy]),
  role('hospital-a/admin', [offices.switchAllSites]),
  role('regulator/regulator', [offices.followFinding, offices.compareHospitals, offices.issueMonthlyReport]),
]);
