// Checks how series are described, ordered, windowed, paired and played, which prior is compared, and how a failure is explained: `node hanging.mjs`.

import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const cache = process.env.TESSERA_CACHE ?? join(homedir(), '.cache/tessera');
const modules = ['light/description', 'light/hanging', 'light/order', 'light/stack', 'light/windows', 'src/api/image_failure', 'src/pages/consultation/comparison'];
const stdin = { contents: modules.map(name => `export * from './${name}';`).join(''), resolveDir: fileURLToPath(new URL('../../node/console', import.meta.url)) };
const { outputFiles } = createRequire(join(cache, 'console/'))('esbuild').buildSync({ stdin, bundle: true, format: 'esm', write: false });
const { bestPair, causeOf, commonWindow, counterparts, describe, inOrder, layout, messageIn, nextComparison, priorToCompare, sideConflict, Stack, Windows } =
  await import(`data:text/javascript,${encodeURIComponent(outputFiles[0].text)}`);

const AXIAL = '1\\0\\0\\0\\1\\0';
const dx = (SeriesDescription, more) => ({ Modality: 'DX', SeriesDescription, ...more });
const slice = (Modality, SeriesDescription, more) => ({ Modality, SeriesDescription, ImageOrientationPatient: AXIAL, ...more });

// The description.
for (const [stated, expected] of [
  [dx('左膝', { Laterality: 'L', ImageLaterality: 'R' }), { side: 'R' }],
  [dx('', { Laterality: 'L', ImageLaterality: '' }), { side: 'L' }],
  [slice('MR', 'pd_tse_knee_RT', { FrameLaterality: 'U' }), { side: 'R', view: 'axial' }],
  [dx('右膝关节侧位'), { side: 'R', view: 'lateral' }],
  [dx('Knee L LAT'), { side: 'L', view: 'lateral' }],
  [dx('', { AcquisitionDeviceProcessingDescription: '踝关节正位(左)' }), { side: 'L', view: 'frontal' }],
  [dx('正位', { StudyDescription: '左腕关节正侧位' }), { side: 'L', view: 'frontal' }],
  [dx('膝关节正侧位', { StudyDescription: '双膝关节' }), { side: undefined, view: undefined, isPaired: true }],
  [dx('双膝正位'), { side: 'B' }],
  [dx('左右膝', { StudyDescription: '左膝' }), { side: undefined }],
  [dx('正位', { StudyDescription: '胸部+右膝' }), { side: undefined }],
  [dx('正位', { StudyDescription: '右膝', BodyPartExamined: 'CHEST' }), { side: undefined, isPaired: false }],
  [dx('胸部左侧位'), { side: undefined, view: 'lateral' }],
  [dx('髋关节左前斜位'), { side: undefined, view: 'oblique' }],
  [dx('L-SPINE', { ViewPosition: 'PA' }), { side: undefined, view: 'frontal' }],
  [{ Modality: 'MG', SeriesDescription: 'RMLO' }, { side: 'R', view: 'mediolateralOblique' }],
  [{ Modality: 'MG', ViewCodeSequence: [{ CodeMeaning: 'cranio-caudal' }] }, { side: undefined, view: 'craniocaudal' }],
  [slice('CT', '', { StudyDescription: '胸部CT（手术后）' }), { isPaired: false }],
  [slice('MR', 'T2', { BodyPartExamined: 'BREAST' }), { isPaired: false }],
  [dx('边缘增强'), { hasContrast: undefined }],
  [slice('CT', '5mm'), { hasContrast: undefined }],
  [slice('CT', '5mm', { StudyDescription: '胸部CT平扫' }), { hasContrast: false }],
  [slice('CT', '5mm', { StudyDescription: '胸部CT平扫+增强' }), { hasContrast: undefined }],
  [slice('CT', '5mm', { ContrastBolusAgent: 'NONE' }), { hasContrast: false }],
  [slice('CT', 'Non-Contrast', { ContrastBolusAgent: 'Iohexol' }), { hasContrast: false }],
  [slice('CT', '门脉期'), { hasContrast: true, contrastPhase: 'venous' }],
  [slice('MR', 'T1 FS+C', { EchoTime: '2,3' }), { hasContrast: true, echoTime: 2.3 }],
  [slice('MR', 'DWI', { SequenceName: '*ep_b1000t', EffectiveEchoTime: 80 }), { bValue: 1000, echoTime: 80 }],
]) {
  const described = describe(stated);
  assert.deepEqual(Object.fromEntries(Object.keys(expected).map(key => [key, described[key]])), expected, JSON.stringify(stated));
}

