// Lists the files that were added to a patient's studies, and withdraws one that was filed by mistake.
import { useMutation } from '@tanstack/react-query';
import { Button, Card, Input } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Failure } from '../../components/feedback';
import { Dialog } from '../../components/form';
import { DataTable, PAGINATION } from '../../components/table';
import { formatDate, formatTime } from '../../format';
import { useText } from '../../i18n';

type Row = Schema['FiledCapture'] & { study: Schema['CaptureTarget'] };

const nameOf = ({ study, series, number }: Row) => `${formatDate(study.date)} ${study.description} · ${series} #${number}`;

export function FiledCaptures({ targets, onChange }: { targets: Schema['CaptureTarget'][]; onChange: () => void }) {
  const { t } = useText();
  const [chosen, setChosen] = useState<Row>();
  const rows = targets.flatMap(study => study.files.map(file => ({ ...file, study })));
  if (!rows.length) return null;
  return (
    <Card title={t('capturesFiled')}>
      <DataTable
        rows={rows}
        keyOf={row => row.sop_instance_uid}
        pagination={PAGINATION}
        columns={[
          ['file', row => nameOf(row)],
          ['captureFiledAt', row => formatTime(row.filed)],
          ['actions', row => <Button onClick={() => setChosen(row)}>{t('withdraw')}</Button>],
        ]}
      />
      {chosen && <Withdrawal row={chosen} onChange={onChange} onClose={() => setChosen(undefined)} />}
    </Card>
  );
}

function Withdrawal({ row, onChange, onClose }: { row: Row; onChange: () => void; onClose: () => void }) {
  const { t } = useText();
  const [reason, setReason] = useState('');
  const withdraw = useMutation({
    mutationFn: () => call(api.POST('/captures/withdrawals', { body: { study_uid: row.study.study_uid, sop_instance_uid: row.sop_instance_uid, reason } })),
    onSuccess() {
      onClose();
      onChange();
    },
  });
  return (
    <Dialog title={nameOf(row)} onClose={onClose}>
      <div className="stack">
        <p>{t('captureWithdrawHelp')}</p>
        <label>{t('reason')}<Input value={reason} onChange={event => setReason(event.target.value)} /></label>
        <Failure error={withdraw.error} />
        <Button type="primary" danger disabled={!reason.trim()} loading={withdraw.isPending} onClick={() => withdraw.mutate()}>{t('withdraw')}</Button>
      </div>
    </Dialog>
  );
}
