// Everything with an end date, and the renewal of contracts and tokens.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Badge, Button, Popconfirm } from 'antd';
import { useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { DaysField } from '../../components/consent_fields';
import { Failure, Notice, Said } from '../../components/feedback';
import { FormDialog } from '../../components/form';
import { DataTable } from '../../components/table';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';

const STATES = {
  valid: ['success', 'expiryValid'],
  expiring: ['warning', 'expiryNear'],
  expired: ['error', 'expiryPast'],
  unknown: ['default', 'expiryUnknown'],
} as const;

export function Renew({ action }: { action: (body: Schema['RenewalTerm']) => Promise<unknown> }) {
  const { t } = useText();
  const [isOpen, setOpen] = useState(false);
  const close = () => setOpen(false);
  const renew = (body: Schema['RenewalTerm']) => action(body).then(close);
  return (
    <>
      <Button size="small" onClick={() => setOpen(true)}>{t('renew')}</Button>
      {isOpen && <FormDialog title={t('renew')} submit="save" action={renew} initial={{ days: 365 }} onCancel={close}><DaysField /></FormDialog>}
    </>
  );
}

export function Expiries() {
  const { t } = useText();
  const query = useQuery({ queryKey: ['expiries'], queryFn: () => call(api.GET('/expiries', BACKGROUND)) });
  const [renewed, setRenewed] = useState<Schema['Contract']>();
  const end = useMutation({
    mutationFn: (id: string) => call(api.DELETE('/contracts/{id}', { params: { path: { id } } })),
    onSettled: () => query.refetch(),
  });
  async function renew({ kind, id }: Schema['ExpiryShown'], body: Schema['RenewalTerm']) {
    const request = { params: { path: { id } }, body };
    if (kind === 'token') await call(api.POST('/tokens/{id}/renewal', request));
    else setRenewed(await call(api.POST('/contracts/{id}/renewal', request)));
    await query.refetch();
  }
  if (!query.data?.length) return <Failure error={query.error} retry={query.refetch} />;
  return (
    <>
      <h2>{t('expiries')}</h2>
      <Failure error={end.error ?? query.error} />
      {renewed?.stage === 'awaits-others' && <Notice type="info" title={t('renewalWaits')} lines={renewed.briefing} />}
      <DataTable
        rows={query.data}
        columns={[
          ['name', row => <p className="prose"><Said text={row.what} /></p>],
          ['until', row => row.ends ? formatMinute(row.ends) : '—'],
          ['state', row => <Badge status={STATES[row.state][0]} text={t(STATES[row.state][1])} />],
          ['detail', row => <><p className="prose"><Said text={row.consequence} /></p><p className="prose muted"><Said text={row.remedy} /></p></>],
          ['actions', row => (
            <div className="row">
              {['contract', 'token'].includes(row.kind) && <Renew key={row.id} action={body => renew(row, body)} />}
              {row.kind === 'contract' && row.state === 'expired' && (
                <Popconfirm title={t('setupAskEnd')} okText={t('confirm')} okButtonProps={{ danger: true }} onConfirm={() => end.mutate(row.id)}>
                  <Button size="small">{t('setupEnd')}</Button>
                </Popconfirm>
              )}
            </div>
          )],
        ]}
      />
    </>
  );
}
