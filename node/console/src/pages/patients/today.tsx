// The doctor's patients of today.
import { useQuery } from '@tanstack/react-query';
import { api, BACKGROUND, call } from '../../api/client';
import { TOPICS } from '../../api/topics';
import { Loaded } from '../../components/feedback';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { PatientLabel } from './person';

export function TodaysPatients({ onPick }: { onPick: (patient: string) => void }) {
  const { t } = useText();
  const query = useQuery({
    queryKey: TOPICS.patients,
    queryFn: () => call(api.GET('/patients/today', BACKGROUND)),
    refetchOnWindowFocus: true,
    enabled: !useSession().isLocked,
  });
  return (
    <section className="stack tight" aria-label={t('todaysPatients')}>
      <h2>{t('todaysPatients')}</h2>
      <Loaded query={query}>
        {({ patients, truncated }) => (
          <>
            {!patients.length && <p className="muted">{t('noPatientsToday')}</p>}
            <div className="todays-patients">
              {patients.map(it => (
                <button key={it.patient} type="button" className="patient-panel" onClick={() => onPick(it.patient)}>
                  <PatientLabel of={it} />
                  <span className="muted">{[formatMinute(it.time).slice(5), ...it.orders].join(' · ')}</span>
                  {it.awaits_decision && <span className="tag caution">{t('awaitsDecision')}</span>}
                </button>
              ))}
            </div>
            {truncated && <p className="muted">{t('morePatientsToday')}</p>}
          </>
        )}
      </Loaded>
    </section>
  );
}