for (const [one, other, expected] of [['左膝', '右膝', 'different'], ['左膝', '左膝'], ['左膝', '膝', 'unknown'], ['膝', '膝', 'unknown'], ['双膝', '左膝'], ['胸部', '胸部']]) {
  assert.equal(sideConflict(describe(dx(one)), describe(dx(other))), expected, `${one} ${other}`);
}

// The layout.
const series = (images, stated) => ({ ...describe(stated), images });
const named = (Modality, images, ...names) => names.map(SeriesDescription => series(images, { Modality, SeriesDescription }));
const ct = (StudyDescription, BodyPartExamined) => [['定位像', 500, 50], ['smooth', 350, 40], ['sharp', 1200, -500]].map(([name, WindowWidth, WindowCenter]) =>
  series(60, slice('CT', name, { StudyDescription, BodyPartExamined, WindowWidth, WindowCenter })));

for (const [all, expected] of [
  [ct('胸部CT平扫'), 'sharp lung,smooth soft'],
  [ct('', 'CHEST').slice(0, 2), 'smooth lung,smooth soft'],
  [ct('头颅CT平扫', 'HEAD'), 'smooth brain,sharp bone'],
  [ct('上腹部CT'), 'smooth soft'],
  ...[['胸椎CT', 'CHEST'], ['股骨头CT'], ['头颅CTA'], ['肺动脉CT'], ['上腹部CT', 'CHEST'], ['']].map(it => [ct(...it), 'smooth']),
  [named('MR', 20, 'localizer', 'DWI_ADC', 'DWI', 'T1 FLAIR', 'T2 FLAIR', 'T2'), 'T2,T1 FLAIR,T2 FLAIR,DWI'],
  [named('DX', 1, '胸部侧位', '胸部正位'), '胸部正位,胸部侧位'],
  [named('MG', 1, 'L MLO', 'L CC', 'R MLO', 'R CC'), 'R CC,L CC,R MLO,L MLO'],
  [[...named('SR', 0, 'report'), ...named('US', 5, 'liver', 'kidney')], 'liver'],
  [named('SR', 0, 'report'), ''],
]) {
  assert.equal(layout(all).map(it => `${it.series.name} ${it.window ?? ''}`.trim()).join(), expected);
}

// The pair, as indexes.
const knees = (...sides) => sides.map(ImageLaterality => series(1, dx('膝关节', { ImageLaterality })));
const echoes = (...times) => times.map(EchoTime => series(20, slice('MR', '', { EchoTime })));
for (const [current, prior, expected] of [
  [ct('胸部CT').slice(1), ct('Chest').slice(1), [1, 1]],
  [knees('R', 'L'), knees('L', 'R'), [0, 1]],
  [knees('', 'L'), knees('', 'L'), [1, 1]],
  [knees('R'), knees('L', ''), [0, 1]],
  [named('DX', 1, '右膝侧位', '右膝正位'), named('CR', 1, '左膝正位', '右膝正位', '右膝侧位'), [1, 1]],
  [named('CT', 60, '静脉期'), named('CT', 60, '平扫', 'Arterial', 'Portal Venous'), [0, 2]],
  [echoes(90), echoes(10, undefined, 110), [0, 2]],
]) {
  const [one, other] = bestPair(current, prior);
  assert.deepEqual([current.indexOf(one), prior.indexOf(other)], expected);
}

// The order. Each attribute has a value for each image, and the images' UIDs are their letters.
function images(levels, attributes = {}) {
  return levels.map((level, at) => {
    const own = Object.fromEntries(Object.entries(attributes).map(([keyword, values]) => [keyword, values[at]]));
    const description = describe(slice('MR', '', { InstanceNumber: at + 1, PhotometricInterpretation: 'MONOCHROME2', ...own }));
    return { uid: 'abcdefghij'[at], frame: 1, position: level === null ? null : [0, 0, level], description };
  });
}

