// What people know a study by. The rows of a table share one request.
import { useQueries } from '@tanstack/react-query';
import { useAbilities } from '../abilities';
import { formatDate, formatModalities } from '../format';
import { useText } from '../i18n';
import { api, BACKGROUND, call, type Schema } from './client';
import { labelsOf } from './qido';

type Label = Schema['StudyLabel'];

const BATCH_MAX = 50;

export const studyText = ({ study_date, modalities, description, accession }: Omit<Label, 'study' | 'accession'> & { accession?: string }) =>
  [formatDate(study_date), formatModalities(modalities), description, accession && `(${accession})`].filter(Boolean).join(' ');

function batched(read: (studies: string[]) => Promise<Label[]>) {
  let open: { studies: string[]; labels: Promise<Label[]> } | undefined;
  return async (uid: string) => {
    if (!open || open.studies.length === BATCH_MAX) {
      const studies: string[] = [];
      const labels = new Promise(resolve => setTimeout(resolve)).then(() => {
        open = undefined;
        return read(studies);
      });
      open = { studies, labels };
    }
    open.studies.push(uid);
    return (await open.labels).find(it => it.study === uid) ?? null;
  };
}

const ownLabel = batched(studies => call(api.POST('/studies/labels', { ...BACKGROUND, body: { studies } })));
const viewableLabel = batched(labelsOf);

/** A study that is not here, or not for this user to see, has none. */
export function useStudyLabels(uids: string[]) {
  const { may } = useAbilities();
  const read = async (uid: string) => (may('sensitivity') ? await ownLabel(uid) : null) ?? (may('images') ? viewableLabel(uid) : null);
  return useQueries({ queries: uids.map(uid => ({ queryKey: ['study-label', uid], queryFn: () => read(uid), staleTime: 60_000 })) });
}

export function useStudyTexts(uids: string[]): string[] {
  const { t } = useText();
  return useStudyLabels(uids).map(({ data, isLoading }) => (data ? studyText(data) : isLoading ? '…' : t('unnamedStudy')));
}
