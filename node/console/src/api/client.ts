// The typed API client. build.sh generates `schema.d.ts` from docs/reference/openapi.json.
import { QueryClient } from '@tanstack/react-query';
import createClient from 'openapi-fetch';
import type { components, paths } from './schema';

export type Schema = components['schemas'];

/** Marks polling, which must not keep an unattended session open. */
export const BACKGROUND = { headers: { 'Tessera-Background': '1' } };

/** Dispatches `stale` when an answer shows that the session has ended or was replaced. */
export const sessionEvents = new EventTarget();

/** Dispatches `uncopied` when a change is in force, but has not reached the continuous copy. */
export const copyEvents = new EventTarget();

export class ApiError extends Error {
  constructor(readonly problem: Schema['Problem']) {
    super(problem.message);
  }
}

export const problemOf = (error: unknown): Schema['Problem'] =>
  error instanceof ApiError ? error.problem : { code: 'console.unexpected', message: String(error) };

/** The typed patient ID exists under several issuers. */
export const isAmbiguousPatient = (error: unknown) => !!error && problemOf(error).code === 'identity.ambiguous_patient_id';

let csrfToken = '';

export function setCsrfToken(token: string) {
  csrfToken = token;
}

/** For requests that do not go through `api`. */
export const csrfHeader = () => ({ 'X-CSRF-Token': csrfToken });

export const api = createClient<paths>({ baseUrl: '/api/v1' });
api.use({
  onRequest({ request }) {
    if (request.method !== 'GET') request.headers.set('X-CSRF-Token', csrfToken);
  },
  onResponse({ response }) {
    if (response.headers.has('Tessera-Uncopied')) copyEvents.dispatchEvent(new Event('uncopied'));
  },
});

const STALE_SESSION = ['auth.required', 'auth.csrf', 'auth.forbidden', 'account.session_ended', 'account.warning_pending'];

/** The body of a successful answer. Anything else throws an `ApiError`. */
export async function call<T>(request: Promise<{ data?: T; error?: Schema['Problem']; response: Response }>): Promise<T> {
  const { data, error, response } = await request.catch((cause: unknown) => {
    throw new ApiError({ code: 'console.unreachable', message: String(cause) });
  });
  if (response.ok) return data as T;
  // A proxy in front of the node answers with pages of its own.
  const problem = error?.code ? error : { code: 'console.unexpected', message: `HTTP ${response.status}` };
  if (STALE_SESSION.includes(problem.code)) sessionEvents.dispatchEvent(new Event('stale'));
  throw new ApiError(problem);
}

/** Reads are audited, so none is repeated unasked. A hospital network may look offline to the browser. */
export const newQueryClient = () =>
  new QueryClient({
    defaultOptions: {
      queries: { retry: false, refetchOnWindowFocus: false, refetchOnReconnect: false, gcTime: 0, networkMode: 'always' },
      mutations: { gcTime: 0, networkMode: 'always' },
    },
  });
