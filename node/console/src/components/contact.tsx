// Whom to call at another site.
import { useContacts } from '../api/sites';

/** The name and telephone number, or `fallback` if the directory has no number. */
export function Contact({ site, fallback }: { site: string; fallback?: string }) {
  return useContacts().contactOf(site, fallback);
}
