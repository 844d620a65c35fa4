// Everyone's first page: what waits, the search for a patient, and the role's commonest tasks.
import { Button } from 'antd';
import { useRef, useState } from 'react';
import { useAbilities } from '../../abilities';
import { Boundary } from '../../components/boundary';
import { SearchBox } from '../../components/search_box';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { BreakGlassDialog, type Step } from '../break_glass/dialog';
import { RegisterButton } from '../critical/lists';
import { useOpenPatient } from '../patients/current';
import { isId } from '../patients/search';
import { TodaysPatients } from '../patients/today';
import { Entries } from './entries';
import { WorkList } from './list';
import './page.css';
import { useSources } from './sources';

export function Home() {
  const [{ may }, { is_observer, session }, { sources, key }, openPatient] = [useAbilities(), useSession(), useSources(), useOpenPatient()];
  return (
    <>
      {may('patients') && !is_observer && <PatientSearch onSearch={openPatient} />}
      <div className="home">
        <Boundary key={key}><WorkList sources={sources} /></Boundary>
        <div className="stack">
          <Entries />
          {may('consultations') && !is_observer && <RegisterButton />}
          {session.user.roles.includes('physician') && !is_observer && <div className="home-panel home-today"><TodaysPatients onPick={openPatient} /></div>}
        </div>
      </div>
    </>
  );
}

function PatientSearch({ onSearch }: { onSearch: (text: string) => void }) {
  const [{ t }, { may }] = [useText(), useAbilities()];
  const [emergency, setEmergency] = useState<Step>();
  const typed = useRef('');
  const breakGlass = () => setEmergency({ request: { patient: isId(typed.current) ? typed.current : undefined } });
  return (
    <div className="search">
      <SearchBox label="searchPatient" onSearch={search => search && onSearch(search.text)} onType={text => (typed.current = text)} />
      {may('break-glass') && <Button size="large" onClick={breakGlass}>{t('breakGlass')}</Button>}
      {emergency && <BreakGlassDialog first={emergency} onClose={() => setEmergency(undefined)} />}
    </div>
  );
}
