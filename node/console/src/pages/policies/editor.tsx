// Edits a document. A draft is checked, and its diff shown, before it can be proposed.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Alert, Button, Form, Input } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Failure, Loaded, Notice } from '../../components/feedback';
import { ActionForm, Dialog, Field } from '../../components/form';
import { useText } from '../../i18n';
import { hasInvalidNumber } from '../../numbers';
import { Carried, carryOver, type Edit, readForm } from './carry';
import { ConsultationForm } from './consultation_form';
import { Diff } from './diff';
import { type Document, usePolicyText } from './document';
import { formatOf } from './formats';
import { GroupTools } from './groups';
import { PRIVACY_SETTINGS, PrivacyForm } from './privacy_form';
import { QualityForm } from './quality_form';
import { parseSettings, SETTINGS, type Settings, SettingsFields, withSettings } from './settings';

type Outcome = Schema['PolicyOutcome'];
type Values = Settings & { text: string; note?: string };

interface Props {
  /** Its version may advance while the dialog is open. */
  document: Document;
  start?: Edit;
  /** Another proposal for this document awaits approval. */
  hasRival: boolean;
  onProposed: (outcome: Outcome) => void;
  onClose: () => void;
}

interface DraftProps extends Props {
  original: Schema['PolicyText'];
  /** What was edited in a form, which then stands in for the text. */
  changes?: Record<string, unknown>;
  start: Edit;
  onCarried: (edit: Edit) => void;
}

export function formOf(name: string) {
  if (name === 'consultation-settings') return ConsultationForm;
  if (name === PRIVACY_SETTINGS) return PrivacyForm;
  return name.endsWith('-quality-rules') ? QualityForm : undefined;
}

export function Editor(props: Props) {
  const { term } = useText();
  const { document, onClose } = props;
  const [start, setStart] = useState<Edit>(props.start ?? { version: document.version });
  const query = usePolicyText(document, start.version);
  return (
    <Dialog title={term('document', document.name)} width={[SETTINGS, PRIVACY_SETTINGS].includes(document.name) ? 640 : 1000} onClose={onClose}>
      <Carried edit={start} />
      <Loaded query={query}>{original => <FormOrText key={start.version} {...props} original={original} start={start} onCarried={setStart} />}</Loaded>
    </Dialog>
  );
}

function FormOrText(props: DraftProps) {
  const { t } = useText();
  const { document, start, original: { version } } = props;
  const [isText, setText] = useState(!start.changes && (!!document.fault || start.text !== undefined));
  const [changes, setChanges] = useState(start.changes ?? {});
  const View = isText ? undefined : formOf(document.name);
  const query = useQuery({ queryKey: ['policy-form', document.name, document.site, version], queryFn: () => readForm(document, version), enabled: !!View });
  if (!View) return <Draft {...props} />;
  return (
    <div className="stack">
      <Loaded query={query}>{({ values }) => <View values={{ ...values, ...changes }} onChange={it => setChanges({ ...changes, ...it })} />}</Loaded>
      <Draft {...props} changes={changes} />
      {!Object.keys(changes).length && <div><Button size="small" onClick={() => setText(true)}>{t('formAsText')}</Button></div>}
    </div>
  );
}

/** Offers to carry the draft of the surrounding form over to the version in force. */
function Outdated({ document, original, changes, onCarried }: DraftProps) {
  const { t } = useText();
  const form = Form.useFormInstance<Values>();
  const carry = useMutation({ mutationFn: (edit: Edit) => carryOver(document, edit, !!changes), onSuccess: edit => onCarried(edit) });

  function begin() {
    const { note, ...values } = form.getFieldsValue();
    if (hasInvalidNumber([changes, values])) return;
    carry.mutate({ version: original.version, note, changes, text: document.name === SETTINGS ? withSettings(original.text, values) : values.text });
  }

  const action = <Button size="small" loading={carry.isPending} onClick={begin}>{t('carryOver')}</Button>;
  return (
    <div className="stack form-note">
      <Alert type="warning" showIcon title={t('superseded', { version: document.version })} action={action} />
      <Failure error={carry.error} />
    </div>
  );
}

function Draft(props: DraftProps) {
  const { document, original, start, changes, hasRival, onProposed, onClose } = props;
  const { t } = useText();
  const { name, site, version } = document;
  const replaces = original.version;
  const firstText = start.text ?? original.text;
  const isInvalid = hasInvalidNumber(changes);
  const [lastCheck, setChecked] = useState<Outcome & Pick<DraftProps, 'changes'>>();
  const checked = lastCheck?.changes === changes ? lastCheck : undefined;
  const isSettings = name === SETTINGS;
  const needsApproval = !site || name === 'expert-roster';
  const isReady = !!checked?.diff.trim();

  async function submit({ note = '', ...values }: Values) {
    if (isInvalid) return;
    const text = changes ? (await readForm(document, original.version, changes)).text : isSettings ? withSettings(original.text, values) : values.text;
    const outcome = await call(api.POST('/policy-proposals', { body: { name, site, text, note: note.trim(), replaces, dry_run: !isReady } }));
    if (isReady) onProposed(outcome);
    else setChecked({ ...outcome, changes });
  }

  return (
    <ActionForm<Values>
      submit={!isReady ? 'checkDraft' : needsApproval ? 'propose' : 'publish'}
      action={submit}
      initial={{ note: start.note, ...(isSettings ? parseSettings(firstText) : { text: firstText }) }}
      onChange={changed => 'note' in changed || setChecked(undefined)}
      onCancel={onClose}
    >
      {isSettings ? <SettingsFields /> : !changes && (
        <Field name="text" label={formatOf(name).label} extra={t(formatOf(name).help)}>
          <Input.TextArea className="source" rows={14} wrap="off" spellCheck={false} autoCapitalize="none" />
        </Field>
      )}
      {!isSettings && !changes && name !== PRIVACY_SETTINGS && <GroupTools name={name} onEdited={() => setChecked(undefined)} />}
      {isInvalid && <Alert className="form-note" type="error" showIcon title={t('correctNumbers')} />}
      {version > replaces && <Outdated {...props} />}
      {checked && (
        <div className="stack form-note">
          {isReady && <Notice type="success" title={t(needsApproval ? 'validNeedsApproval' : 'validAtOnce', { version: checked.version })} />}
          {hasRival && <Notice type="warning" title={t('rivalProposal')} />}
          <Diff text={checked.diff} />
        </div>
      )}
      <Field name="note" label="changeNote" extra={t('changeNoteHelp')} starred required={isReady}><Input /></Field>
    </ActionForm>
  );
}
