// The meaning of a crosswalk file's columns, and the options for reading it.
import { Button, Card, Checkbox, Form, Input, Select } from 'antd';
import type { ReactNode } from 'react';
import type { Schema } from '../../api/client';
import type { operations } from '../../api/schema';
import { Explanation, Failure } from '../../components/feedback';
import { type TextKey, useText } from '../../i18n';

export type Options = NonNullable<operations['preview_crosswalk']['parameters']['query']>;
type TextOption = Exclude<keyof Options, 'remove'>;

interface Props {
  options: Options;
  outline?: Schema['CrosswalkOutline'];
  error: unknown;
  /** The option that `error` is about. */
  field?: string | null;
  disabled: boolean;
  onChange: (options: Options) => void;
}

const IGNORE = 'ignore';

export function Columns({ options, outline, error, field, disabled, onChange }: Props) {
  const { t, options: choices } = useText();
  if (!outline?.columns.length) return null;
  const { columns, sheet } = outline;
  const chosen = new Map(options.columns?.split(',').map(pair => pair.split('=').reverse() as [string, string]));
  const roleOf = ({ number, role }: Schema['CrosswalkColumn']) => chosen.get(String(number)) ?? role ?? IGNORE;
  /** Sends every column's role, so that what is shown is what applies. Another column loses the role. */
  function assign(number: number, role: string) {
    const after = (it: Schema['CrosswalkColumn']) => (it.number === number ? role : roleOf(it) === role ? IGNORE : roleOf(it));
    onChange({ sheet: sheet ?? undefined, columns: columns.map(it => `${after(it)}=${it.number}`).join(',') });
  }
  const reset = options.columns && (
    <Button size="small" disabled={disabled} onClick={() => onChange({ columns: undefined })}>{t('crosswalkResetColumns')}</Button>
  );
  // The columns are the previous sheet's until the preview is updated.
  const isOtherSheet = !!options.sheet && options.sheet !== sheet;
  return (
    <Card title={t('crosswalkColumns')} extra={reset}>
      <div className="stack">
        {field === 'columns' && <Failure error={error} />}
        <ul className="file-columns">
          {columns.map(column => {
            const label = column.header || t('crosswalkColumnNumber', { number: column.number });
            return (
              <li key={column.number}>
                <div>
                  <strong>{label}</strong>
                  <p className="muted">{column.examples.join(' · ')}</p>
                </div>
                <Select
                  aria-label={label}
                  disabled={disabled || isOtherSheet}
                  popupMatchSelectWidth={false}
                  virtual={false}
                  value={roleOf(column)}
                  options={[...choices('crosswalkRole'), ...choices('crosswalkKind')]}
                  onChange={role => assign(column.number, role)}
                />
              </li>
            );
          })}
        </ul>
      </div>
    </Card>
  );
}

export function FileOptions({ options, outline, error, field, disabled, onChange }: Props) {
  const { t, options: choices } = useText();
  const sheets = outline?.sheets ?? [];
  const item = (name: TextOption, label: TextKey, control: ReactNode) => (
    <Form.Item
      label={t(label)}
      htmlFor={`crosswalk-${name}`}
      {...(field === name && { validateStatus: 'error', help: <Explanation error={error} /> })}
    >
      {control}
    </Form.Item>
  );
  const common = (name: TextOption) => ({ id: `crosswalk-${name}`, value: options[name], placeholder: t('crosswalkAutomatic') });
  const text = (name: TextOption, label: TextKey) =>
    item(name, label, <Input {...common(name)} onChange={event => onChange({ [name]: event.target.value })} />);
  const list = (name: TextOption, label: TextKey, values: { value: string; label: string }[], also: Options = {}) =>
    item(name, label, <Select {...common(name)} allowClear options={values} onChange={value => onChange({ ...also, [name]: value })} />);
  return (
    <Card title={t('crosswalkOptions')}>
      <Form layout="vertical" autoComplete="off" disabled={disabled}>
        <div className="file-options">
          {(sheets.length > 0 || options.sheet) &&
            list('sheet', 'crosswalkSheet', sheets.map(value => ({ value, label: value })), { columns: undefined })}
          {!sheets.length && list('encoding', 'crosswalkEncoding', choices('crosswalkEncoding'))}
          {!sheets.length && list('separator', 'crosswalkSeparator', choices('crosswalkSeparator'), { columns: undefined })}
          {text('issuer', 'issuer')}
          {list('date_order', 'crosswalkDateOrder', choices('crosswalkDateOrder'))}
          {list('kind', 'crosswalkDefaultKind', choices('crosswalkKind'))}
          {text('country', 'crosswalkCountry')}
          {text('region', 'crosswalkRegion')}
        </div>
        <Checkbox checked={options.remove} onChange={event => onChange({ remove: event.target.checked })}>{t('crosswalkRemoveRows')}</Checkbox>
      </Form>
    </Card>
  );
}
