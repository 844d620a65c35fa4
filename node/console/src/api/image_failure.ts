// Why a request for images or their attributes has failed, in the words that both viewers use.
import type { LIGHT_TEXT } from '../i18n/light';

export interface Failure {
  /** 0 if the connection was lost. */
  status: number;
  /** The node's own, in English. Empty if the answer has none. */
  message: string;
}

type Cause = keyof typeof LIGHT_TEXT;

const MESSAGE_CHARS_MAX = 600;
/** DICOMweb's errors have no code, and damage shares its status with other faults. */
const DAMAGED = "it is damaged on this node's disk";
const CAUSES: Record<number, Cause> = {
  0: 'lightUnreachable',
  401: 'lightSignedOut',
  403: 'lightRefused',
  406: 'lightUnsupported',
  422: 'lightUnsupported',
  502: 'lightNotArrived',
  503: 'lightNotArrived',
  504: 'lightNotArrived',
};

/** The node answers in plain text, and a proxy with pages of its own. */
export const messageIn = (contentType: string | null, body: string) =>
  contentType?.startsWith('text/plain') ? body.trim().slice(0, MESSAGE_CHARS_MAX) : '';

export function causeOf({ status, message }: Failure): Cause {
  if (message.includes(DAMAGED)) return 'lightDamaged';
  return CAUSES[status] ?? (status >= 500 ? 'lightFailed' : 'lightAbsent');
}
