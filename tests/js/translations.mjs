// Checks the message catalogue and the console's dictionaries against the server's source: `node translations.mjs`.

import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { codesIn, serverTexts, shapeOf, templatesIn, textsIn } from './server_texts.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const cache = process.env.TESSERA_CACHE ?? join(homedir(), '.cache/tessera');
const catalogue = join(root, 'federation/site/messages');
const contents = ['catalogue', 'decode', 'message', 'tables', 'terms', 'text'].map(name => `export * from './${name}';`).join('');
const [bundle] = createRequire(join(cache, 'console/'))('esbuild')
  .buildSync({ stdin: { contents, resolveDir: join(root, 'node/console/src/i18n') }, alias: { catalogue }, bundle: true, format: 'esm', write: false }).outputFiles;
const { COLUMNS, ERRORS, MESSAGES, TERMS, TEXT, chinese: fromCode, hasEnglish, inChinese, rowsOf, tableInChinese, withNotes } = await import(`data:text/javascript,${encodeURIComponent(bundle.text)}`);

/** Only programs get these errors. */
const FOR_PROGRAMS = /^(cds|fhir|intake)\./;
/** One sentence serves all errors of these areas. */
const ALIKE = /^(storage|lookup|request)\./;
const PARSED_COUNT = 77;
const SAMPLES = { count: '7', seconds: '7', millis: '7', phrase: 'retry later', refusal: 'retry later', list: 'sex', known: 'added', text: 'X', word: 'X' };

const CASES = [
  ['3 objects are quarantined: list, release or discard them with `tessera quarantine`', '有 3 个影像文件被隔离，请到“隔离区”放行或丢弃'],
  ['2 consultations are overdue; see `tessera consult list` or the console', '有 2 例会诊已超时，请查看会诊列表'],
  ['the continuous copy nas failed: Permission denied (os error 13)', '持续副本 nas：失败：没有权限（系统错误 13）'],
  ["line 4: column name: the cell is empty; write the item's name", '第 4 行：name 列：单元格为空，请填写项目名称'],
  ['PID-7: the birth date was ignored; write it as YYYYMMDD', 'PID-7：已忽略出生日期，格式应为 YYYYMMDD'],
  ['invalid identifier: the check digit is wrong. Export the column as text', '证件号无效：校验位不正确。请将该列按文本导出'],
  [
    "this node's disk is damaged: cannot read images whose studies are being identified (pack 1 at byte 32: the envelope is unreadable (object blake3:67)); it is neither shown nor sent. Run `tessera repair`, or resend it from its device or PACS, or import its file",
    '磁盘损坏，无法读取尚在确定所属检查的影像（影像包 1 第 32 字节处：附加信息无法读取，对象 blake3:67），已停止显示和发送。请运行 `tessera repair`，或从设备、PACS 重发，或重新导入',
  ],
  ['wrong code from 10.0.0.8; now locked', '访问码错误，来自 10.0.0.8；已锁定'],
  ['from county for treatment, prefetched', `来自 county，用途：${TERMS.purpose.treatment[1]}，预先调取`],
  ['for treatment: no-basis: any wording: of any release', `用途：诊疗。${TERMS.reason['no-basis'][1]}`],
  ['released 1f on the patient: 结案', '解除封存 1f，该患者：结案'],
  ['case 1f at county: fell, name, $& {1}', '向 county 紧急调阅（1f）：fell, name, $& {1}'],
  ...['', 'constructor', 'an unknown cause, kept whole; for now x', 'a, '.repeat(1300)].map(text => [text, text]),
];

const faults = [];
const expect = (holds, fault) => holds || faults.push(fault);
const placeholders = text => [...new Set(text.match(/\{\w+\}/g))].sort().join();

assert.deepEqual(textsIn('warn!("for the log"); Error::refused(format!("a new {thing} here"))'), ['a new {thing} here']);
assert.deepEqual(codesIn('#[strum(prefix = "a.")]\nenum A {\n    NewCode(u8),\n}'), ['a.new_code']);
assert.deepEqual(templatesIn('message!("{a}: {}", message!("to {b}")); format!("at {c}")'), ['to {b}']);

const { codes, columns, required, strings, templates, texts } = serverTexts(root);
const [messages, commands, indirect, errors] = ['messages', 'commands', 'indirect', 'errors'].map(name => rowsOf(readFileSync(join(catalogue, `${name}.txt`), 'utf8')));
const repeated = values => values.filter((it, at) => values.indexOf(it) !== at);
const shapesOf = (...files) => files.flat().map(([, english = '']) => shapeOf(english));
const [rows, used] = [[messages, commands, indirect, errors].flat(), new Set(strings.map(shapeOf))];
const [forAll, forCommands] = [new Set(shapesOf(messages, indirect)), new Set(shapesOf(commands))];
const isKnown = (path, text) => forAll.has(shapeOf(text)) || (/^node\/(src\/|member\/src\/(databases|export|founding|moving|backup\/(re|source))|member\/src\/recovery|base\/src\/home|gateways\/src\/web_files)/.test(path) && forCommands.has(shapeOf(text)));
const pages = join(root, 'node/console/src');
const scripts = readdirSync(pages, { recursive: true }).filter(it => /\.tsx?$/.test(it)).map(it => readFileSync(join(pages, it), 'utf8')).join();
for (const it of [...repeated(rows.map(([code]) => code)), ...repeated(shapesOf(messages, commands))]) faults.push(`the catalogue has ${it} twice`);
for (const [code, english] of [...messages, ...commands]) expect(used.has(shapeOf(english)), `${code} is unused: delete it, or move it to indirect.txt if a release stored or sends it`);
for (const [code] of errors) expect(codes.includes(code) || strings.includes(code) || scripts.includes(`'${code}'`) || code.endsWith('*'), `the error ${code} is unused`);
for (const { path, text } of templates) expect(isKnown(path, text), `${path}: the catalogue lacks ${JSON.stringify(shapeOf(text))}`);
for (const [code, english = '', chinese = '', ...rest] of rows) {
  let position = 0;
  expect(english && !rest.length && /[^ -~]/.test(chinese), `${code} needs one English and one Chinese text`);
  expect(placeholders(english.replace(/\{\w+\}/g, () => `{${++position}}`)) === placeholders(chinese), `${code} loses a parameter`);
}

