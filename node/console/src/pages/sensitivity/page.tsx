// This hospital's sensitive studies: one patient's, and the rules that classify all of them.
import { Tabs } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { type Search, SearchBox } from '../../components/search_box';
import { useText } from '../../i18n';
import { SensitivityRules } from './rules';
import { PatientStudies } from './studies';

export function Sensitivity() {
  const { t } = useText();
  if (!useAbilities().may('audit')) return <StudySearch />;
  const tabs = [
    { key: 'studies', label: t('byPatient'), children: <StudySearch /> },
    { key: 'rules', label: t('sensitivityRules'), children: <SensitivityRules /> },
  ];
  return <Tabs items={tabs} />;
}

function StudySearch() {
  const { t } = useText();
  const [search, setSearch] = useState<Search>();
  return (
    <div className="stack">
      <SearchBox label="patientId" onSearch={setSearch} />
      {search ? <PatientStudies key={search.id} search={search} /> : <p className="muted">{t('sensitivityHelp')}</p>}
    </div>
  );
}
