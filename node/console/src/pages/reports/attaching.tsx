// Attaches a report to one of this hospital's studies, as text or as a file.
import { Button, Form, Input, Radio } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { FilePicker, type PickedFile } from '../../components/file_picker';
import { ActionForm, Dialog, Field } from '../../components/form';
import { useText } from '../../i18n';

const REPORT_MEBIBYTES_MAX = 16;

interface Values {
  form: 'text' | 'file';
  text?: string;
  file?: PickedFile;
  title?: string;
  author?: string;
}

interface Props {
  study: string;
  /** Names the patient and the study, so that the report does not go to another. */
  title: string;
  onAttached: () => unknown;
  onClose: () => void;
}

export function AttachDialog({ study, title, onAttached, onClose }: Props) {
  const { t } = useText();
  const [attached, setAttached] = useState<Schema['AttachedReport']>();

  async function attach({ text, file, title, author }: Values) {
    const body = { study, text, file: file?.base64, title: title?.trim() || undefined, author: author?.trim() || undefined };
    setAttached(await call(api.POST('/reports', { body })));
    onAttached();
  }

  return (
    <Dialog title={t('attachReport')} width={640} onClose={onClose}>
      <p className="statement form-note">{title}</p>
      {attached ? (
        <div className="stack">
          <Notice type="success" title={t(attached.is_new ? 'reportAttached' : 'reportKnown')} />
          <div><Button onClick={onClose}>{t('done')}</Button></div>
        </div>
      ) : (
        <ActionForm<Values> submit="attach" action={attach} initial={{ form: 'text' }} onCancel={onClose}>
          <Content />
          <div className="pair">
            <Field name="title" label="reportTitle"><Input /></Field>
            <Field name="author" label="reportAuthor"><Input placeholder={t('authorDefault')} /></Field>
          </div>
        </ActionForm>
      )}
    </Dialog>
  );
}

function Content() {
  const { t, options } = useText();
  const isFile = Form.useWatch<Values['form']>('form') === 'file';
  return (
    <>
      <Field name="form"><Radio.Group optionType="button" options={options('reportForm')} /></Field>
      {isFile ? (
        <Field key="file" name="file" label="file" extra={t('reportFileHelp', { limit: REPORT_MEBIBYTES_MAX })} required>
          <FilePicker accept=".txt,.pdf,.dcm" mebibytesMax={REPORT_MEBIBYTES_MAX} />
        </Field>
      ) : <Field key="text" name="text" label="reportText" rules={[{ whitespace: true }]} required><Input.TextArea rows={8} /></Field>}
    </>
  );
}
