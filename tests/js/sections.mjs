// Checks how a report's text is divided and ordered: `node sections.mjs`.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { join } from 'node:path';

const source = readFileSync(new URL('../../node/console/portal/sections.ts', import.meta.url), 'utf8');
const cache = process.env.TESSERA_CACHE ?? join(homedir(), '.cache/tessera');
const { code } = createRequire(join(cache, 'console/'))('esbuild').transformSync(source, { loader: 'ts' });
const { followsFindings, isSignedBy, sectionsOf, withFiles } = await import(`data:text/javascript,${encodeURIComponent(code)}`);

const archive = readFileSync(new URL('../../node/archive/src/reports.rs', import.meta.url), 'utf8');
const [, retraction] = /const FINDING_WITHDRAWN: &str =\s*"(.*)";/.exec(archive);

const DIVIDED = [
  [`${retraction}\n危急值：气胸\n结论：气胸。`, { retraction, doubted: '气胸', impression: '气胸。' }],
  [`【已删除】\n${retraction}\n危急值：气胸`, { retraction, banner: '【已删除】', doubted: '气胸' }],
  ['【已删除】\n危急值：气胸', { banner: '【已删除】', critical: '气胸' }],
  ['影像所见：结节影。\r\n诊断意见：结节。\r\n建议：随访。', { impression: '结节。', advice: '随访。', findings: '结节影。' }],
  ['检查所见：结节影。印象：结节，建议随访。', { impression: '结节，建议随访。', findings: '结节影。' }],
  ['【所见】结节影。【印  象】结节。建议：随访。', { impression: '结节。', advice: '随访。', findings: '结节影。' }],
  ['一、影像表现\n肝脏：正常。\n二、影像诊断\n1. 结节。\n2. 建议：随访。', { impression: '1. 结节。\n2. 建议：随访。', findings: '肝脏：正常。' }],
  // From an HIS.
  ['影像所见:\n结节影。\n\n诊断意见:\n1. 结节。\n2. 气肿。\n报告医师：王  审核医师：李', { impression: '1. 结节。\n2. 气肿。', findings: '结节影。', other: '报告医师：王\n审核医师：李' }],
  ['姓名：测试\n诊断：肺癌？\n所见：结节影。\n诊断：炎症。', { impression: '炎症。', findings: '结节影。', other: '姓名：测试\n诊断：肺癌？' }],
  ['双肺纹理清晰。\n结论：未见异常。', { impression: '未见异常。', other: '双肺纹理清晰。' }],
  ['诊断意见:\n未见异常。\n\n年龄:\n5', { impression: '未见异常。', other: '年龄:\n5' }],
  ['诊断意见:\n1. 肺炎。\n\nAge:\n3 d\n2. 气胸。', { impression: '1. 肺炎。\n2. 气胸。', other: 'Age:\n3 d' }],
  ['诊断意见:\n年龄：5岁\n骨龄：7岁', { impression: '年龄：5岁\n骨龄：7岁' }],
  // Structured reports.
  [
    '更正说明\n  诊断意见：左改右\n\n危急值记录\n  气胸\n\n病史\n  外院CT。诊断意见：正常\n\n影像所见\n  气体。\n    压缩。\n\n诊断意见\n  右侧气胸。\n\n建议\n  引流。\n备注: 王',
    { critical: '气胸', correction: '诊断意见：左改右', impression: '右侧气胸。', advice: '引流。', findings: '气体。\n  压缩。', other: '病史\n  外院CT。诊断意见：正常\n备注: 王' },
  ],
  ['影像所见\n  结节影。\n\n诊断意见\n  结节。\n备注:\n报告医师：王 县医院', { impression: '结节。', findings: '结节影。', other: '报告医师：王 县医院' }],
  ['Findings\n  Finding: Mass.\n  Finding: Cyst.\n\nImpressions\n  Tumour.', { impression: 'Tumour.', findings: 'Mass.\n  Finding: Cyst.' }],
  ['Clinical impression: flu\nFINDINGS: Clear.\nIMPRESSION: Normal.', { impression: 'Normal.', findings: 'Clear.', other: 'Clinical impression: flu' }],
  ['诊断意见：未见骨折。\n补充报告：\n诊断意见：肋骨骨折。', { addendum: '诊断意见：肋骨骨折。', impression: '未见骨折。' }],
  ['诊断意见：结节。\n危急值：无', { impression: '结节。', other: '危急值：无' }],
  ['所见：气体。\n危急值：无脉，张力性气胸', { critical: '无脉，张力性气胸', findings: '气体。' }],
  ['【已删除】\n【危急值已撤回】\n所见：结节影。\n结论：结节。', { banner: '【已删除】\n【危急值已撤回】', impression: '结节。', findings: '结节影。' }],
  ['【该检查已在 PACS 中删除】\n所见：结节影。\n结论：结节。', { banner: '【该检查已在 PACS 中删除】', impression: '结节。', findings: '结节影。' }],
  ['所见：\n\t左\t右\n结论：\t有\t无\n印象：左肾结石。', { impression: '左肾结石。', findings: '\t左\t右\n结论：\t有\t无' }],
];
const WHOLE = [
  '双肺未见异常。',
  '结节较前增大。\n建议：增强CT。',
  '临床诊断：肺癌？\n影像所见：结节影。\n诊断意见：',
  '胸部\n影像所见：结节影。\n诊断意见：结节。\n腹部\n影像所见：正常。\n诊断意见：未见异常。',
  '病史：去年CT。诊断意见：正常。\n影像所见：结节影。\n诊断意见：结节。',
];

