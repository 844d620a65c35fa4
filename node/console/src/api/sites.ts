// The federation's hospitals.
import { useQuery } from '@tanstack/react-query';
import { useAbilities } from '../abilities';
import { useText } from '../i18n';
import { api, call } from './client';

export function useSites(enabled = true) {
  const query = useQuery({ queryKey: ['sites'], queryFn: () => call(api.GET('/sites')), staleTime: 60_000, enabled });
  const sites = query.data ?? [];
  return { query, sites, nameOf: (id: string) => sites.find(site => site.id === id)?.name ?? (query.isLoading ? '…' : id) };
}

/** For the desk, whose records outlast the hospitals that made them. */
export function useLastingNames() {
  const { sites } = useSites();
  // A request without the permission would be audited as a refused access.
  const enabled = useAbilities().may('desk');
  const { data = [] } = useQuery({ queryKey: ['inactive-sites'], queryFn: () => call(api.GET('/sites/inactive')), staleTime: 60_000, enabled });
  return (id: string) => [...sites, ...data].find(site => site.id === id)?.name ?? id;
}

export const useDirectory = (enabled = true) =>
  useQuery({ queryKey: ['directory'], queryFn: () => call(api.GET('/directory')), enabled });

/** For every role, also those that may not search for patients. */
export function useSiteNames() {
  const { data, isLoading } = useQuery({ queryKey: ['site-names'], queryFn: () => call(api.GET('/directory')), staleTime: 60_000 });
  const sites = data?.sites ?? [];
  return { sites, nameOf: (id: string) => sites.find(site => site.id === id)?.name ?? (isLoading ? '…' : id) };
}

/** Adds a site's telephone number to its name. A session that the HIS launched cannot read the whole directory. */
export function useContacts() {
  const { t } = useText();
  const { may } = useAbilities();
  const { sites } = useSites(may('patients'));
  const all = useDirectory(!may('patients') && may('administration')).data?.sites ?? sites;
  function contactOf(id: string | undefined, fallback = '') {
    const { name = '', telephone } = all.find(site => site.id === id) ?? {};
    return telephone ? t('directoryContact', { name, telephone }) : fallback;
  }
  /** A sentence that asks for a call, followed by those of the sites that have a number. */
  const withContacts = (sentence: string, ids: string[]) => [sentence, ...new Set(ids.map(id => contactOf(id)))].filter(Boolean).join(' ');
  return { contactOf, withContacts };
}
