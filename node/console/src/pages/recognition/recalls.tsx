// Other hospitals' corrections to studies that were fetched here.
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query';
import { Button, Popconfirm } from 'antd';
import { api, BACKGROUND, call } from '../../api/client';
import { TOPICS } from '../../api/topics';
import { Failure } from '../../components/feedback';
import { DataTable } from '../../components/table';
import { formatDate, formatMinute, formatName } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { plainId } from '../patients/person';

const RECALLS = TOPICS.recalls;

export function useRecalls() {
  return useQuery({
    queryKey: RECALLS,
    queryFn: () => call(api.GET('/recalls', BACKGROUND)),
    refetchOnWindowFocus: true,
    enabled: !useSession().isLocked,
  });
}

export function Recalls() {
  const { t, term } = useText();
  const client = useQueryClient();
  const { data: notices, error } = useRecalls();
  const acknowledge = useMutation({
    mutationFn: (id: string) => call(api.POST('/recalls/{id}/acknowledgement', { params: { path: { id } } })),
    onSuccess: remaining => client.setQueryData(RECALLS, remaining),
  });
  if (!notices?.length) return <Failure error={error} />;
  return (
    <>
      <h2>{t('recalls')}</h2>
      <Failure error={acknowledge.error} />
      <DataTable
        rows={notices}
        keyOf={row => row.id}
        columns={[
          ['patient', row => <>{formatName(row.patient_name)}<p className="muted">{plainId(row.patient ?? '')}</p></>],
          ['holder', row => <p className="narrow">{row.holder_name}</p>],
          ['recalledStudy', row => <><p className="narrow">{row.examination}</p><p className="muted">{formatDate(row.study_date)}</p></>],
          ['recallUsers', row => row.user_names?.join(', ')],
          ['whatChanged', row => (
            <div className="prose">
              <p>{term('recall', row.cause, row.explanation)} <span className="muted">{formatMinute(row.time)}</span></p>
              {row.exported && <strong>{t('recallExported')}</strong>}
            </div>
          )],
          ['actions', row => (
            <Popconfirm title={t('askAcknowledgeRecall')} okText={t('confirm')} onConfirm={() => acknowledge.mutate(row.id)}>
              <Button size="small">{t('acknowledge')}</Button>
            </Popconfirm>
          )],
        ]}
      />
    </>
  );
}