const shown = text => sectionsOf(text).map(section => [section.kind, section.text]);
for (const [text, expected] of DIVIDED) assert.deepEqual(shown(text), Object.entries(expected), text);
for (const text of WHOLE) assert.deepEqual(shown(text), [['other', text]]);
assert.deepEqual(shown(' \n'), []);

// What is no finding has a heading of its own after the findings, and only there.
for (const [text, expected] of [['病史：咳嗽。\n所见：结节影。\n结论：结节。', ['other']], ['双肺纹理清晰。\n结论：未见异常。', []], ['双肺未见异常。', []]]) {
  const sections = sectionsOf(text);
  assert.deepEqual(sections.filter(section => followsFindings(section, sections)).map(section => section.kind), expected, text);
}

for (const [text, author, expected] of [
  ['备注:\n报告医师：王明 县医院\n审核医师：李华 县医院', '王明', true],
  ['报告医师：王明华', '王明', false],
  ['审核医师：王明', '王明', false],
  ['报告医师：', '', false],
]) {
  assert.equal(isSignedBy(text, author), expected, text);
}

// Whatever the arrangement, only headings go missing.
const PIECES = ['影像所见：', '诊断意见', '【建议】', '危急值:', '病史：', '补充报告：', '诊断：', '\n', '\n  ', '。', '\t', ' '];
let seed = 1;
const random = bound => (seed = (seed * 48_271) % 2_147_483_647) % bound;
for (let round = 0; round < 3000; round++) {
  const text = Array.from({ length: 14 }, (_, at) => (random(3) ? PIECES[random(PIECES.length)] : `<${at}>`)).join('');
  const words = written => (written.match(/<\d+>/g) ?? []).sort();
  assert.deepEqual(words(sectionsOf(text).map(section => section.text).join()), words(text), JSON.stringify(text));
}

// A document is its format and its time.
for (const [documents, expected] of [
  ['pdf:1 text:1', 'text:1+pdf:1'],
  ['text:1 pdf:1 pdf:1', 'text:1+pdf:1+pdf:1'],
  ['pdf:2 text:1', 'pdf:2+pdf:2 text:1'],
  ['text:1 text:1 pdf:1', 'text:1 text:1 pdf:1+pdf:1'],
]) {
  const all = documents.split(' ').map(name => ({ name, format: name.split(':')[0], time: name.split(':')[1] }));
  assert.equal(withFiles(all).map(({ report, files }) => [report, ...files].map(({ name }) => name).join('+')).join(' '), expected);
}
