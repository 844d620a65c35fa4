// The descriptions and order codes that await a mapping, and this hospital's own mappings.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Input, Popconfirm, Tabs } from 'antd';
import { useState } from 'react';
import { type Item, useNames } from '../../api/catalogue';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { Failure, Loaded, Notice } from '../../components/feedback';
import { FilePicker, type PickedFile, TABLE_FILES } from '../../components/file_picker';
import { Field, FormDialog } from '../../components/form';
import { Person } from '../../components/people';
import { SiteName } from '../../components/site_field';
import { DataTable, PAGINATION } from '../../components/table';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { DOUBTS_PER_STUDY, MappingDialog, type Subject } from './mapping_dialog';
import { ShareMappings } from './sharing';

type Unmapped = Schema['Unmapped'];
type Local = Schema['LocalMapping'];

const POLL_MS = 10_000;
const SCANNING_POLL_MS = 2000;

const keyOf = ({ site, modality, text }: Pick<Local, 'site' | 'modality' | 'text'>) => `${site}/${modality}/${text}`;

export function Mapping() {
  const { t } = useText();
  const [subject, setSubject] = useState<Subject>();
  const [isImporting, setImporting] = useState(false);
  const [imported, setImported] = useState<number>();
  const query = useQuery({
    queryKey: ['mappings'],
    queryFn: () => call(api.GET('/recognition/mappings', BACKGROUND)),
    refetchInterval: ({ state }) => (state.data?.scanning ? SCANNING_POLL_MS : POLL_MS),
    enabled: !useSession().isLocked,
  });

  async function importCodes({ file, sheet }: { file: PickedFile; sheet?: string }) {
    setImported(await call(api.POST('/recognition/mapping-imports', { body: { file: file.base64, sheet: sheet?.trim() || undefined } })));
    await query.refetch();
    setImporting(false);
  }

  const tabs = ({ unmapped, mappings }: Schema['MappingReview']) => [
    { key: 'review', label: t('toMap', { count: unmapped.length }), children: <ReviewList rows={unmapped} onMap={setSubject} onMapped={query.refetch} /> },
    { key: 'own', label: t('ownMappings', { count: mappings.length }), children: <OwnMappings rows={mappings} onEdit={setSubject} onRemoved={query.refetch} /> },
  ];
  return (
    <>
      <p className="muted">{t('mappingHelp')}</p>
      <div className="row">
        <Button onClick={() => setSubject({})}>{t('addMapping')}</Button>
        <Button onClick={() => setImporting(true)}>{t('importCodes')}</Button>
        <ShareMappings />
      </div>
      {imported !== undefined && <Notice type="success" title={t('codesImported', { count: imported })} />}
      {query.data?.truncated && <Notice type="warning" title={t('mappingTruncated')} />}
      <Loaded query={query}>{review => <Tabs items={tabs(review)} />}</Loaded>
      {query.data?.scanning && <Notice type="info" title={t('mappingScanning')} />}
      {subject && <MappingDialog subject={subject} onMapped={query.refetch} onClose={() => setSubject(undefined)} />}
      {isImporting && (
        <FormDialog title={t('importCodes')} submit="upload" action={importCodes} onCancel={() => setImporting(false)}>
          <Field name="file" label="file" extra={t('codeTableHelp')} required><FilePicker {...TABLE_FILES} /></Field>
          <Field name="sheet" label="sheet"><Input placeholder={t('detectedSheet')} /></Field>
        </FormDialog>
      )}
    </>
  );
}

/** One click maps the text, unless its studies may differ from each other. */
function Suggestions({ row, onMapped }: { row: Unmapped; onMapped: () => unknown }) {
  const { t } = useText();
  const { nameOf, namesOf } = useNames();
  const { site, text, modality, doubt, suggestions } = row;
  const confirm = useMutation({
    mutationFn: ({ code }: Item) => call(api.POST('/recognition/mappings', { body: { site, text, modality: modality || undefined, items: [code] } })),
    onSuccess: () => void onMapped(),
  });
  if (confirm.isSuccess) return <span className="tag good">{t('confirmedAs', { item: nameOf(confirm.variables) })}</span>;
  if (!text || !suggestions.length || DOUBTS_PER_STUDY.includes(doubt)) return <p className="prose">{namesOf(suggestions) || '—'}</p>;
  return (
    <div className="row prose">
      {suggestions.map(item => (
        <Button key={item.code} size="small" className="wrapping" disabled={confirm.isPending} onClick={() => confirm.mutate(item)}>
          {t('confirmAs', { item: nameOf(item) })}
        </Button>
      ))}
      <Failure error={confirm.error} />
    </div>
  );
}

function ReviewList({ rows, onMap, onMapped }: { rows: Unmapped[]; onMap: (subject: Subject) => void; onMapped: () => unknown }) {
  const { t, term } = useText();
  const { is_shared } = useSession();
  return (
    <DataTable
      rows={rows}
      keyOf={row => `${keyOf(row)}/${row.doubt}`}
      pagination={PAGINATION}
      columns={[
        ['localText', row => <div className="narrow">{row.text || t('withoutDescription')}{is_shared && <p className="muted"><SiteName id={row.site} /></p>}</div>],
        ['modality', row => row.modality || t('fromOrder')],
        ['occurrences', row => row.count],
        ['reason', row => <p className="narrow">{term('doubt', row.doubt)}</p>],
        ['suggestions', row => <Suggestions row={row} onMapped={onMapped} />],
        ['actions', row => <Button size="small" onClick={() => onMap(row)}>{t('map')}</Button>],
      ]}
    />
  );
}

function OwnMappings({ rows, onEdit, onRemoved }: { rows: Local[]; onEdit: (subject: Subject) => void; onRemoved: () => unknown }) {
  const { t } = useText();
  const { namesOf } = useNames();
  const [typed, setTyped] = useState('');
  const remove = useMutation({
    mutationFn: ({ site, text, modality }: Local) =>
      call(api.POST('/recognition/mappings', { body: { site, text, modality: modality || undefined, remove: true } })),
    onSuccess: () => onRemoved(),
  });
  const matches = (row: Local) => `${row.text} ${namesOf(row.items)}`.toLowerCase().includes(typed.trim().toLowerCase());
  return (
    <div className="stack">
      <Input allowClear className="prose" aria-label={t('search')} placeholder={t('search')} onChange={event => setTyped(event.target.value)} />
      <Failure error={remove.error} />
      <DataTable
        rows={rows.filter(matches)}
        keyOf={keyOf}
        pagination={PAGINATION}
        columns={[
          ['localText', row => <p className="narrow">{row.text}</p>],
          ['modality', row => row.modality || t('anyModality')],
          ['items', row => <p className="prose">{namesOf(row.items) || t('noItem')}</p>],
          ['mappedBy', row => <><Person login={row.by} /><p className="muted">{formatMinute(row.time)}</p></>],
          ['actions', row => (
            <div className="row">
              <Button size="small" onClick={() => onEdit(row)}>{t('edit')}</Button>
              <Popconfirm title={t('askRemoveMapping')} okText={t('confirm')} okButtonProps={{ danger: true }} onConfirm={() => remove.mutate(row)}>
                <Button size="small">{t('removeMapping')}</Button>
              </Popconfirm>
            </div>
          )],
        ]}
      />
    </div>
  );
}
