// Releases or discards quarantined objects.
import { Button, Input } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Notice, Said } from '../../components/feedback';
import { Field, FormDialog } from '../../components/form';
import { PagedTable, usePages } from '../../components/table';
import { formatDate, formatName, formatTime } from '../../format';
import { useText } from '../../i18n';

export function Quarantine() {
  const { t, say } = useText();
  const pages = usePages(['quarantine'], params => call(api.GET('/quarantine', { params })));
  const [items, setItems] = useState<string[]>([]);
  const [task, setTask] = useState<'release' | 'discard'>();
  const [outcome, setOutcome] = useState<{ title: Record<string, number>; refused: string[] }>();

  async function decide({ reason }: Pick<Schema['QuarantineDecision'], 'reason'>) {
    const done = await call(api.POST('/quarantine/decisions', { body: { items, reason, release: task === 'release' } }));
    const released = done.filed + done.known_already + done.variants + done.replaced;
    setOutcome({ title: { released, discarded: done.discarded }, refused: done.refused.map(pair => pair.join(': ')) });
    setTask(undefined);
    setItems([]);
    await pages.query.refetch();
  }

  return (
    <>
      <div className="row">
        <Button type="primary" disabled={!items.length} onClick={() => setTask('release')}>{t('release')}</Button>
        <Button disabled={!items.length} onClick={() => setTask('discard')}>{t('discard')}</Button>
      </div>
      {outcome && (
        <Notice type={outcome.refused.length ? 'warning' : 'success'} title={t('quarantineDone', outcome.title)} lines={outcome.refused} />
      )}
      <PagedTable
        pages={pages}
        keyOf={row => row.item}
        rowSelection={{ selectedRowKeys: items, onChange: keys => setItems(keys.map(String)) }}
        columns={[
          ['time', row => formatTime(row.received)],
          ['sender', row => (row.sender === 'an import' ? say(row.sender) : row.sender.replace(/ at (\S+)$/, ' ($1)'))],
          ['patient', row => `${formatName(row.patient_name)} ${row.patient}`],
          ['study', row => `${formatDate(row.study_date)} ${row.modality} ${row.description}`],
          ['reason', row => <p className="prose"><Said text={row.why} /></p>],
        ]}
      />
      {task && (
        <FormDialog title={t(task)} submit={task} danger={task === 'discard'} action={decide} onCancel={() => setTask(undefined)}>
          <Field name="reason" label="reason" extra={t('selected', { count: items.length })} required><Input /></Field>
        </FormDialog>
      )}
    </>
  );
}
