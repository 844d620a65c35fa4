// The second person's decisions on bulk exports.
import { useQuery, useQueryClient } from '@tanstack/react-query';
import { Button, Radio, Tag } from 'antd';
import { useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { TOPICS } from '../../api/topics';
import { Field, FormDialog, TextField } from '../../components/form';
import { NumberInput } from '../../components/number_input';
import { Person, useFullName } from '../../components/people';
import { PagedTable, usePages } from '../../components/table';
import { formatTime } from '../../format';
import { useText } from '../../i18n';

type Export = Schema['BulkExport'];

const KEY = 'bulk-exports';
const COLOURS = { pending: 'orange', approved: 'green', refused: 'red', used: undefined };

export const useExports = () => useQuery({ queryKey: TOPICS.exports, queryFn: () => call(api.GET('/bulk-exports', BACKGROUND)) });

function Content({ of: { kind, of_user, studies } }: { of: Export }) {
  const { t, term } = useText();
  const user = useFullName(of_user);
  const scope = kind === 'studies' ? t('bulkLimit', { count: studies }) : of_user ? t('bulkOfUser', { user }) : t('bulkOfAll');
  return <div><p>{term('bulkKind', kind)}</p><p className="muted">{scope}</p></div>;
}

export function BulkExports() {
  const { t, term } = useText();
  const client = useQueryClient();
  const pages = usePages([KEY, 'list'], params => call(api.GET('/bulk-exports', { params })));
  const [task, setTask] = useState<{ request: Export; approve: boolean }>();
  function close() {
    setTask(undefined);
    void client.invalidateQueries({ queryKey: [KEY] });
  }
  return (
    <>
      <p className="muted">{t('bulkHelp')}</p>
      <PagedTable
        pages={pages}
        columns={[
          ['time', row => formatTime(row.requested)],
          ['user', row => <Person login={row.user} />],
          ['bulkContent', row => <Content of={row} />],
          ['state', row => <><Tag color={COLOURS[row.state]}>{term('bulkState', row.state)}</Tag><p className="muted">{t('bulkUntil', { time: formatTime(row.until) })}</p></>],
          ['reason', row => <div className="prose"><p>{row.reason}</p><p className="muted"><Person login={row.decided_by} /></p></div>],
          ['actions', row => row.may_decide && (
            <div className="row">
              <Button size="small" onClick={() => setTask({ request: row, approve: true })}>{t('approve')}</Button>
              {row.state !== 'refused' && <Button size="small" onClick={() => setTask({ request: row, approve: false })}>{t('bulkRefuse')}</Button>}
            </div>
          )],
        ]}
      />
      {task && <Decision {...task} onClose={close} />}
    </>
  );
}

/** Without `approve`, the user chooses here. */
export function Decision({ request, approve: given, onClose }: { request: Export; approve?: boolean; onClose: () => void }) {
  const [approve, setApprove] = useState(given ?? true);
  const { t } = useText();
  const decide = (values: Schema['BulkExportDecision']) =>
    call(api.POST('/bulk-exports/{id}/decision', { params: { path: { id: request.id } }, body: { ...values, approve } })).then(onClose);
  const initial = { studies: Math.max(100, request.studies), days: 1 };
  return (
    <FormDialog title={t(given === undefined ? 'taskExport' : approve ? 'approve' : 'bulkRefuse')} submit="confirm" action={decide} initial={initial} onCancel={onClose}>
      <Person login={request.user} />
      <Content of={request} />
      {given === undefined && (
        <Radio.Group
          className="form-note" aria-label={t('verdict')} value={approve} onChange={event => setApprove(event.target.value)}
          options={[{ value: true, label: t('approve') }, { value: false, label: t('bulkRefuse') }]}
        />
      )}
      <TextField name="reason" label="reason" charsMax={200} required />
      {approve && request.kind === 'studies' && (
        <>
          <Field name="studies" label="bulkStudies" required><NumberInput min={21} max={10_000} precision={0} /></Field>
          <Field name="days" label="bulkDays" required><NumberInput min={1} max={365} precision={0} /></Field>
        </>
      )}
    </FormDialog>
  );
}
