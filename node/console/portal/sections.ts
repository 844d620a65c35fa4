// Divides a report's text at its headings, and puts the clinical answer first. For the patient's page and the console.
//
// Only headings are ever left out. A text whose division is uncertain stays whole.

/**
 * The order in which sections are shown. A correction and an addendum may overrule the impression, so they precede it.
 * Under a `retraction`, the critical findings are `doubted`: the notice does not say which of them was withdrawn.
 */
const ORDER = ['retraction', 'banner', 'doubted', 'critical', 'correction', 'addendum', 'impression', 'advice', 'findings', 'other'] as const;

export type Kind = (typeof ORDER)[number];
/** The page words the headings of these. The other kinds keep their own in their text. */
export type Headed = Exclude<Kind, 'retraction' | 'banner' | 'other'>;

export interface Section {
  kind: Kind;
  text: string;
}

interface Heading {
  kind: Kind;
  word: string;
  /** Its place in its line. */
  start: number;
  end: number;
}

interface Passage extends Section {
  /** The indentation of a heading that has its line to itself. */
  indent?: number;
}

/** `policy/clinical/src/conclusion.rs` knows the same conclusions. */
const WORDS: [Kind, string][] = [
  ['critical', '危急值|危急值记录|危急值报告|危急值提示|critical finding|critical findings|critical result'],
  ['correction', '更正说明|更正原因'],
  ['addendum', '补充诊断|补充报告|补充意见|addendum'],
  ['impression', '诊断意见|诊断结论|诊断印象|诊断提示|诊断结果|影像诊断|影像学诊断|影像结论|检查结论|检查提示|超声提示|超声诊断'],
  ['impression', 'ct诊断|mr诊断|mri诊断|x线诊断|印象|结论|意见|诊断|impression|impressions|conclusion|conclusions'],
  ['advice', '建议|处理建议|随访建议|检查建议|recommendation|recommendations'],
  ['findings', '影像所见|影像学所见|检查所见|超声所见|ct所见|mr所见|mri所见|x线所见|所见|影像表现|影像学表现|影像描述|超声描述|finding|findings'],
  ['other', '检查方法|检查技术|检查项目|检查部位|检查目的|会诊目的|临床诊断|病史|简要病史|临床病史|备注|报告医师|报告医生|审核医师|审核医生'],
  ['other', '检查日期|检查时间|报告日期|报告时间|审核时间|technique|history|clinical history|indication|comparison'],
];

const keyOf = (word: string): string => word.replace(/\s/g, '').toLowerCase();
const KINDS = new Map(WORDS.flatMap(([kind, words]) => words.split('|').map(word => [keyOf(word), kind] as const)));
/** Printed forms space their headings out, as in `印  象`. */
const WORD = [...KINDS.keys()].map(word => [...word].join('[ \u3000]{0,4}')).join('|');
const LINE_START = '^\\s*(?:[一二三四五六]、\\s*)?';
const ALONE = new RegExp(`${LINE_START}(${WORD})\\s*$`, 'i');
/** No heading begins after an item's number, or after an English word as in `clinical impression:`. */
const BREAK = '[。；;]\\s*|[a-z]\\.\\s+|[^a-z\\s.．、)）]\\s+';
const INLINE = new RegExp(`(?:${LINE_START}|(${BREAK}))(${WORD})\\s*[:：]|(?:${LINE_START})?[【[]\\s*(${WORD})\\s*[】\\]][:：]?`, 'gi');
const TABLE_ROW = /^\s*[│|]|\t.*\t/;
/** Such as the warning that the study was deleted in its PACS. */
const BANNER = /^\s*【[^】]*】\s*$/;
/** The banner that `node/archive/src/reports.rs` puts above a report whose critical finding was withdrawn. */
const RETRACTION = /^\s*【本报告签发后，该检查的危急值已撤回/;
/** Forms have the field also when there is no critical finding. */
const NONE = /^(无|否|没有|未见|未发现|阴性|非|不是|none|no|negative|n\/a)?(危急值)?[\s。.\-—/]*$/i;

/** A structured report of ours files its signatures as a note, which leaves this heading with nothing of its own. */
const EMPTY_NOTE = /^\s*备注\s*[:：]?\s*$/;
/** An HL7 message's observation of the patient's age, as in `conclusion.rs`. It interrupts a section without ending it. */
const AGE = /\n *\n *(?:年龄|患者年龄|病人年龄|age|patient age|age - reported):\n[\d.<岁周年个月天日小时分钟新生儿 adhikmnorswy]+(?=\n|$)/gi;
const AUTHOR = /报告医[师生]\s*[:：]\s*(\S+)/g;

const indentOf = (line: string): number => line.search(/[^ ]|$/);

function headingsIn(line: string): Heading[] {
  const heading = (word: string, start: number, end: number): Heading => ({ kind: KINDS.get(keyOf(word)) ?? 'other', word, start, end });
  const alone = ALONE.exec(line);
  if (alone) return [heading(alone[1]!, 0, line.length)];
  if (TABLE_ROW.test(line)) return [];
  const all: Heading[] = [];
  for (let match = INLINE.exec(line); match; match = INLINE.exec(line)) {
    const [whole, before = '', plain, bracketed] = match;
    all.push(heading(plain ?? bracketed!, match.index + before.length, match.index + whole.length));
  }
  return all;
}

