// The routes behind the light viewer. They stand beside DICOMweb, so the OpenAPI document lacks them.
import { type Listing, renderingQuery, type Series, type Slice, type Source, type Stated } from '../../light/source';
import { sessionEvents } from './client';
import { type Failure, messageIn } from './image_failure';

/** A busy node answers 503 at once, and is asked again for this long. */
const [BUSY_MS, RETRY_MS] = [3000, 500];

export interface Arrival {
  state: 'complete' | 'arriving' | 'interrupted' | 'closed' | 'absent';
  objects_here?: number;
  objects_total?: number;
  lacks_images?: boolean;
  deleted_in_pacs?: boolean;
  outgrown?: boolean;
  unconfirmed_since?: string;
  reason?: string;
  stamp?: string;
}

export interface Outline extends Record<'patient_name' | 'patient_id' | 'sex' | 'age' | 'study_date' | 'study_time' | 'description' | 'hospital', string> {
  arrival: Arrival;
  series: (Record<'uid' | 'number' | 'modality' | 'description', string> & {
    images: number;
    missing: number;
    examples: Stated[];
    /** The instance that can be had soonest. */
    cover: string | null;
    others: { uid: string; kind: 'report' | 'video' | 'annotation' | 'other' }[];
  })[];
}

class StatusError extends Error {
  constructor(readonly failure: Failure) {
    super(`HTTP ${failure.status}`);
  }
}

export const failureOf = (error: unknown): Failure => (error instanceof StatusError ? error.failure : { status: 0, message: '' });

/** 0 if the node has not answered. */
export const statusOf = (error: unknown) => failureOf(error).status;

async function errorOf(response: Response) {
  const body = await response.text().catch(() => '');
  return new StatusError({ status: response.status, message: messageIn(response.headers.get('Content-Type'), body) });
}

async function get(path: string, options?: RequestInit): Promise<Response> {
  const began = performance.now();
  for (;;) {
    // Each opening is authorised and audited, so nothing may come from the browser's cache.
    const response = await fetch(`/dicom-web/studies/${path}`, { cache: 'no-store', ...options });
    if (response.ok) return response;
    if (response.status === 401) sessionEvents.dispatchEvent(new Event('stale'));
    if (response.status !== 503 || performance.now() - began > BUSY_MS) throw await errorOf(response);
    await new Promise(resolve => setTimeout(resolve, RETRY_MS));
  }
}

const read = async <T>(path: string, options?: RequestInit) => (await (await get(path, options)).json()) as T;

export const outlineOf = (study: string, options?: RequestInit) => read<Outline>(`${study}/outline`, options);

export const arrivalOf = (study: string, stamp?: string, options?: RequestInit) => read<Arrival>(`${study}/arrival${stamp ? `?stamp=${stamp}` : ''}`, options);

export function pixelsOf(study: string): Pick<Source, 'uid' | 'list' | 'draft' | 'samples'> {
  const pathOf = (series: Series, { uid, frame }: Slice) => `${study}/series/${series.uid}/instances/${uid}/frames/${frame}`;
  return {
    uid: study,
    list: series => read<Listing>(`${study}/series/${series.uid}/outline`),
    draft: (series, slice, rendering, signal) => get(`${pathOf(series, slice)}/draft?${renderingQuery(rendering)}`, { signal }),
    samples: (series, slice, signal) => get(`${pathOf(series, slice)}/samples`, { signal }),
  };
}
