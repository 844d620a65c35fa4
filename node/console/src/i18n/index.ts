// The chosen language, and lookup in the dictionaries. Each entry holds both languages, so neither can be missing.
import { useSyncExternalStore } from 'react';
import type { Schema } from '../api/client';
import { ERRORS } from './catalogue';
import { chinese, english } from './message';
import { TERMS } from './terms';
import { TEXT } from './text';

export type Entry = readonly [english: string, chinese: string];
export type TextKey = keyof typeof TEXT;
type Language = 'en' | 'zh';
type Group = keyof typeof TERMS;

const STORAGE_KEY = 'tessera.language';
const listeners = new Set<() => void>();

function preferredLanguage(): string {
  try {
    return localStorage.getItem(STORAGE_KEY) ?? navigator.language;
  } catch {
    return navigator.language;
  }
}

function translator(language: Language) {
  const index = language === 'zh' ? 1 : 0;
  const find = (entries: Record<string, Entry>, code: string) =>
    Object.hasOwn(entries, code) ? entries[code]?.[index] : undefined;
  const term = (group: Group, code: string, fallback = code) => find(TERMS[group], code) ?? fallback;
  const say = index ? chinese : english;
  return {
    language,
    /** Translates a message that the server wrote. */
    say,
    /** Translates a code from the server. An unknown one is shown as it is. */
    term,
    terms: (group: Group, codes: string[]) => codes.map(code => term(group, code)).join(index ? '、' : ', '),
    options: (group: Group, codes = Object.keys(TERMS[group])) => codes.map(value => ({ value, label: term(group, value) })),
    t: (key: TextKey, values: Record<string, string | number> = {}) =>
      TEXT[key][index].replace(/\{(\w+)\}/g, (_, name: string) => String(values[name] ?? '')),
    explain: ({ code, message, coded_message }: Schema['Problem']) =>
      find(ERRORS, code) ?? find(ERRORS, `${code.split('.')[0]}.*`) ?? say(coded_message ?? message),
  };
}

function activate(language: Language) {
  document.documentElement.lang = language === 'zh' ? 'zh-CN' : 'en';
  return translator(language);
}

let current = activate(preferredLanguage().startsWith('zh') ? 'zh' : 'en');

export function setLanguage(language: Language) {
  current = activate(language);
  listeners.forEach(changed => changed());
  try {
    localStorage.setItem(STORAGE_KEY, language);
  } catch {
    // Without storage, the choice lasts until the page is reloaded.
  }
}

// A link may choose the language.
const address = new URL(window.location.href);
const linked = address.searchParams.get('language');
if (linked === 'en' || linked === 'zh') {
  setLanguage(linked);
  address.searchParams.delete('language');
  window.history.replaceState(null, '', address);
}

function subscribe(changed: () => void) {
  listeners.add(changed);
  return () => listeners.delete(changed);
}

export const useText = () => useSyncExternalStore(subscribe, () => current);

/** A patient's identifier for reading. It follows the language of a component that calls `useText`. */
export function shownId(identifier: string): string {
  const [, kind = '', number = identifier] = /^([a-z-]+):(.*)$/.exec(identifier) ?? [];
  if (kind === 'hospital') return number.replace(/^([^/@]*)[^/]*\/(.*)/, (_, issuer: string, id: string) => (issuer ? `${id} (${issuer})` : id));
  return !kind || kind === 'resident' ? number : `${current.term('crosswalkKind', kind)} ${number}`;
}