function beginsSection(heading: Heading, line: string, current: Passage): boolean {
  // An addendum may have an impression of its own.
  if (current.kind === 'addendum') return heading.kind === 'other' || heading.kind === 'critical';
  // A structured report indents what a section quotes, such as an earlier impression in the history.
  if (current.kind !== 'findings' && current.indent !== undefined && indentOf(line) > current.indent) return false;
  // Above the findings, it is the referrer's diagnosis.
  if (keyOf(heading.word) === '诊断') return current.kind === 'findings';
  return heading.kind !== current.kind || heading.kind === 'other' || !current.text.trim();
}

/** In the order of the text. */
function passagesOf(lines: string[]): Passage[] {
  let current: Passage = { kind: 'other', text: '' };
  const all = [current];
  for (const line of lines) {
    let at = 0;
    for (const heading of headingsIn(line)) {
      const before = line.slice(at, heading.start);
      current.text += before;
      at = heading.start;
      if (!beginsSection(heading, line, current)) continue;
      const rest = line.slice(heading.end);
      const isAlone = !heading.start && !rest.trim();
      current = { kind: heading.kind, text: '', indent: isAlone ? indentOf(line) : undefined };
      all.push(current);
      if (heading.kind !== 'other') at = line.length - rest.trimStart().length;
    }
    current.text += `${line.slice(at)}\n`;
  }
  return all;
}

/** Without the blank lines around it, and without the indentation that all its lines share. */
function tidied(text: string): string {
  const lines = text.trimEnd().split('\n');
  const written = lines.filter(line => line.trim());
  const indent = written.reduce((least, line) => Math.min(least, indentOf(line)), Infinity);
  return lines.slice(lines.findIndex(line => line.trim())).map(line => line.slice(indent)).join('\n');
}

/** Leaves out the blank ones, and joins those of one kind. */
export function ordered(sections: Section[]): Section[] {
  return ORDER.flatMap(kind => {
    const texts = sections.filter(section => section.kind === kind && section.text.trim()).map(section => tidied(section.text));
    return texts.length ? [{ kind, text: texts.join('\n') }] : [];
  });
}

export function sectionsOf(text: string): Section[] {
  const lines = text.split(/\r\n|[\n\r\v\f\x85\u2028\u2029]/);
  const banners: string[] = [];
  while (lines.length && BANNER.test(lines[0]!) && !headingsIn(lines[0]!).length) banners.push(lines.shift()!);
  const notices = banners.map((line): Section => ({ kind: RETRACTION.test(line) ? 'retraction' : 'banner', text: line }));
  const isRetracted = notices.some(notice => notice.kind === 'retraction');
  const body = lines.join('\n');
  const ages = (body.match(AGE) ?? []).map((age): Passage => ({ kind: 'other', text: age }));
  const passages = [...ages, ...passagesOf(body.replace(AGE, '').split('\n'))].filter(passage => passage.text.trim() && !(passage.kind === 'other' && EMPTY_NOTE.test(passage.text)));
  const sections = passages.map(({ kind, text: written }): Section => {
    const isDenied = kind === 'critical' && NONE.test(written.trim());
    if (isDenied) return { kind: 'other', text: `危急值：${written.trim()}` };
    return { kind: kind === 'critical' && isRetracted ? 'doubted' : kind, text: written };
  });
  const count = (kind: Kind): number => sections.filter(section => section.kind === kind).length;
  // Several impressions belong to several examinations, which only their places tell apart.
  const isDivisible = count('impression') === 1 || (!count('impression') && count('critical') + count('doubted') > 0);
  return ordered([...notices, ...(isDivisible ? sections : [{ kind: 'other' as const, text: body }])]);
}

export const isHeaded = (kind: Kind): kind is Headed => kind !== 'retraction' && kind !== 'banner' && kind !== 'other';
/** Whether it belongs to what a reader needs first. */
export const isAnswer = ({ kind }: Section): boolean => kind !== 'findings' && kind !== 'other';

/** Whether it needs a heading of its own, lest the history and the signatures read as findings. */
export const followsFindings = ({ kind }: Section, all: Section[]): boolean => kind === 'other' && all.some(section => section.kind === 'findings');

/** Whether the text has this author's signature, so that a page need not repeat it. */
export const isSignedBy = (text: string, author: string): boolean => (text.match(AUTHOR) ?? []).some(signature => signature.replace(AUTHOR, '$1') === author);

interface Issued {
  title: string;
  author: string;
  time: string;
  format: string;
  standing?: string | null;
}

/** A report is filed as its text and its PDF files, which share a title, an author and a time. Each comes once, with those files. */
export function withFiles<T extends Issued>(documents: T[]): { report: T; files: T[] }[] {
  return documents.flatMap(report => {
    const issue = documents.filter(other => (['title', 'author', 'time', 'standing'] as const).every(field => other[field] === report[field]));
    const hasOneText = issue.filter(other => other.format === 'text').length === 1;
    if (report.format === 'pdf') return hasOneText ? [] : [{ report, files: [report] }];
    return [{ report, files: hasOneText && report.format === 'text' ? issue.filter(other => other.format === 'pdf') : [] }];
  });
}
