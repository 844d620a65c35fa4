// Saves files from the page.

export function download(name: string, content: Blob) {
  const link = Object.assign(document.createElement('a'), { href: URL.createObjectURL(content), download: name });
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

/** The browser streams the signed media to its disk, and shows the progress. */
export function downloadStudy(uid: string, holder: string) {
  const query = new URLSearchParams({ holder });
  Object.assign(document.createElement('a'), { href: `/api/v1/media/${encodeURIComponent(uid)}?${query.toString()}`, download: '' }).click();
}

/** An apostrophe keeps a spreadsheet from running text as a formula. */
export function csvCell(value: string | number): string {
  if (typeof value === 'number') return Number.isNaN(value) ? '' : String(value);
  const text = /^\s*[=+\-@＝＋－＠]|^[\t\r\n]/.test(value) ? `'${value}` : value;
  return `"${text.replaceAll('"', '""')}"`;
}

/** The byte order mark makes Excel read UTF-8. */
export const csv = (rows: (string | number)[][]) =>
  new Blob(['\ufeff', ...rows.map(row => `${row.map(csvCell).join(',')}\r\n`)], { type: 'text/csv' });