// A template has its code if a macro makes it or `Message::entry` names it. The others are pinned, by reason.
const made = new Set([...templates.map(it => it.text), ...required].map(shapeOf));
const parsed = messages.filter(([code, english]) => english.includes('{') && !made.has(shapeOf(english)) && !strings.includes(code)).map(([code]) => code);
const pinned = readFileSync(new URL('parsed_templates.txt', import.meta.url), 'utf8').replace(/^#.*/gm, '').match(/\S+/g);
for (const code of parsed) expect(pinned.includes(code), `${code} is sent without its code: make it with message!`);
for (const code of pinned) expect(parsed.includes(code), `${code} is no longer parsed: delete it from parsed_templates.txt`);
expect(pinned.length === PARSED_COUNT, `parsed_templates.txt has ${pinned.length} codes, not ${PARSED_COUNT}: it may only shrink, and PARSED_COUNT with it`);

const internal = JSON.parse(readFileSync(new URL('internal_texts.json', import.meta.url), 'utf8'));
for (const { path, text } of texts) expect(isKnown(path, text) || internal.includes(shapeOf(text)), `${path}: the catalogue lacks ${JSON.stringify(shapeOf(text))}`);
for (const code of codes) expect(ERRORS[code] || FOR_PROGRAMS.test(code) || ALIKE.test(code), `the error ${code} has no translations`);
for (const column of columns) expect(COLUMNS[column], `the CSV column ${column} is not in i18n/tables.ts`);

for (const [code, [english, chinese]] of [ERRORS, MESSAGES, TEXT, ...Object.values(TERMS)].flatMap(Object.entries)) {
  expect(!english === !chinese && (!hasEnglish(english) || /\p{sc=Han}/u.test(chinese)), `${code} lacks a translation`);
}

for (const [code, [english, chinese]] of Object.entries(MESSAGES)) {
  const shown = inChinese(english.replace(/\{(\w+)\}/g, (_, kind, at) => (english[at - 1] === '}' && kind === 'phrase' ? '' : (SAMPLES[kind] ?? Object.keys(TERMS[kind])[0]))));
  expect(!hasEnglish(shown), `${code} is shown as ${shown}`);
  expect(!/^(access|clinical|identity)\./.test(code) || !/账本|检查点|核心节点/.test(chinese), `${code} has a ledger term, and doctors read it`);
}

for (const [english, chinese] of CASES) expect(inChinese(english) === chinese, `${english} is shown as ${inChinese(english)}`);

// The code decides, whatever the English says. Only an unknown code falls back on the English.
const plain = text => ({ code: null, text, parameters: [] });
const coded = (code, ...parameters) => ({ code, text: 'never', parameters });
for (const [message, chinese] of [
  [coded('health.failed', coded('health.cannot_read', plain('retry later, $& {1}。；'))), '失败：无法读取 retry later, $& {1}。；'],
  [coded(null, coded('text'), plain(': '), coded('audit.roles', plain('physician'))), `never：角色：${TERMS.role.physician[1]}`],
  [coded('health.failed', plain('Permission denied (os error 13)')), '失败：没有权限（系统错误 13）'],
  [coded('clock.confirmed', plain('28799')), '确认服务器时间，比此前已知时间晚 8 小时'],
  [coded('of.a_later_release'), '从未'],
  [coded('health.failed'), '从未'],
]) assert.equal(fromCode(message), chinese);
for (const code of ['expiry.expired', 'expiry.expiring']) assert.doesNotMatch(fromCode(coded(code, plain('X'), plain('2027-12-31T22:32:57Z'))), /Z/);
assert.equal(withNotes('user\r\n', ['lost, $&']), 'user\r\n"lost, $&"\r\n');
assert.equal(withNotes('user\r\nli\r\nwu\r\n', ['lost']), 'user\r\n"lost"\r\nli\r\nwu\r\n');
assert.equal(tableInChinese('user,detail,number\r\n"a,""b""\n",2 objects,\r\n'), '"用户","详情","序号"\r\n"a,""b""\n","2 个影像文件",\r\n');

for (const fault of new Set(faults)) console.error(fault);
process.exitCode = faults.length ? 1 : 0;
