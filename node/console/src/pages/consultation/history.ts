// Looks up the history of a case's patient, and has the most relevant priors fetched.
import { useQueries, useQuery, useQueryClient } from '@tanstack/react-query';
import { useAbilities } from '../../abilities';
import { api, BACKGROUND, call } from '../../api/client';
import { type Case, caseKey, isOpenAssignment } from '../../api/consultation';
import { useSession } from '../../session/state';
import type { Lookup } from './comparison';

/** As on the patient's page. */
const OUTDATED_MS = 15_000;

export type CaseHistory = ReturnType<typeof useCaseHistory>;

export const fetchPrior = (id: string, study: string, wait: 'viewable' | 'complete') =>
  call(api.POST('/consultations/{id}/fetches', { params: { path: { id } }, body: { study, wait }, ...BACKGROUND }));

export function useCaseHistory(of: Case) {
  const [client, { isLocked }, { id, own }] = [useQueryClient(), useSession(), of.summary];
  const isReader = isOpenAssignment(own);
  const isListed = useAbilities().may('readings') && (of.outgoing || isReader);
  // Each lookup is logged, so it is repeated only if the patient's identity may have changed.
  const query = useQuery({
    queryKey: ['case-history', id, of.identity, of.priors?.history_revision || of.studies.length, of.studies.filter(it => it.withdrawn).length],
    queryFn: () => call(api.POST('/consultations/{id}/history', { params: { path: { id } }, ...BACKGROUND })),
    enabled: isListed && !isLocked,
  });
  const relevant = (of.priors?.relevant ?? []).flatMap(uid => of.studies.filter(it => it.study_uid === uid));
  // The node has asked already. Asking again gives the holder's reason, and the case's own study goes first.
  const absent = relevant.filter(it => isReader && !it.here && of.studies[0]!.here).map(it => it.study_uid);
  const fetches = useQueries({
    queries: absent.map(study => ({
      queryKey: ['prior', id, study],
      queryFn: () => fetchPrior(id, study, 'viewable').then(() => client.invalidateQueries({ queryKey: caseKey(id) })).then(() => true),
      enabled: !isLocked,
    })),
  });
  const data = isListed ? query.data : undefined;
  const studies = data?.studies ?? [];
  const isStale = !!data && (data.freshness_ms ?? Infinity) > OUTDATED_MS;
  const state: Lookup['state'] = data ? 'answered' : isListed && !query.isError ? 'pending' : 'unavailable';
  return {
    state,
    isReader,
    relevant,
    studies,
    /** Those that the case does not list. */
    others: studies.filter(study => !of.studies.some(it => it.study_uid === study.study_uid)),
    isLoading: query.isLoading,
    error: isListed ? query.error : null,
    retry: query.refetch,
    isUnknown: data?.known === false,
    isStale,
    missing: data?.coded_missing ?? [],
    isComplete: !!data?.known && !data.missing.length && !isStale,
    assessmentOf: (study: string) => studies.find(it => it.study_uid === study)?.assessment,
    refusalOf: (study: string) => fetches[absent.indexOf(study)]?.error,
  };
}
