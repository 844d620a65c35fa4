// The examination catalogue, and the names of its items in the user's language.
import { useQuery } from '@tanstack/react-query';
import { useText } from '../i18n';
import { api, call, type Schema } from './client';

export type Item = Schema['ItemName'];

/** The code of a repeat for which an order entry system gave no reason. */
export const REASON_NOT_STATED = 'none';

export const useCatalogue = () =>
  useQuery({ queryKey: ['catalogue'], queryFn: () => call(api.GET('/recognition/catalogue')), staleTime: 60_000 });

export function useNames() {
  const { language } = useText();
  const nameOf = ({ code, name, name_en }: Item) => (language === 'zh' ? name || name_en : name_en || name) || code;
  return { nameOf, namesOf: (items: Item[]) => items.map(nameOf).join(language === 'zh' ? '、' : '; ') };
}

/** Whether every typed word occurs in the item's codes or names. */
export function matchesItem({ code, name, name_en, national_codes = [] }: Item & { national_codes?: string[] }, typed: string): boolean {
  const text = `${code} ${name} ${name_en} ${national_codes.join(' ')}`.normalize('NFKC').toLowerCase();
  const words = typed.normalize('NFKC').toLowerCase().match(/\p{Script=Han}+|[a-z0-9]+/gu) ?? [];
  return words.every(word => text.includes(word));
}
