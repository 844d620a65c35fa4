// Finds a patient by any ID, or one of this hospital's patients by name.
import { Button } from 'antd';
import { useState } from 'react';
import { api, call } from '../../api/client';
import { newSearch, type Search, SearchBox } from '../../components/search_box';
import { PagedTable, usePages } from '../../components/table';
import { formatDate, formatName } from '../../format';
import { useText } from '../../i18n';
import { History } from './history';

export function Patients() {
  const { t } = useText();
  const [search, setSearch] = useState<Search>();
  return (
    <>
      <SearchBox label="searchPatient" onSearch={setSearch} />
      {!search ? <p className="muted">{t('searchHelp')}</p>
        : /[\d:]/.test(search.text) ? <History key={search.id} search={search} />
        : <NameMatches search={search} onPick={patient => setSearch(newSearch(patient))} />}
    </>
  );
}

function NameMatches({ search, onPick }: { search: Search; onPick: (patient: string) => void }) {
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
