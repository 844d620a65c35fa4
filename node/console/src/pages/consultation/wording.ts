// Compares and merges texts, and fills in a template's fields: `{size}` is typed, and `{side:left|right}` is chosen.

const FIELD = /[{｛]([^{}｛｝\n]+)[}｝]/g;
/** The node warns of it before signing. */
const BLANK = '___';
/** Numbers and Latin words change as a whole. */
const WORD = /\d+(?:\.\d+)?|[a-z]+|[^]/giu;
const SENTENCE = /[^。；\n]+[。；]?|[^]/gu;
/** Longer texts are compared by sentence, and then not at all. */
const CELLS_MAX = 4_000_000;

export interface Run {
  kind: 'same' | 'removed' | 'added';
  text: string;
}

/** By the longest common subsequence. */
export function compare(before: string, after: string, unit = WORD): Run[] {
  const [a, b] = [before.match(unit) ?? [], after.match(unit) ?? []];
  if (a.length * b.length > CELLS_MAX) {
    return unit === WORD ? compare(before, after, SENTENCE) : [{ kind: 'removed', text: before }, { kind: 'added', text: after }];
  }
  const table = new Uint16Array((a.length + 1) * (b.length + 1));
  const common = (i: number, j: number) => table[i * (b.length + 1) + j]!;
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      table[i * (b.length + 1) + j] = a[i] === b[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));
    }
  }
  const runs: Run[] = [];
  for (let i = 0, j = 0; i < a.length || j < b.length; ) {
    const kind = a[i] === b[j] ? 'same' : i < a.length && (j === b.length || common(i + 1, j) >= common(i, j + 1)) ? 'removed' : 'added';
    if (runs.at(-1)?.kind !== kind) runs.push({ kind, text: '' });
    runs.at(-1)!.text += kind === 'added' ? b[j] : a[i];
    if (kind !== 'added') i++;
    if (kind !== 'removed') j++;
  }
  return runs;
}

/** Every sentence of both texts. Two wordings in one place get a line each. */
export const merge = (one: string, other: string) =>
  compare(one, other, SENTENCE).map((it, at, all) => (it.kind === 'added' && all[at - 1]?.kind === 'removed' ? `\n${it.text}` : it.text)).join('');

function parse(field: string) {
  const [, name, listed] = /^(?:([^:：|｜]+)[:：])?(.*)$/s.exec(field)!;
  const choices = name || /[|｜]/.test(field) ? listed!.split(/[|｜]/).map(it => it.trim()).filter(Boolean) : [];
  return { name: (name ?? field).trim(), choices };
}

/** The choices by name. A name that occurs again is the same field. */
export function fieldsOf(text: string) {
  const fields = new Map<string, string[]>();
  for (const { name, choices } of [...text.matchAll(FIELD)].map(it => parse(it[1]!))) {
    fields.set(name, [...new Set([...(fields.get(name) ?? []), ...choices])]);
  }
  return fields;
}

export const fill = (text: string, values: Map<string, string>) => text.replace(FIELD, (_, field: string) => values.get(parse(field).name)?.trim() || BLANK);

/** The place and the rest of a line from `measuredInImage` or `measuredInVolume`. */
const MEASURED = /^(.*?(?:序列 \d* (?:第 \d* 幅|重建图像)：|Series \d*, (?:image \d*|reconstructed): ))(.*)$/;
const ONLY_VALUES = /^(?:[-\d.,，。×°² ]|[mc]m|px|HU|SUV|面积|平均|area|mean)+$/;
const valuesIn = (text = ''): string[] => text.match(/-?\d+\.\d+/g) ?? [];

/** The generated lines with a value that none of the present measurements has. */
export function outdatedLines(text: string, measurements: string[]) {
  const present = valuesIn(measurements.join(' '));
  return text.split('\n').filter(line => valuesIn(MEASURED.exec(line)?.[2]?.split(/。|\. /)[0]).some(it => !present.includes(it)));
}

/** Puts one image's lines in the place of its outdated ones. A line with the reader's own words stays. */
export function withMeasured(findings: string, lines: string[], measurements: string[]) {
  const [old, place] = [findings.trimEnd().split('\n'), MEASURED.exec(lines[0] ?? '')?.[1]];
  if (!lines.length) return findings;
  const replaced = outdatedLines(findings, measurements).filter(it => place && it.startsWith(place) && ONLY_VALUES.test(it.slice(place.length)));
  const added = lines.filter(it => !old.includes(it));
  const kept = old.flatMap(it => (replaced.includes(it) ? added.splice(0) : it));
  return [kept.join('\n'), ...added].filter(Boolean).join('\n');
}
