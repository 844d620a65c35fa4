// The case that a reader goes on to. It is reserved while the present one is read, so that its images can be loaded.
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query';
import { useEffect } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { type Case, caseKey, caseRoute, isOpenAssignment, useStep } from '../../api/consultation';
import { savedFilter } from './filters';

/** Until the next images are here, the node is asked again. An unattended page stops, so that its reservation lapses. */
const RETRY_MS = 3000;
const RETRIES_MAX = 100;

const isLoaded = (next?: Schema['NextCase']) => !!next?.studies.length && !next.awaits_prior;

let chosenByNode: string | null | undefined;

/** Whether the case came as the next one of a queue, so that the user did not pick its patient. */
export const wasChosenByNode = (id: string) => id === chosenByNode;

export function openCase(next?: Schema['NextCase']) {
  chosenByNode = next?.id;
  window.location.hash = `#/${next?.id ? caseRoute(next.id) : 'worklist'}`;
}

/** `open` chooses again, because something more urgent may have come. It leads to the worklist if nothing is left. */
export function useNextCase(id: string): { studies: string[]; open(): void } | undefined {
  const ask = (ahead: boolean) => call(api.POST('/consultations/next', { body: { after: id, ahead, filter: savedFilter() }, ...BACKGROUND }));
  const own = useQueryClient().getQueryData<Case>(caseKey(id))?.summary.own;
  // Opening a reserved case accepts it, so that no colleague can take it from the screen.
  const { mutate: step } = useMutation({ mutationFn: useStep(id) });
  const isReserved = own?.taken && own.state === 'offered';
  useEffect(() => {
    if (isReserved) step({ action: 'accept' });
  }, [isReserved]);
  const { data } = useQuery({
    queryKey: ['next-case', id],
    queryFn: () => ask(true),
    enabled: isOpenAssignment(own),
    refetchInterval: ({ state }) => (isLoaded(state.data) || state.dataUpdateCount + state.errorUpdateCount > RETRIES_MAX ? false : RETRY_MS),
  });
  const { mutate } = useMutation({ mutationFn: () => ask(false), onSettled: next => openCase(next) });
  const studies = data?.studies.length ? data.studies.concat(data.prior ?? []) : [];
  return data?.id || own?.taken ? { studies, open: () => mutate() } : undefined;
}
