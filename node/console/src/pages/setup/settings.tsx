// Forms for keys of the node's configuration.
import { useMutation } from '@tanstack/react-query';
import { Button, Checkbox, Input, Popconfirm, Select } from 'antd';
import { useState } from 'react';
import type { Schema } from '../../api/client';
import { Failure } from '../../components/feedback';
import { FilePicker, type PickedFile } from '../../components/file_picker';
import { ActionForm, Dialog, Field } from '../../components/form';
import { NumberInput } from '../../components/number_input';
import { DataTable } from '../../components/table';
import { halfWidth } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { useSetup } from './state';

type Values = Schema['SettingValues'];
type Typed = Record<string, Schema['SettingValue'] | PickedFile | null | undefined>;

export const PEM_FILES = { accept: '.pem,.crt,.cer,.key', mebibytesMax: 1 };
export const pemText = (file: PickedFile) => atob(file.base64).replace(/^\xef\xbb\xbf/, '');

const CONTROLS = {
  text: <Input />,
  list: <Input />,
  verbatim: <Input.TextArea rows={2} />,
  number: <NumberInput min={1} precision={0} />,
  flag: <Checkbox />,
  charset: <Select allowClear options={[{ value: 'UTF-8' }, { value: 'GBK' }]} />,
  file: <FilePicker {...PEM_FILES} />,
  secret: <Input.Password autoComplete="new-password" />,
};

export interface Setting {
  key: string;
  kind?: keyof typeof CONTROLS;
  required?: boolean;
  /** Filled in while the key has no value. */
  suggested?: string | number;
}

/** These are never read back, and stay as they are if left empty. */
const isWriteOnly = ({ kind }: Setting) => kind === 'file' || kind === 'secret';

function shown(setting: Setting, stored: Values) {
  const value = isWriteOnly(setting) ? undefined : stored[setting.key];
  // A sender with a token has this in place of an address.
  if (value === '0.0.0.0') return undefined;
  return (Array.isArray(value) ? value.join(', ') || undefined : value) ?? setting.suggested;
}

function parsed({ kind }: Setting, value: Typed[string]): Schema['SettingValue'] | undefined {
  if (value === null || value === '') return undefined;
  if (typeof value === 'object' && 'base64' in value) return pemText(value);
  if (typeof value !== 'string' || kind === 'secret' || kind === 'verbatim') return value;
  return kind === 'list' ? halfWidth(value).split(/[\s,、]+/).filter(Boolean) : halfWidth(value) || undefined;
}

export function SettingsForm({ settings, stored, fixed, entry }: { settings: Setting[]; stored?: Values; fixed?: Values; entry?: number }) {
  const { term } = useText();
  const { overview, save } = useSetup();
  const before = stored ?? overview.values;

  function submit(typed: Typed) {
    const [values, unset]: [Values, string[]] = [{ ...fixed }, []];
    for (const setting of settings) {
      const value = parsed(setting, typed[setting.key]);
      if (value !== undefined) values[setting.key] = value;
      else if (shown({ ...setting, suggested: undefined }, before) !== undefined) unset.push(setting.key);
    }
    return save({ values, unset, entry });
  }

  return (
    <ActionForm<Typed> submit="setupSave" action={submit} initial={Object.fromEntries(settings.map(it => [it.key, shown(it, before)]))}>
      <div className="settings-grid">
        {settings.map(({ key, kind = 'text', required }) => (
          <Field key={key} name={key} caption={term('setupKey', key)} extra={term('setupKeyHelp', key, '')} required={required} valuePropName={kind === 'flag' ? 'checked' : 'value'}>
            {CONTROLS[kind]}
          </Field>
        ))}
      </div>
    </ActionForm>
  );
}

export function RemoveSection({ section, entry, label }: { section: string; entry?: number; label: TextKey }) {
  const { t } = useText();
  const { save } = useSetup();
  const remove = useMutation({ mutationFn: () => save({ values: {}, unset: [section], entry }) });
  return (
    <div>
      <Popconfirm title={t('setupAskRemove')} okText={t('confirm')} onConfirm={() => remove.mutate()}>
        <Button danger size="small" loading={remove.isPending}>{t(label)}</Button>
      </Popconfirm>
      <Failure error={remove.error} />
    </div>
  );
}

/** A section that repeats. Its first setting names an entry, and the next two say where it is. */
export function SettingsList({ title, section, settings, entries }: { title: TextKey; section: string; settings: Setting[]; entries: Values[] }) {
  const { t } = useText();
  const { overview } = useSetup();
  const [entry, setEntry] = useState<number>();
  const cell = (values: Values, from: number, to: number) => settings.slice(from, to).map(it => shown(it, values)).join(' ');
  return (
    <>
      <div className="row spread"><h2>{t(title)}</h2><Button onClick={() => setEntry(entries.length)}>{t('setupAdd')}</Button></div>
      <DataTable
        rows={entries.map((values, index) => ({ values, index }))}
        columns={[
          ['name', row => cell(row.values, 0, 1)],
          ['deviceAddress', row => cell(row.values, 1, 3)],
          ['actions', row => (
            <div className="row">
              <Button size="small" onClick={() => setEntry(row.index)}>{t('edit')}</Button>
              <RemoveSection section={section} entry={row.index} label="removeDevice" />
            </div>
          )],
        ]}
      />
      {entry !== undefined && (
        <Dialog title={t(title)} width={760} onClose={() => setEntry(undefined)}>
          <SettingsForm settings={settings} stored={{ ...overview.values, ...entries[entry] }} entry={entry} />
        </Dialog>
      )}
    </>
  );
}
