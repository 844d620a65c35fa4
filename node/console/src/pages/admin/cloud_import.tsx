// Reads a cloud's whole table from a spreadsheet, and shows its rows before their effect is reviewed.
import { Button } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { FilePicker, type PickedFile, TABLE_FILES } from '../../components/file_picker';
import { Field, FormDialog } from '../../components/form';
import { Skipped } from '../../components/skipped';
import { DataTable, PAGINATION } from '../../components/table';
import { useText } from '../../i18n';
import { useCloudColumns } from './cloud_columns';

type Content = Schema['CloudTableContent'];

interface Props {
  /** The version of the table in force. */
  version: number;
  review: (table: Schema['CloudTable']) => Promise<unknown>;
}

export function CloudImport({ version, review }: Props) {
  const { t } = useText();
  const [replaces, setReplaces] = useState<number>();
  const [content, setContent] = useState<Content>();
  function close() {
    setReplaces(undefined);
    setContent(undefined);
  }
  const read = async ({ file }: { file: PickedFile }) => setContent(await call(api.POST('/cloud-table-files', { body: { file: file.base64 } })));
  return (
    <>
      <Button onClick={() => setReplaces(version)}>{t('cloudImport')}</Button>
      {replaces !== undefined && !content && (
        <FormDialog<{ file: PickedFile }> title={t('cloudImport')} submit="cloudImportRead" action={read} onCancel={close}>
          <Field name="file" label="file" extra={t('cloudImportHelp')} required><FilePicker {...TABLE_FILES} /></Field>
        </FormDialog>
      )}
      {replaces !== undefined && content && (
        <FormDialog title={t('cloudImport')} width={960} submit="cloudReview" action={() => review({ rows: content.rows, lines: content.lines, replaces }).then(close)} onCancel={close}>
          <Rows content={content} />
        </FormDialog>
      )}
    </>
  );
}

function Rows({ content }: { content: Content }) {
  const { t } = useText();
  const columns = useCloudColumns();
  return (
    <div className="stack">
      <p>{t('cloudImportReplaces', { count: content.rows.length })}</p>
      {content.ignored_columns.length > 0 && <Notice type="warning" title={t('cloudImportIgnored', { names: content.ignored_columns.join(', ') })} />}
      <Skipped parts={content.skipped} />
      <DataTable rows={content.rows} pagination={PAGINATION} columns={columns} />
    </div>
  );
}
