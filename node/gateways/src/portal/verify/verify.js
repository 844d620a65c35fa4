// Checks signed media in the browser. Only the signed statement is sent to the hospital, and no image or report.

/** @typedef {{ name: string, read: () => Promise<ArrayBuffer> }} Entry */
/** @typedef {[key: keyof typeof TEXT, detail?: string]} Line */

/** English, Chinese and the style. */
const TEXT = {
  title: ['Verify imaging media', '影像资料核验'],
  help: [
    "First make sure that this page's address is the hospital's own. Then choose what you were given. Images and reports are not uploaded.",
    '请先确认本页网址确属该医院，再选择收到的压缩包或文件夹。影像和报告不会上传。',
  ],
  zip: ['Choose a ZIP archive', '选择压缩包'],
  folder: ['Choose a folder or disc', '选择文件夹或光盘'],
  language: ['中文', 'English'],
  working: ['Checking… ', '正在核验… '],
  hospital: ['Issued by: ', '签发医院：'],
  issued: ['Issued on: ', '签发时间：'],
  key: ["The hospital's key: ", '医院公钥：'],
  study: ['Examination: ', '检查：'],
  holder: ['Examined at: ', '检查医院：'],
  changed: ['Changed: ', '已改动：'],
  missing: ['Missing: ', '缺失：'],
  added: ['Not signed: ', '不在签名范围内：'],
  ignored: ['Unsigned system file, not checked: ', '未签名的系统文件，未核验：'],
  intact: ['All files are as the hospital signed them.', '全部文件与医院签发时一致。', 'good'],
  altered: ['The files differ from what the hospital signed. Ask it for new ones.', '文件与医院签发时不一致，请向医院重新索取。', 'alarm'],
  foreign: ['This hospital did not sign this, or the signature was changed.', '该资料并非本院签发，或签名已被改动。', 'alarm'],
  unsigned: ['There is no signature. Choose the whole archive or folder.', '未找到签名，请选择完整的压缩包或文件夹。', 'alarm'],
  unreadable: ['The archive cannot be opened here. Unpack it, and choose the folder.', '无法在此打开该压缩包，请解压后选择文件夹。', 'caution'],
  failed: ['The check could not be completed. Try again later.', '核验未能完成，请稍后重试。', 'caution'],
  codeOnly: ['Only the code was checked. It proves nothing about the paper or files that it came with.', '目前仅核验了二维码，不能证明所附纸张或文件未被改动。', 'caution'],
  incomplete: ['Some images were already missing at the hospital.', '签发时该检查的影像已不完整。', 'caution'],
  current: ['No report has been corrected, withdrawn or added since.', '签发后没有更正、撤回或新增报告。', 'good'],
  'report-corrected': ['A report has since been corrected or withdrawn. Ask for the current one.', '签发后报告已更正或撤回，请索取最新报告。', 'alarm'],
  'file-withdrawn': ['A picture or file of this examination has since been withdrawn. Ask for new media.', '签发后该检查有图片或文件被撤回，请重新索取资料。', 'alarm'],
  'report-added': ['A report has since been added. Ask for new media.', '签发后有新增报告，请重新索取资料。', 'caution'],
  'patient-corrected': ["The patient's details were corrected or are under review. Ask the hospital.", '该检查的患者信息已更正或正在核实，请联系医院。', 'alarm'],
  copy: ["This is a copy of another hospital's examination. Ask that hospital about corrections.", '这是外院检查的副本，报告是否更正请向检查医院核实。', 'caution'],
  unknown: ['Whether the report still stands cannot be confirmed here. Ask the hospital.', '无法在线确认报告是否仍然有效，请联系医院。', 'caution'],
};
const SEALS = ['TESSERA/SIGNED.TXT', 'TESSERA/SIGNED.SIG', 'TESSERA/SHA256.TXT'];
/** What Windows and macOS write to a USB stick or a folder by themselves. `tessera verify-media` has the same names. */
const SYSTEM_FILE = /(^|\/)(INDEXERVOLUMEGUID|WPSETTINGS\.DAT|THUMBS\.DB|DESKTOP\.INI|\.DS_STORE|\._[^/]*|\.(SPOTLIGHT-V100|FSEVENTSD)\/.*)$/;
const IN_ZIP64 = 0xffffffff;

let language = navigator.language.startsWith('zh') ? 1 : 0;
/** @type {Line[]} */
let lines = [];
/** Counts the checks, so that a slow one cannot overwrite a later one's result. */
let latest = 0;
const results = document.createElement('div');
results.setAttribute('role', 'status');

/** @param {ArrayBuffer} bytes */
const decoded = bytes => new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);

/** @param {ArrayBuffer} bytes */
async function sha256(bytes) {
  return Array.from(new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)), it => it.toString(16).padStart(2, '0')).join('');
}

/**
 * Lists an archive without ZIP64 (PKWARE APPNOTE 4.3).
 * @param {Blob} zip
 */
