// The devices and hours that other hospitals can book, and how patients prepare.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Input, Popconfirm, Select } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Failure, Loaded, Notice } from '../../components/feedback';
import { Checkboxes, Field, FormDialog, TextField } from '../../components/form';
import { NumberInput } from '../../components/number_input';
import { type Column, DataTable } from '../../components/table';
import { formatDate, halfWidth } from '../../format';
import { useText } from '../../i18n';
import { appointmentOf } from './parts';
import { useItemChoices } from './slots';

type Table = Schema['Timetable'];
type Device = Schema['BookableDevice'];
type Preparation = Schema['PatientPreparation'];
type TypedDevice = Omit<Device, 'hours' | 'closed'> & { hours?: string; closed?: string };

const NEW_DEVICE: Device = { minutes: 15, weekdays: [1, 2, 3, 4, 5], hours: ['08:00-12:00', '14:00-17:00'] };

const listOf = (text = '') => halfWidth(text).split(/[,;、]/).map(it => it.trim()).filter(Boolean);
const replaced = <Row,>(rows: Row[], at: number, ...added: Row[]) => [...rows.slice(0, at), ...added, ...rows.slice(at + 1)];

export function Timetable() {
  const { t } = useText();
  const query = useQuery({ queryKey: ['timetable'], queryFn: () => call(api.GET('/site/timetable')) });
  return (
    <Loaded query={query}>
      {({ timetable, active, paused, outside }) => (
        <div className="stack">
          {!active && <Notice type="info" title={t('timetableInactive')} />}
          {paused && <Notice type="warning" title={t('slotPaused')} />}
          {!!outside.length && <Notice type="warning" title={t('timetableOutside')} lines={outside.map(appointmentOf)} />}
          <Editor of={timetable} onSaved={query.refetch} />
        </div>
      )}
    </Loaded>
  );
}

function Editor({ of, onSaved }: { of: Table; onSaved: () => Promise<unknown> }) {
  const { t, terms } = useText();
  const choices = useItemChoices();
  const [edited, setEdited] = useState<{ list: keyof Table; at: number }>();
  const close = () => setEdited(undefined);

  async function save(change: Partial<Table>) {
    await call(api.PUT('/site/timetable', { body: { ...of, ...change } }));
    await onSaved();
    close();
  }

  const removal = useMutation({ mutationFn: save });
  const namesOf = ({ items }: { items?: string[] }) => items?.map(code => choices.options.find(it => it.value === code)?.label ?? code).join(' · ');
  const buttons = (list: keyof Table, at: number) => (
    <span className="row">
      <Button size="small" onClick={() => setEdited({ list, at })}>{t('timetableEdit')}</Button>
      <Popconfirm title={t('timetableRemoveAsk')} onConfirm={() => removal.mutate({ [list]: replaced<object>(of[list], at) })}>
        <Button size="small" disabled={removal.isPending}>{t('timetableRemove')}</Button>
      </Popconfirm>
    </span>
  );
  const devices: Column<Device>[] = [
    ['timetableDevice', row => <>{row.name}<p className="muted small">{row.place}</p></>],
    ['timetableItems', namesOf],
    ['timetableHours', row => <>{row.hours?.join(', ')}<p className="muted small">{terms('slotWeekday', row.weekdays?.map(String) ?? [])}</p></>],
    ['actions', row => buttons('devices', of.devices.indexOf(row))],
  ];
  const preparations: Column<Preparation>[] = [
    ['timetableItems', namesOf],
    ['slotPreparation', row => <p className="written">{row.text}</p>],
    ['actions', row => buttons('preparations', of.preparations.indexOf(row))],
  ];
  return (
    <>
      <Failure error={removal.error} />
      <div><Button onClick={() => setEdited({ list: 'devices', at: of.devices.length })}>{t('timetableAddDevice')}</Button></div>
      <DataTable rows={of.devices} columns={devices} />
      <div><Button onClick={() => setEdited({ list: 'preparations', at: of.preparations.length })}>{t('timetableAddText')}</Button></div>
      <DataTable rows={of.preparations} columns={preparations} />
      {edited?.list === 'devices' && <DeviceDialog of={of.devices[edited.at] ?? NEW_DEVICE} save={it => save({ devices: replaced(of.devices, edited.at, it) })} onCancel={close} />}
      {edited?.list === 'preparations' && (
        <FormDialog<Preparation>
          title={t('slotPreparation')}
          submit="save"
          initial={of.preparations[edited.at]}
          action={it => save({ preparations: replaced(of.preparations, edited.at, it) })}
          onCancel={close}
        >
          <Field name="items" label="timetableItems" required><Select mode="multiple" {...choices} /></Field>
          <TextField name="text" label="slotPreparation" charsMax={1000} required />
        </FormDialog>
      )}
    </>
  );
}

function DeviceDialog({ of, save, onCancel }: { of: Device; save: (device: Device) => Promise<void>; onCancel: () => void }) {
  const { t, options } = useText();
  const choices = useItemChoices();
  const initial = { ...of, hours: of.hours?.join(', '), closed: of.closed?.map(it => formatDate(it)).join(', ') };
  const action = (it: TypedDevice) => save({ ...it, hours: listOf(it.hours), closed: listOf(it.closed) });
  return (
    <FormDialog<TypedDevice> title={t('timetable')} width={640} submit="save" initial={initial} action={action} onCancel={onCancel}>
      <div className="pair">
        <Field name="name" label="timetableDevice" required><Input /></Field>
        <Field name="place" label="referralPlace" required><Input /></Field>
        <Field name="station_ae" label="timetableStation"><Input /></Field>
        <Field name="minutes" label="timetableMinutes" required><NumberInput min={5} max={240} precision={0} /></Field>
      </div>
      <Field name="items" label="timetableItems" required><Select mode="multiple" {...choices} /></Field>
      <Field name="weekdays" label="timetableWeekdays"><Checkboxes options={options('slotWeekday').map(it => ({ ...it, value: Number(it.value) }))} /></Field>
      <Field name="hours" label="timetableHours" extra={t('timetableCommas')} required><Input /></Field>
      <Field name="closed" label="timetableClosed" extra={t('timetableCommas')}><Input placeholder="2027-10-01, 2027-10-02" /></Field>
    </FormDialog>
  );
}
