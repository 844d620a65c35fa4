// A document's list, such as its templates or rules, with a dialog for each entry.
import { Button, Input, Select } from 'antd';
import { type ComponentProps, type ReactNode, useState } from 'react';
import { Field, FormDialog } from '../../components/form';
import { type Column, DataTable } from '../../components/table';
import { type TextKey, useText } from '../../i18n';

/** `onChange` takes the top-level keys that were edited. */
export interface FormProps {
  values: Record<string, unknown>;
  onChange: (changes: Record<string, unknown>) => void;
}

export const MODALITIES = ['CT', 'MR', 'DX', 'CR', 'MG', 'US', 'XA', 'RF', 'NM', 'PT'].map(value => ({ value }));
const NAME_CHARS_MAX = 64;
const WORDS_MAX = 64;

/** A document leaves out what is empty. Zero is a value. */
const isSet = (value: unknown) => value != null && value !== '' && value !== false && !(Array.isArray(value) && !value.length);

interface Props<Entry> {
  title: TextKey;
  entries: Entry[];
  columns: Column<Entry>[];
  blank?: () => Partial<Entry>;
  fields: (others: Entry[], isNew: boolean) => ReactNode;
  onChange: (entries: Entry[]) => void;
}

export function Entries<Entry extends object>({ title, entries, columns, blank, fields, onChange }: Props<Entry>) {
  const { t } = useText();
  const [open, setOpen] = useState<Partial<Entry>>();
  const others = entries.filter(it => it !== open);
  const isNew = others.length === entries.length;

  // The dialog returns only its own fields, so the entry's other keys stay.
  async function save(values: Entry) {
    const entry = Object.fromEntries(Object.entries({ ...open, ...values }).filter(([, value]) => isSet(value))) as Entry;
    onChange(isNew ? [...entries, entry] : entries.map(it => (it === open ? entry : it)));
    setOpen(undefined);
  }

  const actions = (row: Entry) => (
    <div className="row">
      <Button size="small" onClick={() => setOpen(row)}>{t('edit')}</Button>
      <Button size="small" onClick={() => onChange(entries.filter(it => it !== row))}>{t('formRemove')}</Button>
    </div>
  );
  return (
    <div className="stack">
      <div><Button onClick={() => setOpen(blank?.() ?? {})}>{t('formAdd')}</Button></div>
      <DataTable rows={entries} columns={[...columns, ['actions', actions]]} />
      {open && (
        <FormDialog<Entry> title={t(title)} width={720} submit="confirm" action={save} initial={open} onCancel={() => setOpen(undefined)}>
          {fields(others, isNew)}
        </FormDialog>
      )}
    </div>
  );
}

type FieldProps = ComponentProps<typeof Field>;

export function NameField({ taken = [], rules = [], ...field }: FieldProps & { taken?: string[] }) {
  const { t } = useText();
  const validator = (_: unknown, name: string) => (taken.includes(name) ? Promise.reject(new Error(t('formNameTaken'))) : Promise.resolve());
  const length = { max: NAME_CHARS_MAX, message: t('textTooLong', { max: NAME_CHARS_MAX }) };
  return <Field {...field} rules={[...rules, { whitespace: true }, length, { validator }]}><Input /></Field>;
}

export function WordsField(field: FieldProps) {
  const { t } = useText();
  return (
    <Field {...field} normalize={(words: string[]) => words.map(it => it.trim()).filter(Boolean)}>
      <Select mode="tags" maxCount={WORDS_MAX} notFoundContent={null} tokenSeparators={[',', '，', '、', ';', '；', '\n']} placeholder={t('formWordsHelp')} />
    </Field>
  );
}
