// Finds a patient by any ID, or one of this hospital's patients by name.
import { Button } from 'antd';
import { useRef, useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call } from '../../api/client';
import { newSearch, type Search, SearchBox } from '../../components/search_box';
import { PagedTable, usePages } from '../../components/table';
import { formatDate, formatName } from '../../format';
import { useText } from '../../i18n';
import { BreakGlassDialog, OwnCases, type Step } from '../break_glass/dialog';
import { History } from './history';

export const isId = (text: string) => /[\d:]/.test(text);

export function Patients() {
  const { t } = useText();
  const mayBreakGlass = useAbilities().may('break-glass');
  const [search, setSearch] = useState<Search>();
  const [emergency, setEmergency] = useState<Step>();
  // Break-glass starts from the last ID that was typed or picked, searched for or not.
  const entered = useRef('');
  const breakGlass = (patient: string, holder?: string) =>
    setEmergency({ request: { patient: isId(patient) ? patient : undefined, holder } });

  function pick(patient: string) {
    entered.current = patient;
    setSearch(newSearch(patient));
  }

  return (
    <>
      <div className="search">
        <SearchBox label="searchPatient" onSearch={setSearch} onType={text => (entered.current = text)} />
        {mayBreakGlass && <Button danger size="large" onClick={() => breakGlass(entered.current)}>{t('breakGlass')}</Button>}
      </div>
      {!search ? <p className="muted">{t('searchHelp')}</p>
        : isId(search.text) ? <History key={search.id} search={search} onBreakGlass={holder => breakGlass(search.text, holder)} />
        : <NameMatches search={search} onPick={pick} />}
      {mayBreakGlass && <OwnCases isFolded={!!search} onShow={recorded => setEmergency({ recorded })} />}
      {emergency && <BreakGlassDialog first={emergency} onClose={() => setEmergency(undefined)} />}
    </>
  );
}

export function NameMatches({ search, onPick }: { search: Search; onPick: (patient: string) => void }) {
  const { t, term } = useText();
  const body = { name: search.text };
  const pages = usePages(['names', search], params => call(api.POST('/patients/search', { params, body })));
  return (
    <>
      <PagedTable
        pages={pages}
        columns={[
          ['patientName', row => (
            <Button type="link" size="small" onClick={() => onPick(row.patient)}>{formatName(row.name) || t('select')}</Button>
          )],
          ['sex', row => term('sex', row.sex)],
          ['birthDate', row => formatDate(row.birth_date)],
          ['localId', row => row.patient_id],
          ['lastStudy', row => formatDate(row.last_study_date)],
        ]}
      />
      <p className="muted">{t('searchHelp')}</p>
    </>
  );
}
