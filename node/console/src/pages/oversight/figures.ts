// Formats and ranks the overview's figures. The node computes them.
import type { Schema } from '../../api/client';

export type Overview = Schema['Oversight'];
export type Value = Schema['OversightValue'];
/** `at` is its position in every list of values. */
export type Figure = Schema['OversightFigure'] & { at: number };

export const siteArea = (site: string) => `site:${site}`;

const WHOLE = new Intl.NumberFormat('en');
const HUNDREDTHS = new Intl.NumberFormat('en', { minimumFractionDigits: 2 });

/** Every unit but a count arrives in hundredths. */
export function formatValue(value: number, unit = 'count'): string {
  if (unit === 'count') return WHOLE.format(value);
  return (unit === 'fen' ? '¥' : '') + HUNDREDTHS.format(value / 100) + (unit === 'percent' ? '%' : '');
}

export const formatMonth = (month: string, language: string) => (language === 'zh' ? month.replace(/-0?(\d+)$/, '年$1月') : month);

/** Newest first. */
export function monthsOf({ first_month, last_month }: Overview): string[] {
  const indexOf = (month: string) => Number(month.slice(0, 4)) * 12 + Number(month.slice(5)) - 1;
  const textOf = (index: number) => `${Math.floor(index / 12)}-${String((index % 12) + 1).padStart(2, '0')}`;
  const last = indexOf(last_month);
  return Array.from({ length: last - indexOf(first_month) + 1 }, (_, back) => textOf(last - back));
}

/** Equal values share a rank. In both directions, rates of too few cases and then missing values come last, without one. */
export function ranked<Row extends { values: Value[] }>(rows: Row[], at: number, isAscending: boolean): { row: Row; rank?: number }[] {
  const keyed = rows.map(row => {
    const { value, few } = row.values[at] ?? {};
    return { row, tier: value == null ? 2 : Number(!!few), key: (value ?? 0) * (isAscending ? 1 : -1) };
  });
  keyed.sort((one, other) => one.tier - other.tier || one.key - other.key);
  let rank = 0;
  return keyed.map(({ row, tier, key }, index) => {
    if (key !== keyed[index - 1]?.key) rank = index + 1;
    return { row, rank: tier ? undefined : rank };
  });
}
