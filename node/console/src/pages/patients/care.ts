// What the dialogs of one patient's page share.
import { createContext, useContext } from 'react';
import type { Schema } from '../../api/client';

/** The purposes for which an encounter opens images. */
const ENCOUNTER_PURPOSES = ['treatment', 'recognition'];

export interface Care {
  patient: string;
  /** Differs each time that the page is opened, so that no earlier answer is shown. */
  visit: string;
  isLaunch: boolean;
  studies: Schema['HistoryStudy'][];
  /** The history warns that their newest studies are missing, mostly because their nodes are off. */
  absentSites: string[];
  purpose: string;
  setPurpose: (purpose: string) => void;
  /** The federation has approved encounter access, and the user can have encounters. */
  hasEncounterAccess: boolean;
  encounter?: Schema['Encounter'] | null;
  setEncounter: (encounter: Schema['Encounter']) => void;
  /** The user has chosen to rely on a consent, and is not asked about an encounter again. */
  reliesOnConsent: boolean;
  relyOnConsent: () => void;
  breakGlass: (holder?: string) => void;
  refreshHistory: () => Promise<unknown>;
}

export const CareContext = createContext<Care | null>(null);
export const useCare = () => useContext(CareContext)!;

/** A holder, and one of its studies if that is known. */
type Asked = { site: string; uid?: string };

/** Whether the history says that the holder keeps this study, or else all that it describes, from this hospital. */
export function isNotShared({ studies }: Care, { site, uid }: Asked): boolean {
  const asked = studies.filter(it => it.site === site && (uid ? it.study_uid === uid : !!it.study_uid));
  return !!asked.length && asked.every(it => it.not_shared);
}

/** Whether opening an encounter would give the user access that they lack now. */
export function wouldEncounterHelp({ hasEncounterAccess, encounter, purpose, studies }: Care, { site }: Asked): boolean {
  if (studies.some(it => it.site === site && it.needs_consent)) return false;
  const isCovered = !!encounter?.notice && Date.parse(encounter.expires) > Date.now();
  return hasEncounterAccess && !isCovered && ENCOUNTER_PURPOSES.includes(purpose);
}
