// Lists the merges of patient IDs, and undoes one.
import { Button, Input } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { Dialog, Field, FormDialog } from '../../components/form';
import { useFullName } from '../../components/people';
import { type Search, SearchBox } from '../../components/search_box';
import { PagedTable, usePages } from '../../components/table';
import { formatDate, formatId, formatName, formatTime } from '../../format';
import { shownId, type TextKey, useText } from '../../i18n';

type Merge = Schema['Page_PatientMerge']['items'][number];
type Undone = Schema['MergeUndone'];

export function Merges() {
  const { t } = useText();
  const [search, setSearch] = useState<Search>();
  const [chosen, setChosen] = useState<Merge>();
  const [result, setResult] = useState<Undone | null>();
  const pages = usePages(['merges', search], params => call(api.POST('/merges/search', { params, body: { patient: search?.text } })));
  function decided(undone?: Undone) {
    setChosen(undefined);
    setResult(undone);
    void pages.query.refetch();
  }
  return (
    <div className="stack">
      <SearchBox label="mergeSearch" onSearch={setSearch} />
      <PagedTable
        pages={pages}
        columns={[
          ['time', row => formatTime(row.merged)],
          ['mergeRetired', row => <Patient patient={row.retired} />],
          ['mergeSurvivor', row => <Patient patient={row.survivor} />],
          ['state', ({ undone }) => t(!undone ? 'mergeStanding' : undone.pending ? 'mergeUndoing' : 'mergeUndone')],
          ['actions', row => (
            <div className="row">
              {row.undone && <Button size="small" onClick={() => setResult(row.undone)}>{t('mergeResult')}</Button>}
              <Button size="small" onClick={() => setChosen(row)}>{t(row.undone ? 'mergeAllow' : 'mergeUndo')}</Button>
            </div>
          )],
        ]}
      />
      {chosen && <Decision merge={chosen} onDecided={decided} onClose={() => setChosen(undefined)} />}
      {result && <Result undone={result} onClose={() => decided()} />}
    </div>
  );
}

function Patient({ patient: { patient_id, name, sex, birth_date } }: { patient: Schema['MergedPatient'] }) {
  const { term } = useText();
  const parts = [patient_id, name && formatName(name), sex && term('sex', sex), birth_date && formatDate(birth_date)];
  return <span>{parts.filter(Boolean).join(' · ')}</span>;
}

function Decision({ merge, onDecided, onClose }: { merge: Merge; onDecided: (undone?: Undone) => void; onClose: () => void }) {
  const { t } = useText();
  const kind = merge.undone ? 'mergeAllow' : 'mergeUndo';
  async function decide({ reason }: { reason: string }) {
    const body = { patient: merge.retired.id, reason };
    if (!merge.undone) return onDecided(await call(api.POST('/merges/undo', { body })));
    await call(api.POST('/merges/allow', { body }));
    onDecided();
  }
  return (
    <FormDialog title={t(kind)} submit="confirm" danger action={decide} onCancel={onClose}>
      <div className="stack">
        <p><Patient patient={merge.retired} /><br />→ <Patient patient={merge.survivor} /></p>
        <p className="muted">{t(`${kind}Help`)}</p>
        {!merge.undone && !merge.merged && <Notice type="warning" title={t('mergeNoJournal')} />}
        <Field name="reason" label="reason" required><Input /></Field>
      </div>
    </FormDialog>
  );
}

function Result({ undone, onClose }: { undone: Undone; onClose: () => void }) {
  const { t } = useText();
  const order = (it: Schema['MergeItem']) => [formatDate(it.date), it.description, it.accession].filter(Boolean).join(' · ');
  const by = useFullName(undone.by);
  const lists: ['error' | 'warning' | 'success', TextKey, string[]][] = [
    ['error', 'mergeShared', undone.shared_documents.map(shownId)],
    ['warning', 'mergeCheckStudies', undone.studies_to_check.map(order)],
    ['warning', 'mergeCheckOrders', undone.orders_to_check.map(order)],
    ['warning', 'mergeRemoved', undone.removed_documents.map(shownId)],
    ['warning', 'mergeDenials', undone.added_denials.map(it => formatId(it.patient).replace(/^hospital:[^/]*\//, ''))],
    ['success', 'mergeReturnedStudies', undone.returned_studies.map(order)],
    ['success', 'mergeReturnedOrders', undone.returned_orders.map(order)],
  ];
  return (
    <Dialog title={t('mergeUndone')} width={720} onClose={onClose}>
      <div className="stack">
        <p className="muted">{[formatTime(undone.time), by, undone.reason].filter(Boolean).join(' · ')}</p>
        {undone.pending && <Notice type="info" title={t('mergePending')} />}
        <p>{t('mergeEnded', { grants: undone.ended_grants.length, codes: undone.ended_codes, encounters: undone.ended_encounters })}</p>
        {lists.map(([type, title, lines]) => !!lines.length && <Notice key={title} type={type} title={t(title)} lines={lines} />)}
      </div>
    </Dialog>
  );
}
