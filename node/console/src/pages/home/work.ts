// What a feature declares to put its work on the home page and its count in the menu.
import { useQuery, type UseQueryResult } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import type { Schema } from '../../api/client';
import { byGravity, type Findings } from '../../components/row_findings';
import type { Feature } from '../../enabled';
import { formatName } from '../../format';
import type { TextKey } from '../../i18n';
import { useSession } from '../../session/state';

/** The most urgent first. */
const RANKS = ['critical', 'emergency', 'urgent', 'routine', 'later'] as const;
/** A list without a topic is read again when the window is used after this long. */
const FRESH_MS = 60_000;
/** For work that cannot wait until then. A hidden tab reads nothing. */
export const POLLED = { refetchInterval: FRESH_MS };

export type Rank = (typeof RANKS)[number];

export interface Task {
  id: string;
  rank: Rank;
  /** Its critical finding has been acknowledged. */
  isAnswered?: boolean;
  /** It was requested as urgent. */
  isExpedited?: boolean;
  /** What to do. */
  title: string;
  /** The patient, or whatever else it is about. */
  subject?: ReactNode;
  detail?: ReactNode;
  /** What its report has found. */
  findings?: Findings | null;
  /** It is about a report, even if that is not quoted. */
  hasReport?: boolean;
  /** Tasks about the same case share a row. */
  caseId?: string;
  tags?: ReactNode;
  since?: string | null;
  /** For a `since` that is earlier than the task itself. */
  sinceText?: TextKey;
  due?: string;
  verb?: TextKey;
  open: { route: string } | { dialog: (close: () => void) => ReactNode } | { act: () => Promise<unknown> };
}

export interface Work {
  query: UseQueryResult;
  tasks?: Task[];
  /** Its page may have more. */
  isCut?: boolean;
  /** What else it leaves out, and where that is. */
  notes?: { text: string; route: string }[];
}

export interface Source {
  /** The page with the whole list. Only users of that page have the source. */
  page: TextKey;
  /** Narrows that to those whose job it is. */
  roles?: string[];
  permission?: Schema['Permission'];
  feature?: Feature;
  useWork?(): Work;
  /** Runs on every page, so it must follow a topic of the change stream. `NaN` if it is unknown. */
  useCount?(): number;
}

/** A source whose list follows a topic, and is small enough to be its own count. */
export const counted = (page: TextKey, useWork: () => Work): Source => ({
  page,
  useWork,
  useCount() {
    const { query, tasks = [] } = useWork();
    return query.error ? NaN : tasks.length;
  },
});

/** Reads a list that has no topic. */
export function useList<T>(name: string, queryFn: () => Promise<T>, options?: typeof POLLED) {
  return useQuery({ ...options, queryKey: ['home', name], queryFn, staleTime: FRESH_MS, refetchOnWindowFocus: true, enabled: !useSession().isLocked });
}

export const hasMore = (page?: { next?: string | null; truncated: boolean }) => !!page?.next || !!page?.truncated;
export const joined = (...parts: (string | null | undefined)[]) => parts.filter(Boolean).join(' · ');
export const patientIn = (it: { patient_name: string; patient_id: string }) => joined(formatName(it.patient_name), it.patient_id);

/** Within a rank: what is unanswered, the gravest findings, urgent requests, the earliest deadline, and then the longest wait. */
export function byUrgency(one: Task, other: Task) {
  const time = (at?: string | null) => (at ? Date.parse(at) : Number.MAX_SAFE_INTEGER);
  return RANKS.indexOf(one.rank) - RANKS.indexOf(other.rank)
    || Number(!!one.isAnswered) - Number(!!other.isAnswered)
    || byGravity(one.findings, other.findings)
    || Number(!!other.isExpedited) - Number(!!one.isExpedited)
    || time(one.due) - time(other.due) || time(one.since) - time(other.since);
}
