// The undecided prompts for the user's own orders, which arrived by HL7.
import { useQuery } from '@tanstack/react-query';
import { Button } from 'antd';
import { useNames } from '../../api/catalogue';
import { api, BACKGROUND, call } from '../../api/client';
import { TOPICS } from '../../api/topics';
import { Failure } from '../../components/feedback';
import { DataTable } from '../../components/table';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { PatientLabel } from '../patients/person';
import { promptRoute } from './link';

export function usePendingPrompts() {
  return useQuery({
    queryKey: TOPICS.prompts,
    queryFn: () => call(api.GET('/recognition/pending', BACKGROUND)),
    refetchOnWindowFocus: true,
    enabled: !useSession().isLocked,
  });
}

export function PendingPrompts() {
  const { t } = useText();
  const { nameOf } = useNames();
  const { data, error, refetch } = usePendingPrompts();
  if (!data?.length) return <Failure error={error} retry={refetch} />;
  return (
    <section className="stack">
      <h2>{t('pendingPrompts')}</h2>
      <p className="muted">{t('pendingPromptsHelp')}</p>
      <DataTable
        rows={data}
        keyOf={row => row.id}
        columns={[
          ['patient', row => <PatientLabel of={row} />],
          ['item', row => <p className="prose">{nameOf(row.item)}</p>],
          ['time', row => formatMinute(row.time)],
          ['actions', row => <Button size="small" type="primary" href={`#/${promptRoute(row.id)}`}>{t('view')}</Button>],
        ]}
      />
    </section>
  );
}