const TWICE = [0, 5, 10, 0, 5, 10];
const ALTERNATING = [0, 0, 5, 5, 10, 10];
const RESTARTING = { InstanceNumber: [1, 2, 3, 1, 2, 3] };
for (const [name, levels, attributes, expected] of [
  ['downwards', [9, 6, 3, 0], { AcquisitionNumber: [1, 1, 2, 2] }, 'abcd'],
  ['two thicknesses', [0, 2, 7, 12], {}, 'abcd'],
  ['interleaved', [0, 6, 3, 9], { AcquisitionTime: ['1', '2', '3', '4'] }, 'acbd'],
  ['shuffled, with a gap', [6, 3, 12, 0], {}, 'cabd'],
  ['an echo time that drifts', [0, 6, 3, 9], { EchoTime: [81, 80, 82, 80] }, 'acbd'],
  ['restart, by acquisition', TWICE, { ...RESTARTING, AcquisitionNumber: [2, 2, 2, 1, 1, 1] }, '1def 2abc'],
  ['restart, by time', TWICE, { ...RESTARTING, AcquisitionTime: ['101040', '101041', '101042', '101010', '101011', '101012'] }, '1def 2abc'],
  ['restart, by temporal position', TWICE, { ...RESTARTING, TemporalPositionIdentifier: [10, 10, 10, 9, 9, 9] }, '1def 2abc'],
  ['restart, and nothing else', TWICE, RESTARTING, '1abc 2def'],
  ['an acquisition for each slice', TWICE, { AcquisitionNumber: [1, 2, 3, 4, 5, 6] }, '1abc 2def'],
  ['shifted phases', [0, 5, 10, 2, 7, 12], {}, '1abc 2def'],
  ['a longer second phase', [5, 10, 15, 0, 5, 10, 15, 20], {}, '1abc 2defgh'],
  ['passes that meet', [0, 5, 10, 10, 15, 20], {}, 'abc def'],
  ['position by position', ALTERNATING, {}, '1ace 2bdf'],
  ['echoes', ALTERNATING, { EchoTime: [4.6, 2.3, 4.6, 2.3, 4.6, 2.3] }, 'bdf ace'],
  ['b-values', ALTERNATING, { DiffusionBValue: [0, 800, 0, 800, 0, 800] }, 'ace bdf'],
  ['magnitude and phase', [0, 0, 5, 5], { ImageType: ['M', 'P', 'M', 'P'].map(kind => `ORIGINAL\\PRIMARY\\${kind}`) }, 'ac bd'],
  ['both sides', [0, 0, 5, 5], { ImageLaterality: ['R', 'L', 'R', 'L'] }, 'ac bd'],
  ['a gated cine', [0, 0, 5, 5], { CardiacNumberOfImages: [2, 2, 2, 2], TriggerTime: [40, 0, 0, 40] }, 'ba cd'],
  ['a scout first', [0, 0, 6, 3, 9], { ImageOrientationPatient: ['1\\0\\0\\0\\0\\-1', AXIAL, AXIAL, AXIAL, AXIAL] }, 'abdce'],
  ['no positions', [null, null, null], { InstanceNumber: [3, 1, 2] }, 'bca'],
  ['no positions, restart', [null, null, null, null], { InstanceNumber: [1, 2, 1, 2], AcquisitionNumber: [1, 1, 2, 2] }, 'abcd'],
]) {
  const ordered = inOrder(images(levels, attributes).reverse());
  const shown = ordered.map(({ uid, stack, phase }, at) => (stack === ordered[at - 1]?.stack ? uid : ` ${phase?.number ?? ''}${uid}`));
  assert.equal(shown.join('').trim(), expected, name);
}

// The images that may stand beside the leader's last one, while the other pane shows its first.
for (const [name, leader, follower, expected] of [
  ['the same phase', images(TWICE), images(TWICE), 'def'],
  ['no phase to follow', images([0, 5, 10]), images(TWICE), 'abc'],
  ['the same echo', images([0], { EchoTime: [4.8] }), images([0, 0], { EchoTime: [2.3, 4.6] }), 'b'],
  ['the same side', images([null, null], { Laterality: ['L', 'R'] }), images([null, null], { Laterality: ['R', 'L'] }), 'a'],
]) {
  const others = inOrder(follower);
  const eligible = counterparts(inOrder(leader).pop(), others, 0);
  assert.equal(others.filter((_, at) => eligible[at]).map(image => image.uid).join(''), expected, name);
}

// The window.
const windowed = images(ALTERNATING, { EchoTime: [10, 90, 10, 90, 10, 90], WindowCenter: [1, 2, 3, 4, 5, 6], WindowWidth: [9, 9, 9, 9, 9, 9] });
const windows = new Windows();
windows.learn(windowed);
assert.deepEqual(windowed.map(image => windows.of(image)[0]), [3, 4, 3, 4, 3, 4]);
assert.deepEqual(commonWindow('PT', [[50, 100], [5000, 10_000], [60, 80]]), [100, 200]);
assert.deepEqual(commonWindow('CT', [[0, 2000], [500, 3000]]), [500, 3000]);

