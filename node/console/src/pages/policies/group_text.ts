// Reads and writes the groups in a document's text, and leaves the rest of it as it is.
const NEUTRAL = '// no rules at this level';
const STRING_OR_COMMENT = String.raw`"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|#[^\n]*\n`;

const listOf = (key: string) => new RegExp(String.raw`^[ \t]*["']?${key}["']?[ \t]*=[ \t]*\[((?:${STRING_OR_COMMENT}|[\s,])*)\][ \t]*\n?`, 'm');

function unquoted(written: string) {
  try {
    return JSON.parse(written) as string;
  } catch {
    return written.slice(1, -1);
  }
}

/** The strings of a TOML array. */
export function readGroups(text: string, key: string): string[] {
  const parts: string[] = listOf(key).exec(text)?.[1]?.match(new RegExp(STRING_OR_COMMENT, 'g')) ?? [];
  return parts.filter(it => !it.startsWith('#')).map(unquoted);
}

/** A new key comes first, where it belongs to no table. An empty list is left out. */
export function withGroups(text: string, key: string, groups: string[]): string {
  if (JSON.stringify(groups) === JSON.stringify(readGroups(text, key))) return text;
  const line = groups.length ? `${key} = [${groups.map(it => JSON.stringify(it)).join(', ')}]\n` : '';
  return listOf(key).test(text) ? text.replace(listOf(key), () => line) : line + text;
}

/** Adds a Cedar rule that keeps a group's studies among its members and their holders' alliances. */
export function withConfinement(text: string, group: string): string {
  const before = ['', NEUTRAL].includes(text.trim()) ? '@id("allow-the-rest")\npermit (principal, action, resource);' : text.trimEnd();
  const name = `Group::${JSON.stringify(group)}`;
  let number = 1;
  while (text.includes(`"within-group-${number}"`)) number++;
  return `${before}

@id("within-group-${number}")
forbid (principal, action in Action::"disclose", resource)
when { resource in ${name} }
unless { principal in [${name}, Group::"holder-alliances"] || context has break_glass };
`;
}
