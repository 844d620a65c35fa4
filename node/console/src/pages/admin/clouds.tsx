// A regional cloud's table, and its studies that wait for a person.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Input, Select } from 'antd';
import { useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { useSiteNames } from '../../api/sites';
import { Failure, Notice } from '../../components/feedback';
import { Field, FormDialog } from '../../components/form';
import { DataTable, PagedTable, PAGINATION, usePages } from '../../components/table';
import { Technical } from '../../components/technical';
import { useText } from '../../i18n';
import { LEAVE_OUT, useCloudColumns } from './cloud_columns';
import { CloudImport } from './cloud_import';

type Row = Schema['CloudRow'];
type Study = Schema['CloudStudy'];
/** A row in a form, with the other rows and the version that it was opened on. */
type Draft = { row: Row; others: Row[]; replaces: number };

const POLL_MS = 5_000;

export const useClouds = () => useQuery({ queryKey: ['clouds'], queryFn: () => call(api.GET('/clouds', BACKGROUND)), refetchInterval: POLL_MS });

export function Cloud({ cloud, onChange }: { cloud: Schema['Cloud']; onChange: () => unknown }) {
  const { t } = useText();
  const columns = useCloudColumns();
  const { name, rows, version: replaces, waiting, due, left_out } = cloud;
  const params = { path: { cloud: name } };
  const [draft, setDraft] = useState<Draft>();
  const review = useMutation({
    mutationFn: async (body: Schema['CloudTable']) => ({ body, effect: await call(api.POST('/clouds/{cloud}/preview', { params, body })) }),
  });
  const without = (row: Row) => rows.filter(it => it !== row);
  const edit = (row: Row) => setDraft({ row, others: without(row), replaces });
  function close() {
    setDraft(undefined);
    review.reset();
    onChange();
  }
  const save = (body: Schema['CloudTable']) => call(api.PUT('/clouds/{cloud}/table', { params, body })).then(close);
  const actions = (row: Row) => (
    <div className="row">
      <Button size="small" onClick={() => edit(row)}>{t('edit')}</Button>
      <Button size="small" disabled={review.isPending} onClick={() => review.mutate({ rows: without(row), replaces })}>{t('cloudRemoveRow')}</Button>
    </div>
  );
  const reviewed = review.data;
  return (
    <section className="stack">
      <h2>{t('cloudTitle', { name })}</h2>
      <p className="muted">{t('cloudHelp')}</p>
      <p>{t('cloudCounts', { waiting, due, left_out })}</p>
      <div className="row">
        <Button onClick={() => edit({})}>{t('cloudAddRow')}</Button>
        <CloudImport version={replaces} review={review.mutateAsync} />
      </div>
      {!draft && <Failure error={review.error} />}
      <DataTable rows={rows} pagination={PAGINATION} columns={[...columns, ['actions', actions]]} />
      {!!waiting && <Waiting cloud={name} onAddRow={edit} onChange={onChange} />}
      {draft && <RowDialog row={draft.row} action={row => review.mutateAsync({ rows: [...draft.others, row], replaces: draft.replaces })} onClose={close} />}
      {reviewed && (
        <FormDialog title={t('cloudReview')} submit="save" danger={!!reviewed.effect.withdrawn} action={() => save(reviewed.body)} onCancel={review.reset}>
          <Effect effect={reviewed.effect} />
        </FormDialog>
      )}
    </section>
  );
}

function Effect({ effect: { assigned, waiting, left_out, withdrawn, truncated } }: { effect: Schema['CloudPreview'] }) {
  const { t } = useText();
  const { nameOf } = useSiteNames();
  return (
    <div className="stack">
      {!!withdrawn && <Notice type="warning" title={t('cloudWithdrawn', { count: withdrawn })} />}
      <ul>{Object.entries(assigned).map(([site, count]) => <li key={site}>{t('cloudGets', { name: nameOf(site), count })}</li>)}</ul>
      <p>{t('cloudRest', { waiting, left_out })}</p>
      {truncated && <p className="muted">{t('cloudPartial')}</p>}
    </div>
  );
}

function TargetFields() {
  const { t } = useText();
  const { sites } = useSiteNames();
  const options = [...sites.map(({ id, name }) => ({ value: id, label: `${name} (${id})` })), { value: LEAVE_OUT, label: t('cloudLeaveOut') }];
  return (
    <>
      <Field name="site" label="cloudSite" required><Select showSearch={{ optionFilterProp: 'label' }} options={options} /></Field>
      <Field name="issuer" label="cloudIssuer" extra={t('cloudIssuerHelp')}><Input /></Field>
    </>
  );
}

function RowDialog({ row, action, onClose }: { row: Row; action: (row: Row) => Promise<unknown>; onClose: () => void }) {
  const { t } = useText();
  return (
    <FormDialog<Row> title={t(row.site ? 'edit' : 'cloudAddRow')} submit="cloudReview" action={action} initial={row} onCancel={onClose}>
      <Field name="institution" label="cloudInstitution" extra={t('cloudAnyHelp')}><Input /></Field>
      <Field name="stated_issuer" label="cloudStatedIssuer" extra={t('cloudStatedIssuerHelp')}><Input /></Field>
      <Field name="accession_prefix" label="cloudAccessionPrefix" extra={t('cloudAnyHelp')}><Input /></Field>
      <Field name="uid_root" label="cloudUidRoot" extra={t('cloudAnyHelp')}><Input /></Field>
      <TargetFields />
    </FormDialog>
  );
}

function Waiting({ cloud, onAddRow, onChange }: { cloud: string; onAddRow: (row: Row) => void; onChange: () => unknown }) {
  const { t, term } = useText();
  const path = { cloud };
  const pages = usePages<Study>(
    ['cloud-waiting', cloud],
    async ({ query }) => ({ ...(await call(api.GET('/clouds/{cloud}/waiting', { ...BACKGROUND, params: { path, query } }))), truncated: false }),
    { refetchInterval: POLL_MS, enabled: true },
  );
  const [chosen, setChosen] = useState<Study>();
  async function assign(body: Schema['CloudAssignment']) {
    await call(api.POST('/clouds/{cloud}/assignments', { params: { path }, body }));
    setChosen(undefined);
    void pages.query.refetch();
    onChange();
  }
  const stated = (field: keyof Schema['CloudSource']) => (row: Study) => row.sources.map(it => it[field] || '—').join(' / ');
  const actions = (row: Study) => (
    <div className="row">
      <Button size="small" onClick={() => setChosen(row)}>{t('cloudAssign')}</Button>
      {row.reason === 'unmatched' && (
        <Button size="small" onClick={() => onAddRow({ institution: row.sources[0]?.institution, stated_issuer: row.sources[0]?.issuer })}>{t('cloudAddRow')}</Button>
      )}
    </div>
  );
  return (
    <>
      <h3>{t('cloudWaiting')}</h3>
      <PagedTable
        pages={pages}
        keyOf={row => row.study}
        columns={[
          ['date', row => row.date],
          ['cloudInstitution', stated('institution')],
          ['cloudStatedIssuer', stated('issuer')],
          ['accession', stated('accession')],
          ['reason', row => term('cloudReason', row.reason)],
          ['actions', actions],
        ]}
      />
      {chosen && (
        <FormDialog<Schema['CloudAssignment']> title={t('cloudAssign')} submit="save" action={values => assign({ ...values, study: chosen.study })} onCancel={() => setChosen(undefined)}>
          <p>{[chosen.date, stated('institution')(chosen), stated('accession')(chosen)].filter(Boolean).join(' · ')}</p>
          <Technical lines={[chosen.study]} />
          <TargetFields />
        </FormDialog>
      )}
    </>
  );
}
