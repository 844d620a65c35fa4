// The desk's cloud film page: finds a patient, and lists this hospital's studies and the patient's credentials.
import { useQuery } from '@tanstack/react-query';
import { Button, Tabs } from 'antd';
import { type ReactNode, useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, isAmbiguousPatient, type Schema } from '../../api/client';
import { ClassificationTags, isConcealed } from '../../components/classification';
import { Loaded } from '../../components/feedback';
import { newSearch, type Search, SearchBox } from '../../components/search_box';
import { DataTable } from '../../components/table';
import { formatDate, formatModalities, formatName } from '../../format';
import { useText } from '../../i18n';
import { HeldStudies } from '../patients/held';
import { isId, NameMatches, PatientChoices } from '../patients/search';
import { Credentials } from './credentials';
import { FilmDialog } from './film_dialog';
import { PortalNote } from './links';
import { Subscription } from './subscription';
import { UnsentFilms } from './unsent';

type Study = Schema['HistoryStudy'];

const nameOf = (study: Study): string => formatName(study.patient_name ?? '');
const titleOf = (study: Study): string => `${formatDate(study.study_date)} ${formatModalities(study.modalities)} ${study.description ?? ''}`;

export function Films(): ReactNode {
  const { t } = useText();
  const [search, setSearch] = useState<Search>();
  const isDesk = useAbilities().may('desk');
  const pick = (patient: string) => setSearch(newSearch(patient));
  return (
    <>
      <PortalNote />
      <SearchBox label="searchPatient" onSearch={setSearch} />
      {!search ? <p className="muted">{t('filmsHelp')}</p>
        : isId(search.text) ? <PatientLinks key={search.id} search={search} onPick={pick} />
        : <NameMatches search={search} onPick={pick} />}
      {!search && isDesk && <UnsentFilms />}
    </>
  );
}

interface PatientProps {
  search: Search;
  onPick: (patient: string) => void;
}

function PatientLinks({ search, onPick }: PatientProps): ReactNode {
  const { t } = useText();
  const studies = <OwnStudies search={search} onPick={onPick} />;
  if (!useAbilities().may('desk')) return studies;
  const tabs = [
    { key: 'studies', label: t('ownStudies'), children: studies },
    { key: 'texts', label: t('filmTexts'), children: <Subscription search={search} /> },
    { key: 'archive', label: t('patientArchive'), children: <Credentials kind="archive" search={search} /> },
    { key: 'credentials', label: t('credential'), children: <Credentials kind="consent" search={search} /> },
  ];
  return <Tabs items={tabs} />;
}

function OwnStudies({ search, onPick }: PatientProps): ReactNode {
  const { t } = useText();
  const [chosen, setChosen] = useState<Study>();
  const query = useQuery({ queryKey: ['history', search], queryFn: () => call(api.POST('/patients/history', { body: { patient: search.text } })) });
  if (isAmbiguousPatient(query.error)) return <PatientChoices search={search} onPick={onPick} />;
  return (
    <Loaded query={query}>
      {history => (
        <>
          <HeldStudies history={history} onOpen={onPick} />
          <DataTable
            rows={history.studies.filter(study => study.here).sort((one, other) => other.study_date.localeCompare(one.study_date))}
            keyOf={row => row.record}
            columns={[
              ['patientName', nameOf],
              ['study', row => (
                <div className="row prose">
                  {titleOf(row)}
                  <ClassificationTags visibility={isConcealed(row.visibility) ? row.visibility : undefined} marks={row.marks} />
                </div>
              )],
              ['actions', row => <Button type="primary" onClick={() => setChosen(row)}>{t('films')}</Button>],
            ]}
          />
          {chosen && <FilmDialog study={chosen.study_uid} title={`${nameOf(chosen)} · ${titleOf(chosen)}`} onClose={() => setChosen(undefined)} />}
        </>
      )}
    </Loaded>
  );
}
