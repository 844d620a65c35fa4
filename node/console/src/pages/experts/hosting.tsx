// The hospitals that read this hospital's new studies without a request for each.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Popconfirm, Radio, Select } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { useRosters } from '../../api/consultation';
import { Failure, Loaded } from '../../components/feedback';
import { Field, FormDialog } from '../../components/form';
import { DOCTORS, PeoplePicker, Person } from '../../components/people';
import { DataTable } from '../../components/table';
import { useText } from '../../i18n';

type Entry = Schema['HostingEntry'];

const MODALITIES = ['CT', 'MR', 'DX', 'MG', 'US', 'XA', 'NM', 'PT'].map(value => ({ value }));

export function Hosting() {
  const { t, term } = useText();
  const rosters = useRosters().data;
  const nameOf = (site: string) => rosters?.find(it => it.site === site)?.site_name ?? site;
  const query = useQuery({ queryKey: ['hosting'], queryFn: () => call(api.GET('/consultations/hosting')) });
  const [editing, setEditing] = useState<{ entry?: Entry }>();
  const entries = query.data ?? [];

  async function save(body: Entry[]) {
    await call(api.PUT('/consultations/hosting', { body }));
    await query.refetch();
    setEditing(undefined);
  }

  const remove = useMutation({ mutationFn: (entry: Entry) => save(entries.filter(it => it !== entry)) });
  const edited = (entry: Entry) => save(editing?.entry ? entries.map(it => (it === editing.entry ? entry : it)) : [...entries, entry]);
  const table = (rows: Entry[]) => (
    <DataTable
      rows={rows}
      columns={[
        ['provider', row => <p className="narrow">{nameOf(row.provider)}</p>],
        ['hostingMode', row => term('hostingMode', row.mode)],
        ['modality', row => row.modalities?.join(', ') || t('anyModality')],
        ['responsible', row => <Person login={row.responsible} />],
        ['actions', row => (
          <div className="row">
            <Button size="small" onClick={() => setEditing({ entry: row })}>{t('edit')}</Button>
            <Popconfirm title={t('askEndHosting')} okText={t('confirm')} okButtonProps={{ danger: true }} onConfirm={() => remove.mutate(row)}>
              <Button size="small" disabled={remove.isPending}>{t('removeItem')}</Button>
            </Popconfirm>
          </div>
        )],
      ]}
    />
  );
  return (
    <div className="stack">
      <div><Button type="primary" disabled={!query.data} onClick={() => setEditing({})}>{t('addHosting')}</Button></div>
      <Failure error={remove.error} />
      <Loaded query={query}>{table}</Loaded>
      {editing && <EntryDialog entry={editing.entry} onSave={edited} onClose={() => setEditing(undefined)} />}
    </div>
  );
}

function EntryDialog({ entry, onSave, onClose }: { entry?: Entry; onSave: (entry: Entry) => Promise<unknown>; onClose: () => void }) {
  const { t, options } = useText();
  const providers = useRosters().data?.filter(it => (it.own ? it.experts.length : it.contract)).map(it => ({ value: it.site, label: it.site_name }));
  const fieldOf = ({ code, field }: Schema['Problem']) => (code === 'consultation.no_contract' ? 'provider' : field);
  return (
    <FormDialog<Entry> title={t('hosting')} submit="save" action={onSave} initial={entry ?? { mode: 'whole' }} fieldOf={fieldOf} onCancel={onClose}>
      <Field name="provider" label="provider" extra={t('providerHelp')} required>
        <Select showSearch={{ optionFilterProp: 'label' }} options={providers} />
      </Field>
      <Field name="mode" label="hostingMode" extra={t('hostingModeHelp')}><Radio.Group options={options('hostingMode')} /></Field>
      <Field name="modalities" label="modality"><Select mode="tags" placeholder={t('anyModality')} options={MODALITIES} /></Field>
      <Field name="responsible" label="responsible" extra={t('responsibleHelp')} required><PeoplePicker roles={DOCTORS} /></Field>
    </FormDialog>
  );
}
