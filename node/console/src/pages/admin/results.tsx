// The results that the HIS has not acknowledged.
import { useMutation } from '@tanstack/react-query';
import { Button, Popconfirm } from 'antd';
import { useEffect } from 'react';
import { api, call } from '../../api/client';
import { Failure, Said } from '../../components/feedback';
import { Person } from '../../components/people';
import { PagedTable, usePages } from '../../components/table';
import { CopyId } from '../../components/technical';
import { formatTime } from '../../format';
import { useText } from '../../i18n';

/** When the list is read again after a retry, which may wait for a timeout. */
const REFRESH_MS = [2_000, 12_000, 45_000];

const named = (id: string) => ({ params: { path: { id } } });

export function UndeliveredResults() {
  const { t, term } = useText();
  const pages = usePages(['undelivered-results'], params => call(api.GET('/results', { params })));
  const { refetch } = pages.query;
  const onSettled = () => refetch();
  const retry = useMutation({ mutationFn: (id: string) => call(api.POST('/results/{id}/retry', named(id))), onSettled });
  const discard = useMutation({ mutationFn: (id: string) => call(api.DELETE('/results/{id}', named(id))), onSettled });
  useEffect(() => {
    const timers = retry.submittedAt ? REFRESH_MS.map(ms => setTimeout(() => void refetch(), ms)) : [];
    return () => timers.forEach(it => clearTimeout(it));
  }, [retry.submittedAt, refetch]);
  return (
    <div className="stack">
      <p className="muted">{t('hisResultsHelp')}</p>
      <Failure error={retry.error ?? discard.error} />
      <PagedTable
        pages={pages}
        keyOf={row => row.id}
        columns={[
          ['time', row => formatTime(row.since)],
          ['hisDestination', row => row.destination],
          ['hl7Message', row => <>{term('hisResultKind', row.kind)} <CopyId value={row.id} /></>],
          ['accession', row => row.accession],
          ['hisDoctor', row => <Person login={row.doctor} />],
          ['reason', row => <><p className="prose">{term('hisResultCause', row.cause)}</p><p className="muted prose"><Said text={row.detail} /></p></>],
          ['actions', ({ id }) => (
            <div className="row">
              <Button size="small" loading={retry.isPending && retry.variables === id} onClick={() => retry.mutate(id)}>{t('retry')}</Button>
              <Popconfirm title={t('hisAskDiscard')} okText={t('confirm')} okButtonProps={{ danger: true }} onConfirm={() => discard.mutate(id)}>
                <Button size="small">{t('discard')}</Button>
              </Popconfirm>
            </div>
          )],
        ]}
      />
    </div>
  );
}
