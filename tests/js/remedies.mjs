// Checks the study that a patient's page opens, the steps that it offers after a refusal, and what the walks reject on a Chinese page: `node remedies.mjs`.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { faultIn } from './english.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const cache = process.env.TESSERA_CACHE ?? join(homedir(), '.cache/tessera');
const stdin = { contents: "export * from './pages/patients/remedies'; export * from './pages/patients/care'; export * from './pages/patients/relevant'; export * from './i18n/terms';", resolveDir: join(root, 'node/console/src') };
const alias = { catalogue: join(root, 'federation/site/messages') };
const [bundle] = createRequire(join(cache, 'console/'))('esbuild').buildSync({ stdin, alias, nodePaths: [join(cache, 'console/node_modules')], bundle: true, format: 'esm', write: false }).outputFiles;
const { REMEDIES_BY_CODE, TERMS, isNotShared, isUnreachable, mostRelevant, remediesFor, wouldEncounterHelp } = await import(`data:text/javascript,${encodeURIComponent(bundle.text)}`);
const catalogue = ['errors', 'messages'].map(name => readFileSync(join(root, `federation/site/messages/${name}.txt`), 'utf8')).join('\n');
const isKnown = code => code in TERMS.reason || catalogue.includes(`\n${code} | `);

const DOCTOR = { isTreating: true, lacksEncounter: true, mayEnterCode: true, mayBreakGlass: true };
const NURSE = { isTreating: false, lacksEncounter: false, mayEnterCode: true, mayBreakGlass: false };

/** A message of this node comes as its English, without a code. */
function refused(...codes) {
  assert(codes.every(isKnown), codes.join());
  const english = code => catalogue.split(`\n${code} | `)[1].split(' | ')[0].replace(/\{(word|text)\}/g, '1f');
  const message = code => english(code).replace('{phrase}', code.startsWith('health') ? 'to lift it, the patient must ask its custodian, 甲' : english('access.patient_revoked_consent_at'));
  return { code: 'holder.denied', refusal: { reasons: codes.map(code => (code.includes('.') ? { message: message(code) } : { code })) } };
}

for (const [problem, user, expected] of [
  [refused('no-basis'), DOCTOR, 'encounter code emergency'],
  [refused('no-basis'), { ...DOCTOR, lacksEncounter: false }, 'code emergency'],
  [refused('no-basis'), { ...DOCTOR, isRestricted: true }, 'code emergency'],
  [refused('no-basis'), NURSE, 'code'],
  [refused('no-basis', 'grant-ended'), DOCTOR, 'encounter code emergency'],
  [refused('no-basis', 'grant-revoked'), DOCTOR, 'code emergency'],
  [refused('no-basis', 'grant-uncertified'), NURSE, 'retry code'],
  [refused('no-basis', 'access.patient_withdrew_consent_at'), DOCTOR, 'lift emergency'],
  [refused('no-basis', 'grant-uncertified', 'health.denial_in_custody'), NURSE, 'lift'],
  [refused('no-basis', 'access.denial_applies_until_revocation'), DOCTOR, 'retry emergency'],
  [refused('no-basis', 'stale'), DOCTOR, 'emergency'],
  [refused('stale'), DOCTOR, 'retry emergency'],
  [refused('identity-conflict'), DOCTOR, 'study-code'],
  [refused('fetch-limit'), DOCTOR, 'emergency'],
  [refused('withdrawn'), DOCTOR, ''],
  [refused('pacs-unavailable'), DOCTOR, 'retry'],
  [refused('access.opted_out', 'access.patient_withdrew_consent_at'), DOCTOR, 'lift emergency'],
  [refused('requests.to_allow_again_patient'), DOCTOR, 'code emergency'],
  [{ code: 'disclosure.holder_unreachable' }, DOCTOR, 'retry'],
  [{ code: 'policy.lookup_denied' }, { ...DOCTOR, lacksEncounter: false }, 'encounter emergency'],
  [{ code: 'policy.lookup_denied' }, NURSE, 'doctor'],
  [{ code: 'policy.look_budget_used' }, DOCTOR, 'colleague code'],
  [{ code: 'policy.foreign_patient_id' }, NURSE, 'colleague code'],
  [{ code: 'disclosure.opted_out' }, DOCTOR, 'lift emergency'],
  [{ code: 'of.a_later_release' }, DOCTOR, 'retry emergency'],
  [{ code: 'of.a_later_release' }, { ...DOCTOR, isOwn: true }, 'retry'],
]) assert.equal(remediesFor(problem, user).join(' '), expected, JSON.stringify([problem, user]));

const studies = [{ site: 'a', study_uid: '1', not_shared: true }, { site: 'a', study_uid: '2' }, { site: 'b', study_uid: '3', needs_consent: true }];
const care = { studies, hasEncounterAccess: true, purpose: 'treatment' };
assert.deepEqual(['1', '2', '3', undefined].map(uid => isNotShared(care, { site: 'a', uid })), [true, false, false, false]);
assert.deepEqual(['a', 'b'].map(site => wouldEncounterHelp(care, { site })), [true, false]);

const failedBy = code => ({ code: 'disclosure.transfer_failed', coded_message: { parameters: [{ code, parameters: [] }] } });
for (const [cause, expected] of [['access.holder_cannot_reached', true], ['access.timed_out_waiting_for', true], ['access.opted_out', false]]) {
  assert(isKnown(cause), cause);
  assert.equal(isUnreachable(failedBy(cause)), expected, cause);
}

const listed = (site, study_date, more) => ({ site, study_date, study_uid: site, record: site, modalities: ['CT'], assessment: { items: [{}] }, ...more });
const reported = listed('old', '2025-01-01', { modalities: ['CT', 'SR'] });
for (const [newest, absent, expected] of [
  [{}, [], 'new'],
  [{ not_shared: true }, [], 'old'],
  [{ needs_consent: true }, [], 'old'],
  [{ needs_consent: true }, ['old'], 'new'],
  [{}, ['new'], 'old'],
  [{ copy_here: true }, ['new'], 'new'],
]) assert.equal(mostRelevant([reported, listed('new', '2026-01-01', newest)], [], [], absent).site, expected, JSON.stringify([newest, absent]));

assert.deepEqual(Object.keys(TERMS.reason).filter(it => !REMEDIES_BY_CODE.has(it)), [], 'every reason has its row in remedies.ts');
assert.deepEqual([...REMEDIES_BY_CODE.keys()].filter(it => !isKnown(it)), [], 'remedies.ts has only codes that exist');

for (const [text, expected] of [
  ['the study is gone', 'an English sentence'],
  ['检查 2.25.103', 'a UID'],
  ['（1.2.840.10008.5.1）', 'a UID'],
  ['会诊 a60198270b8a2c708d3efadd59893cb7：接诊', 'a hash'],
  ['06 其他', 'a reason number'],
  ['状态：pending', 'the English word "pending"'],
  ['no-basis', 'the English word "no"'],
  ...['胸部 CT，层厚 5 mm，12 kB', '来自 127.0.0.1', '000000195204140009', '测试医院 (county)', '请执行 `tessera repair`', '[portal] 的 public_url'].map(text => [text, undefined]),
]) assert.equal(faultIn(text, new Set(['county'])), expected, text);
