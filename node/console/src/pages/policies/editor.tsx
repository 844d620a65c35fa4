// Edits a document. A draft is checked, and its diff shown, before it can be proposed.
import { Alert, Button, Input } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Loaded, Notice } from '../../components/feedback';
import { ActionForm, Dialog, Field } from '../../components/form';
import { useText } from '../../i18n';
import { Diff } from './diff';
import { type Document, usePolicyText } from './document';
import { formatOf } from './formats';
import { parseSettings, SETTINGS, type Settings, SettingsFields, withSettings } from './settings';

type Outcome = Schema['PolicyOutcome'];
type Values = Settings & { text: string; note?: string };

interface Props {
  /** Its version may advance while the dialog is open. */
  document: Document;
  onProposed: (outcome: Outcome) => void;
  onClose: () => void;
}

export function Editor(props: Props) {
  const { term } = useText();
  const { document, onClose } = props;
  const [edited] = useState(document.version);
  const query = usePolicyText(document, edited);
  return (
    <Dialog title={term('document', document.name)} width={document.name === SETTINGS ? 640 : 1000} onClose={onClose}>
      <Loaded query={query}>{original => <Draft {...props} original={original} />}</Loaded>
    </Dialog>
  );
}

function Draft({ document, original, onProposed, onClose }: Props & { original: Schema['PolicyText'] }) {
  const { t } = useText();
  const { name, site, version } = document;
  const [replaces, setReplaces] = useState(original.version);
  const [checked, setChecked] = useState<Outcome>();
  const isSettings = name === SETTINGS;
  const needsApproval = !site || name === 'expert-roster';
  const isReady = !!checked?.diff.trim();

  async function submit({ note = '', ...values }: Values) {
    const text = isSettings ? withSettings(original.text, values) : values.text;
    const outcome = await call(api.POST('/policy-proposals', { body: { name, site, text, note: note.trim(), replaces, dry_run: !isReady } }));
    if (isReady) onProposed(outcome);
    else setChecked(outcome);
  }

  function rebase() {
    setReplaces(version);
    setChecked(undefined);
  }

  return (
    <ActionForm<Values>
      submit={!isReady ? 'checkDraft' : needsApproval ? 'propose' : 'publish'}
      action={submit}
      initial={isSettings ? parseSettings(original.text) : { text: original.text }}
      onChange={changed => 'note' in changed || setChecked(undefined)}
      onCancel={onClose}
    >
      {isSettings ? <SettingsFields /> : (
        <Field name="text" label={formatOf(name).label} extra={t(formatOf(name).help)}>
          <Input.TextArea className="source" rows={14} wrap="off" spellCheck={false} autoCapitalize="none" />
        </Field>
      )}
      {version > replaces && (
        <Alert className="form-note" type="warning" showIcon title={t('superseded', { version })} action={<Button size="small" onClick={rebase}>{t('keepDraft')}</Button>} />
      )}
      {checked && (
        <div className="stack form-note">
          {isReady && <Notice type="success" title={t(needsApproval ? 'validNeedsApproval' : 'validAtOnce', { version: checked.version })} />}
          <Diff text={checked.diff} />
        </div>
      )}
      <Field name="note" label="changeNote" extra={t('changeNoteHelp')} required={isReady}><Input /></Field>
    </ActionForm>
  );
}
