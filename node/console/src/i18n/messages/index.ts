// Every message of the server by its code: the English as the server writes it, and the Chinese. See ../decode.ts.
import type { Entry } from '..';
import { ACCESS } from './access';
import { ALGORITHMS } from './algorithms';
import { ARCHIVE } from './archive';
import { AUDIT } from './audit';
import { CAPTURES } from './captures';
import { CLINICAL } from './clinical';
import { DEIDENTIFIED } from './deidentified';
import { DEVICES } from './devices';
import { HEALTH } from './health';
import { HL7 } from './hl7';
import { IDENTITY } from './identity';
import { IMPORTS } from './imports';
import { REFERRALS } from './referrals';
import { MEETINGS } from './meetings';
import { PATIENT_ARCHIVE } from './patient_archive';
import { REQUESTS } from './requests';
import { SETUP } from './setup';
import { TEACHING } from './teaching';
import { WORDS } from './words';

export const MESSAGES: Record<string, Entry> = {
  ...ACCESS,
  ...ALGORITHMS,
  ...ARCHIVE,
  ...AUDIT,
  ...CAPTURES,
  ...CLINICAL,
  ...DEIDENTIFIED,
  ...DEVICES,
  ...HEALTH,
  ...HL7,
  ...IDENTITY,
  ...IMPORTS,
  ...REFERRALS,
  ...MEETINGS,
  ...PATIENT_ARCHIVE,
  ...REQUESTS,
  ...SETUP,
  ...TEACHING,
  ...WORDS,
};
