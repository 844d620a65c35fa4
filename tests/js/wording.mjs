// Checks how the editor compares and merges texts, and fills in templates: `node wording.mjs`.

import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const resolveDir = fileURLToPath(new URL('../../node/console/src/pages/consultation', import.meta.url));
const cache = process.env.TESSERA_CACHE ?? join(homedir(), '.cache/tessera');
const [bundle] = createRequire(join(cache, 'console/'))('esbuild')
  .buildSync({ stdin: { contents: "export * from './wording';", resolveDir }, bundle: true, format: 'esm', write: false }).outputFiles;
const { compare, fieldsOf, fill, merge, outdatedLines, withMeasured } = await import(`data:text/javascript,${encodeURIComponent(bundle.text)}`);

const SIGNS = { same: '=', removed: '-', added: '+' };
const LONG = '未见异常。'.repeat(1000);

for (const [before, after, changes, merged] of [
  ['', '', '', ''],
  ['', '气胸', '+气胸', '气胸'],
  ['结节。积液。', '结节。', '=结节。-积液。', '结节。积液。'],
  ['左肺12mm', '右肺12.5mm', '-左+右=肺-12+12.5=mm', '左肺12mm\n右肺12.5mm'],
  [LONG, `${LONG}气胸。`, `=${LONG}+气胸。`, `${LONG}气胸。`],
]) {
  assert.equal(compare(before, after).map(it => SIGNS[it.kind] + it.text).join(''), changes);
  assert.equal(merge(before, after), merged);
}

for (const [template, fields, filled] of [
  ['{侧}肺，{侧:左|右}侧', { 侧: ['左', '右'] }, '右肺，右侧'],
  ['｛侧：左｜右｝{长径}mm', { 侧: ['左', '右'], 长径: [] }, '右___mm'],
  ['{有|无}{}{', { '有|无': ['有', '无'] }, '___{}{'],
]) {
  assert.deepEqual(Object.fromEntries(fieldsOf(template)), fields);
  assert.equal(fill(template, new Map([['侧', '右']])), filled);
}

const [OLD, NEW, OTHER] = ['序列 1 第 3 幅：35.0 mm。', '序列 1 第 3 幅：72.1 mm。', '序列 1 第 4 幅：2.1 mm。'];
for (const [before, after, outdated] of [
  ['', NEW, []],
  [`${OLD}\n无积液。`, `${NEW}\n无积液。`, []],
  [`${OLD}\n${NEW}`, NEW, []],
  [OTHER, `${OTHER}\n${NEW}`, [OTHER]],
  [`${OLD}有毛刺。`, `${OLD}有毛刺。\n${NEW}`, [`${OLD}有毛刺。`]],
  ['Series 1, image 2: 5.0 mm.', `Series 1, image 2: 5.0 mm.\n${NEW}`, ['Series 1, image 2: 5.0 mm.']],
]) {
  assert.equal(withMeasured(before, [NEW], ['72.1 mm']), after);
  assert.deepEqual(outdatedLines(after, ['72.1 mm']), outdated);
}
