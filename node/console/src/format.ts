// Formats dates, names and sizes for display.

const twoDigits = (value: number) => String(value).padStart(2, '0');

/** `YYYY-MM-DD HH:MM:SS` in the browser's time zone. */
export function formatTime(time: string | number | null | undefined): string {
  if (!time) return '—';
  const at = new Date(time);
  if (Number.isNaN(at.getTime())) return String(time);
  const day = [at.getFullYear(), at.getMonth() + 1, at.getDate()].map(twoDigits).join('-');
  return `${day} ${[at.getHours(), at.getMinutes(), at.getSeconds()].map(twoDigits).join(':')}`;
}

export const formatMinute = (time: string | null | undefined) => formatTime(time).replace(/(:\d\d):\d\d$/, '$1');

/** An identifier as staff type it. */
export const formatId = (identifier: string) => identifier.replace(/^resident:/, '');

export const formatDate = (date: string) => date.replace(/^(\d{4})(\d\d)(\d\d)$/, '$1-$2-$3') || '—';

/** Objects of these modalities are not images. */
export const DOCUMENTS = ['SR', 'DOC', 'KO', 'PR'];

export const formatModalities = (all: string[]) => all.filter(it => !DOCUMENTS.includes(it)).join('/') || all.join('/');

/** Whether a wrong character set has left nothing of a name, as the node's `garbled::is_name` judges it. */
const isGarbled = (name: string) => /[^=^ ]/.test(name) && /^([\u0080-\u07ff]{0,3}|[\u0080-\u00ff]+)$/.test(name.replace(/[=^ ?\ufffd]/g, ''));

/** A DICOM person name, with its Chinese form first. */
export function formatName(name: string): string {
  if (isGarbled(name)) return name + (document.documentElement.lang.startsWith('zh') ? '（姓名乱码）' : ' (garbled name)');
  const [alphabetic = '', ideographic = ''] = name.split('=');
  const join = (group: string) => group.replaceAll('^', /\p{Script=Han}/u.test(group) ? '' : ' ').trim();
  const [first, second] = [join(ideographic), join(alphabetic)];
  return first && second ? `${first} (${second})` : first || second;
}

export function formatBytes(bytes: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];
  const power = Math.min(Math.floor(Math.log10(Math.max(bytes, 1)) / 3), units.length - 1);
  return `${(bytes / 1000 ** power).toFixed(power ? 1 : 0)} ${units[power]}`;
}

export const formatYuan = (fen: number) => `¥${(fen / 100).toFixed(2)}`;

/** Chinese input methods produce full-width digits and colons. */
export const halfWidth = (text: string) =>
  text.replace(/[\uff01-\uff5e]/g, character => character.normalize('NFKC')).trim();
