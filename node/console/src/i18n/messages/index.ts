// Every message of the server by its code: the English as the server writes it, and the Chinese. See ../decode.ts.
import type { Entry } from '..';
import { ACCESS } from './access';
import { ARCHIVE } from './archive';
import { AUDIT } from './audit';
import { CLINICAL } from './clinical';
import { DEIDENTIFIED } from './deidentified';
import { DEVICES } from './devices';
import { HEALTH } from './health';
import { HL7 } from './hl7';
import { IDENTITY } from './identity';
import { IMPORTS } from './imports';
import { REQUESTS } from './requests';
import { SETUP } from './setup';
import { WORDS } from './words';

export const MESSAGES: Record<string, Entry> = {
  ...ACCESS,
  ...ARCHIVE,
  ...AUDIT,
  ...CLINICAL,
  ...DEIDENTIFIED,
  ...DEVICES,
  ...HEALTH,
  ...HL7,
  ...IDENTITY,
  ...IMPORTS,
  ...REQUESTS,
  ...SETUP,
  ...WORDS,
};