// A clip, on a simulated clock whose timers fire `lateMs` late. Returns the frame on the screen after that time.
function frameAfter(ms, { frameMs, lateMs = 0 }) {
  let now = 0;
  let timer;
  performance.now = () => now;
  globalThis.window = { setTimeout: (action, delay) => void (timer = { action, at: now + Math.max(delay, 0) + lateMs }) };
  const picture = { quality: 'original', bytes: 1, legend: { frame_ms: frameMs } };
  const frames = { get: () => picture, request() {}, failures: new Map(), tookMs: { original: 0, draft: Infinity } };
  const slices = Array.from({ length: 100 }, (_, at) => ({ uid: 'clip', frame: at + 1 }));
  const pane = { needs: () => ({}), draw() {}, onPlayed() {} };
  const stack = new Stack({ list: () => new Promise(() => {}) }, { examples: [], slices }, frames, pane);
  stack.togglePlay();
  while (timer.at <= ms) {
    now = timer.at;
    timer.action();
  }
  delete performance.now;
  delete globalThis.window;
  return stack.shown.slice.frame;
}

for (const [name, clip, expected] of [
  ['25 frames a second', { frameMs: 40 }, 26],
  ['50 frames a second', { frameMs: 20 }, 51],
  ['no stated rate', {}, 11],
  ['late timers do not add up', { frameMs: 40, lateMs: 10 }, 26],
  ['a slow computer, which last draws at 960 ms, leaves out frames', { frameMs: 20, lateMs: 40 }, 49],
]) {
  assert.equal(frameAfter(1010, clip), expected, name);
}

// Why a request has failed.
for (const [status, contentType, body, expected] of [
  [500, 'text/plain; charset=utf-8', "cannot serve the object: it is damaged on this node's disk (pack 5)\n", 'lightDamaged'],
  [500, 'text/plain', "cannot read the archive; see the node's log", 'lightFailed'],
  [502, 'text/html', '<h1>Bad Gateway</h1>', 'lightNotArrived'],
  [404, null, '', 'lightAbsent'],
  [0, null, '', 'lightUnreachable'],
]) {
  assert.equal(causeOf({ status, message: messageIn(contentType, body) }), expected, `${status} ${body}`);
}
assert.equal(messageIn('text/html', '<h1>Bad Gateway</h1>'), '', "a proxy's page is not the node's message");

// The prior. Its UID is its place in the node's ranking.
const PASSED = { result: 'pass' };
const FAILED = { result: 'fail' };
for (const [assessments, second, expected] of [
  [[], {}, '0'],
  [[PASSED, PASSED], {}, '0'],
  [[undefined, PASSED], {}, '1'],
  [[FAILED], {}, '1'],
  [[{ result: 'fail', grade: 'B' }, PASSED], {}, '0'],
  [[{ result: 'pass', grade: 'D' }, FAILED], {}, undefined],
  [[FAILED, PASSED], { here: false }, undefined],
  [[undefined, PASSED], { modality: 'DX+SR' }, '0'],
]) {
  const studies = [['main'], ['0'], ['1', second]].map(([uid, own]) => ({ study_uid: uid, here: true, objects: 9, modality: 'CT+SR', ...own }));
  assert.equal(priorToCompare({ studies, priors: { comparison: '0', relevant: ['0', '1'], differing: [] } }, uid => assessments[uid]), expected);
}

// The prior as the lookup goes on. Each step is the lookup's state or its assessments, and a withheld prior is in brackets.
for (const [name, lookups, hasBegun, expected] of [
  ['it passed', ['pending', [PASSED]], true, '(0) 0'],
  ['it failed', ['pending', [FAILED, PASSED]], true, '(0) 1'],
  ['both failed', ['pending', [FAILED, FAILED]], true, '(0) -'],
  ['unchecked, before the reader begins', ['pending', [undefined, PASSED]], false, '(0) 1'],
  ['unchecked, after the reader has begun', ['pending', [undefined, PASSED]], true, '(0) 0'],
  ['no answer', ['pending', 'unavailable', [FAILED, PASSED]], false, '(0) - 1'],
  ['a second lookup', ['pending', [FAILED, PASSED], 'pending', 'unavailable'], false, '(0) 1 1 1'],
  ['a second lookup after both failed', ['pending', [FAILED, FAILED], 'pending'], false, '(0) - (0)'],
]) {
  const studies = ['main', '0', '1'].map(uid => ({ study_uid: uid, here: true, objects: 9, modality: 'CT' }));
  const of = { studies, priors: { comparison: '0', relevant: ['0', '1'], differing: [] } };
  let comparison = { isWithheld: false };
  const shown = lookups.map((lookup, step) => {
    const isAnswered = Array.isArray(lookup);
    const history = { state: isAnswered ? 'answered' : lookup, assessmentOf: uid => (isAnswered ? lookup[uid] : undefined) };
    comparison = nextComparison(of, history, comparison, hasBegun && step > 0);
    return comparison.isWithheld ? `(${comparison.prior})` : comparison.prior ?? '-';
  });
  assert.equal(shown.join(' '), expected, name);
}
