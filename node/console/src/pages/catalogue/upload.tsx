// Uploads a catalogue, an accreditation list, a roster or the directory. The file is checked, and its diff shown, before it can be proposed.
import { useMutation } from '@tanstack/react-query';
import { Button, Input } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { FilePicker, type PickedFile, TABLE_FILES } from '../../components/file_picker';
import { Field, FormDialog } from '../../components/form';
import { Skipped } from '../../components/skipped';
import { download } from '../../download';
import { useText } from '../../i18n';
import { Changes } from '../directory/changes';
import { saveDirectory, Sites } from '../directory/sites';
import { Diff } from '../policies/diff';

const TITLES = { catalogue: 'uploadCatalogue', accreditation: 'uploadAccreditation', 'expert-roster': 'uploadRoster', directory: 'directoryUpload' } as const;

export type TableName = keyof typeof TITLES;
type Outcome = Schema['PolicyOutcome'];

interface Values {
  file: PickedFile;
  sheet?: string;
  note?: string;
}

export function UploadDialog({ name, onProposed, onClose }: { name: TableName; onProposed: (outcome: Outcome) => void; onClose: () => void }) {
  const { t } = useText();
  const [checked, setChecked] = useState<Outcome & { preview?: Schema['SiteDirectory']; isRenewed?: boolean }>();
  const isReady = !!checked?.diff.trim();
  const saveCurrent = useMutation({
    mutationFn: name === 'directory' ? saveDirectory : async () => {
      const { text } = await call(api.POST('/policies/text', { body: { name } }));
      download(`${name}.csv`, new Blob(['\ufeff', text], { type: 'text/csv' }));
    },
  });

  async function importDirectory(file: Schema['DirectoryImport']) {
    const body = { ...file, replaces: checked && isReady ? checked.version - 1 : undefined };
    try {
      const { outcome, preview } = await call(api.POST('/directory/imports', { body }));
      return { ...outcome, preview };
    } catch (error) {
      // The preview may be outdated, so the next attempt makes a new one.
      setChecked(undefined);
      throw error;
    }
  }

  function send(body: Omit<Schema['TableImport'], 'name'>): Promise<Outcome> {
    if (name === 'directory') return importDirectory(body);
    return call(name === 'expert-roster' ? api.POST('/consultations/roster', { body }) : api.POST('/recognition/imports', { body: { name, ...body } }));
  }

  // The file is compared again before it is proposed: somebody may have changed the list since the preview.
  async function submit({ file, sheet, note = '' }: Values) {
    const body = { file: file.base64, sheet: sheet?.trim() || undefined, note: note.trim() };
    const preview = await send({ ...body, dry_run: true });
    if (isReady && preview.version === checked?.version) onProposed(await send({ ...body, dry_run: false }));
    else setChecked({ ...preview, isRenewed: isReady });
  }

  return (
    <FormDialog<Values>
      title={t(TITLES[name])}
      width={1000}
      submit={isReady ? 'propose' : 'checkDraft'}
      action={submit}
      onChange={changed => 'note' in changed || setChecked(undefined)}
      onCancel={onClose}
    >
      <div className="stack tight form-note">
        <p className="muted">{t('uploadHelp')}</p>
        <div><Button size="small" loading={saveCurrent.isPending} onClick={() => saveCurrent.mutate()}>{t('saveCurrent')}</Button></div>
        <Failure error={saveCurrent.error} />
      </div>
      <Field name="file" label="file" required><FilePicker {...TABLE_FILES} /></Field>
      <Field name="sheet" label="sheet"><Input className="narrow" placeholder={t('detectedSheet')} /></Field>
      {checked && (
        <div className="stack form-note">
          {checked.isRenewed && <Notice type="warning" title={t('previewRenewed')} />}
          {isReady && <Notice type="success" title={t('validNeedsApproval', { version: checked.version })} />}
          <Skipped parts={checked.skipped} />
          {checked.preview && <Sites {...checked.preview} />}
          {checked.preview && isReady ? <Changes sites={checked.preview.sites} version={checked.version} /> : <Diff text={checked.diff} />}
        </div>
      )}
      <Field name="note" label="changeNote" extra={t('changeNoteHelp')} starred required={isReady}><Input /></Field>
    </FormDialog>
  );
}