async function unzip(zip) {
  const view = async (/** @type {number} */ start, /** @type {number} */ bytes) => new DataView(await zip.slice(start, start + bytes).arrayBuffer());
  // An older browser throws here, and does not report every file as changed.
  new DecompressionStream('deflate-raw');
  const end = await view(zip.size - 22, 22);
  const [size, start] = [end.getUint32(12, true), end.getUint32(16, true)];
  if (end.getUint32(0, true) !== 0x06054b50 || start + size + 22 !== zip.size) throw new Error('no plain directory');
  const directory = await view(start, size);
  /** @type {Entry[]} */
  const entries = [];
  for (let at = 0; at < size;) {
    const [method, named, extra, comment] = [10, 28, 30, 32].map(field => directory.getUint16(at + field, true));
    const [packed, offset] = [20, 42].map(field => directory.getUint32(at + field, true));
    if (packed === IN_ZIP64 || offset === IN_ZIP64) throw new Error('ZIP64');
    const read = async () => {
      const header = await view(offset, 30);
      const first = offset + 30 + header.getUint16(26, true) + header.getUint16(28, true);
      const data = zip.slice(first, first + packed);
      return new Response(method ? data.stream().pipeThrough(new DecompressionStream('deflate-raw')) : data).arrayBuffer();
    };
    entries.push({ name: decoded(directory.buffer.slice(at + 46, at + 46 + named)).replaceAll('\\', '/'), read });
    at += 46 + named + extra + comment;
  }
  return entries.filter(it => !it.name.endsWith('/'));
}

/**
 * The state first. Nothing if the hospital does not know the signature.
 * @param {object} check
 * @returns {Promise<Line[] | undefined>}
 */
async function askHospital(check) {
  const response = await fetch('api/media-checks', { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(check) });
  if ([400, 404, 413].includes(response.status)) return undefined;
  if (!response.ok) throw new Error(String(response.status));
  const { state, hospital, issued, key } = await response.json();
  return [[state], ['hospital', hospital], ['issued', new Date(issued).toLocaleString()], ['key', key]];
}

/**
 * @param {Entry[]} chosen
 * @param {(lines: Line[]) => void} progress
 * @returns {Promise<Line[]>}
 */
async function checkFiles(chosen, progress) {
  const entries = chosen.map(it => ({ ...it, name: it.name.toUpperCase() }));
  const root = entries.find(it => it.name.endsWith(SEALS[0]))?.name.slice(0, -SEALS[0].length);
  const seals = SEALS.flatMap(name => entries.find(it => it.name === root + name) ?? []);
  if (seals.length < SEALS.length) return [['unsigned']];
  const [statement, signature, hashes] = await Promise.all(seals.map(it => it.read().catch(() => new ArrayBuffer(0))));
  const signed = await new Response(statement).json().catch(() => undefined);
  const answer = await askHospital({ ticket: signed?.ticket, statement: decoded(statement), signature: decoded(signature) });
  if (!answer) return [['foreign']];
  if ((await sha256(hashes)) !== signed.hashes_sha256) return [['altered'], ['changed', SEALS[2]]];
  const listed = new Map(decoded(hashes).trimEnd().split('\n').map(line => [root + line.slice(66), line.slice(0, 64)]));
  /** @type {Line[]} */
  const faults = [];
  for (const [done, { name, read }] of entries.filter(it => !seals.includes(it)).entries()) {
    progress([['working', `${done} / ${entries.length}`]]);
    if (!listed.has(name) && SYSTEM_FILE.test(name.replace(root ?? '', ''))) answer.push(['ignored', name]);
    else if (!listed.has(name)) faults.push(['added', name]);
    else if ((await read().then(sha256, () => '')) !== listed.get(name)) faults.push(['changed', name]);
    listed.delete(name);
  }
  for (const name of listed.keys()) faults.push(['missing', name]);
  if (faults.length) return [['altered'], ...faults];
  answer.splice(1, 0, ['study', `${signed.patient_name} ${signed.study_date} ${signed.description}`]);
  if (signed.copy_of) answer.splice(2, 0, ['holder', signed.copy_of]);
  if (signed.incomplete) answer.unshift(['incomplete']);
  return [['intact'], ...answer];
}

/**
 * @param {string} tag
 * @param {Line} line
 */
function element(tag, [key, detail = '']) {
  return Object.assign(document.createElement(tag), { textContent: TEXT[key][language] + detail, className: TEXT[key][2] ?? '' });
}

/** @param {Line[]} next */
function show(next) {
  lines = next;
  results.replaceChildren(...lines.map(line => element('p', line)));
}

/** @param {(progress: (lines: Line[]) => void) => Promise<Line[]>} check */
function run(check) {
  const own = ++latest;
  const report = (/** @type {Line[]} */ next) => own === latest && show(next);
  report([['working']]);
  check(report).then(report, () => report([['failed']]));
}

/** @param {'zip' | 'folder'} kind */
function chooser(kind) {
  const input = Object.assign(document.createElement('input'), { type: 'file', hidden: true, webkitdirectory: kind === 'folder' });
  input.onchange = () => {
    const files = Array.from(input.files ?? []);
    input.value = '';
    run(async progress => {
      const entries = kind === 'zip' ? await unzip(files[0]).catch(() => undefined) : files.map(it => ({ name: it.webkitRelativePath, read: () => it.arrayBuffer() }));
      return entries ? checkFiles(entries, progress) : [['unreadable']];
    });
  };
  return [input, Object.assign(element('button', [kind]), { onclick: () => input.click() })];
}

function draw() {
  const other = element('button', ['language']);
  other.onclick = () => {
    language = 1 - language;
    draw();
  };
  document.documentElement.lang = language ? 'zh-CN' : 'en';
  document.title = TEXT.title[language];
  document.body.replaceChildren(element('h1', ['title']), element('p', ['help']), ...chooser('zip'), ...chooser('folder'), other, results);
  show(lines);
}

function checkCode() {
  if (!location.hash) return;
  run(async () => {
    const answer = await askHospital({ ticket: location.hash.slice(1) });
    return answer ? [['codeOnly'], ...answer] : [['foreign']];
  });
}

addEventListener('hashchange', checkCode);
draw();
checkCode();
