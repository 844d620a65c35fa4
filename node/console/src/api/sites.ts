// The federation's hospitals.
import { useQuery } from '@tanstack/react-query';
import { api, call } from './client';

export function useSites() {
  const query = useQuery({ queryKey: ['sites'], queryFn: () => call(api.GET('/sites')), staleTime: 60_000 });
  const sites = query.data ?? [];
  return { query, sites, nameOf: (id: string) => sites.find(site => site.id === id)?.name ?? id };
}
