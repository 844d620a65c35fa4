// Finds a patient by any ID, or one of this hospital's patients by name.
import { Button } from 'antd';
import { useRef, useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call } from '../../api/client';
import { Notice } from '../../components/feedback';
import { newSearch, type Search, SearchBox } from '../../components/search_box';
import { PagedTable, usePages } from '../../components/table';
import { formatDate, formatName } from '../../format';
import { useText } from '../../i18n';
import { BreakGlassDialog, OwnCases, type Step } from '../break_glass/dialog';
import { useRememberedSearch } from './current';
import { PatientPage } from './page';
import type { Person } from './person';
import { TodaysPatients } from './today';

export const isId = (text: string) => /[\d:]/.test(text);

export function Patients() {
  const { t } = useText();
  const { may } = useAbilities();
  const mayBreakGlass = may('break-glass');
  const [search, setSearch] = useRememberedSearch();
  const [picks, setPicks] = useState(0);
  const [emergency, setEmergency] = useState<Step>();
  // Break-glass starts from the last ID that was typed or picked, searched for or not.
  const entered = useRef(search?.text ?? '');
  const breakGlass = (patient: string) => setEmergency({ request: { patient: isId(patient) ? patient : undefined } });

  /** Also empties the box, which may hold another patient's ID. */
  function pick(patient: string) {
    entered.current = patient;
    setSearch(patient ? newSearch(patient) : undefined);
    setPicks(picks + 1);
  }

  return (
    <>
      <div className="search">
        {search && may('decisions') && <Button size="large" onClick={() => pick('')}>{t('todaysPatients')}</Button>}
        <SearchBox key={picks} label="searchPatient" onSearch={setSearch} onType={text => (entered.current = text)} />
        {mayBreakGlass && <Button size="large" onClick={() => breakGlass(entered.current)}>{t('breakGlass')}</Button>}
      </div>
      {search && (isId(search.text)
        ? <PatientPage key={search.id} patient={search.text} onPick={pick} choices={<PatientChoices search={search} onPick={pick} />} />
        : <NameMatches search={search} onPick={pick} />)}
      {!(search && isId(search.text)) && <p className="muted">{t('searchHelp')}</p>}
      {!search && may('decisions') && <TodaysPatients onPick={pick} />}
      {mayBreakGlass && <OwnCases isFolded={!!search} onShow={recorded => setEmergency({ recorded })} />}
      {emergency && <BreakGlassDialog first={emergency} onClose={() => setEmergency(undefined)} />}
    </>
  );
}

interface MatchesProps {
  search: Search;
  onPick: (patient: string, person: Person) => void;
}

/** The patients with an ID that exists under several issuers. */
export function PatientChoices(props: MatchesProps) {
  const { t } = useText();
  return (
    <>
      <Notice type="info" title={t('choosePatient')} />
      <NameMatches {...props} />
    </>
  );
}

export function NameMatches({ search, onPick }: MatchesProps) {
  const { t, term } = useText();
  const body = { name: search.text };
  const pages = usePages(['names', search], params => call(api.POST('/patients/search', { params, body })));
  return (
    <PagedTable
      pages={pages}
      columns={[
        ['patientName', row => (
          <Button type="link" size="small" onClick={() => onPick(row.patient, row)}>{formatName(row.name) || t(row.last_study_date ? 'select' : 'registeredPatient')}</Button>
        )],
        ['sex', row => term('sex', row.sex)],
        ['birthDate', row => formatDate(row.birth_date)],
        ['localId', row => row.patient_id],
        ['lastStudy', row => formatDate(row.last_study_date)],
      ]}
    />
  );
}
