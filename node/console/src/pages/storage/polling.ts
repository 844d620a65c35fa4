// Keeps the storage page current.
import { useQuery } from '@tanstack/react-query';
import { useSession } from '../../session/state';

const REFRESH_MS = 3_000;

export function usePolled<T>(name: string, queryFn: () => Promise<T>) {
  return useQuery({ queryKey: [name], queryFn, refetchInterval: REFRESH_MS, enabled: !useSession().isLocked });
}
