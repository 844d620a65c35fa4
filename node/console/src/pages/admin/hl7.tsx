// The HL7 messages that await review or their study, and the orders.
import { useMutation } from '@tanstack/react-query';
import { Button, Modal, Popconfirm, Tabs } from 'antd';
import { api, call, type Schema } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { Person } from '../../components/people';
import { PagedTable, usePages } from '../../components/table';
import { Readable } from '../../components/technical';
import { formatName, formatTime } from '../../format';
import { shownId, useText } from '../../i18n';
import { Sample, shownAddress } from './hl7_sample';
import { UndeliveredResults } from './results';

const named = (id: string) => ({ params: { path: { id } } });

export function Hl7Feed() {
  const { t } = useText();
  const items = [
    { key: 'messages', label: t('hl7Messages'), children: <Messages /> },
    { key: 'results', label: t('hisResults'), children: <UndeliveredResults /> },
    { key: 'orders', label: t('hl7Orders'), children: <Orders /> },
    { key: 'sample', label: t('hl7Sample'), children: <Sample /> },
  ];
  return <Tabs items={items} destroyOnHidden />;
}

function Messages() {
  const { t, term, say } = useText();
  const pages = usePages(['hl7-messages'], params => call(api.GET('/hl7/messages', { params })));
  const onSettled = () => pages.query.refetch();
  const show = useMutation({ mutationFn: (id: string) => call(api.GET('/hl7/messages/{id}', named(id))) });
  const retry = useMutation({ mutationFn: (id: string) => call(api.POST('/hl7/messages/{id}/retry', named(id))), onSettled });
  const discard = useMutation({
    mutationFn: (id: string) => call(api.DELETE('/hl7/messages/{id}', named(id))),
    onMutate: () => retry.reset(),
    onSettled,
  });
  const reason = ({ condition, cause }: Schema['Hl7Message']) => condition ? `${term('hl7Condition', String(condition))} (${say(cause)})` : say(cause);
  const outcome = retry.data;
  return (
    <div className="stack">
      <p className="muted">{t('hl7Help')}</p>
      <Failure error={show.error ?? retry.error ?? discard.error} />
      {outcome && <Notice type={outcome.kept ? 'warning' : 'success'} title={t(outcome.kept ? 'hl7StillKept' : 'hl7Applied')} lines={outcome.remarks} />}
      <PagedTable
        pages={pages}
        keyOf={row => row.id}
        columns={[
          ['time', row => formatTime(row.received)],
          ['sender', row => <>{row.application}<p className="muted">{shownAddress(row.address)}</p></>],
          ['hl7Message', row => <>{term('hl7RowKind', row.kind)}<p className="muted prose">{row.control_id}</p></>],
          ['hl7Stated', row => <>{row.patient_ids.join(' / ')}<p className="muted prose">{row.order_numbers.join(' / ')}</p></>],
          ['state', row => term('hl7State', row.state)],
          ['reason', row => <p className="prose"><Readable text={reason(row)} /></p>],
          ['actions', ({ id }) => (
            <div className="row">
              <Button size="small" onClick={() => show.mutate(id)}>{t('view')}</Button>
              <Button size="small" loading={retry.isPending && retry.variables === id} onClick={() => retry.mutate(id)}>{t('retry')}</Button>
              <Popconfirm title={t('hl7AskDiscard')} okText={t('confirm')} okButtonProps={{ danger: true }} onConfirm={() => discard.mutate(id)}>
                <Button size="small">{t('discard')}</Button>
              </Popconfirm>
            </div>
          )],
        ]}
      />
      {show.data && (
        <Modal open width={900} footer={null} title={`${t('hl7Message')} ${show.data.control_id}`} onCancel={() => show.reset()}>
          <p>{reason(show.data)}</p>
          <pre className="source" tabIndex={0}>{show.data.text}</pre>
        </Modal>
      )}
    </div>
  );
}

function Orders() {
  const { term } = useText();
  const pages = usePages(['hl7-orders'], params => call(api.GET('/hl7/orders', { params })));
  return (
    <PagedTable
      pages={pages}
      keyOf={row => [row.site, row.placer_number, row.accession, row.procedure, row.study_uid].join('/')}
      columns={[
        ['accession', row => row.accession],
        ['patient', row => <>{formatName(row.patient_name)}<p className="muted">{shownId(row.patient)}</p></>],
        ['hl7Procedure', row => <p className="prose">{row.procedure}</p>],
        ['hl7Scheduled', row => row.scheduled.replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d).*/, '$1-$2-$3 $4:$5')],
        ['hl7OrderedBy', row => <Person login={row.clinician} />],
        ['state', row => term('orderState', row.state)],
      ]}
    />
  );
}
