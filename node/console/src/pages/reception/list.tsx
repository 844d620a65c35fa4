// The site's recent registrations, with their correction and cancellation.
import { useQuery } from '@tanstack/react-query';
import { Input } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { Actions } from '../../components/action_menu';
import { Loaded } from '../../components/feedback';
import { FormDialog } from '../../components/form';
import { type Column, DataTable, PAGINATION } from '../../components/table';
import { formatDate, formatName, formatTime, halfWidth } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { PatientLabel } from '../patients/person';
import { bodyOf, BookingFields, type Values } from './fields';

export type Booking = Schema['Booking'];

export const BOOKINGS = ['bookings'];
const POLL_MS = 5000;

export const wordsOf = ({ form, procedure, accession }: Booking) => ({ name: formatName(form.name ?? ''), item: procedure, accession });
const paramsOf = ({ accession }: Booking) => ({ path: { accession } });

interface Props {
  onAnother: (of: Booking) => void;
  onOpen: (of: Booking) => void;
  onChanged: () => void;
}

export function BookingList({ onAnother, onOpen, onChanged }: Props) {
  const { t, term } = useText();
  const [typed, setTyped] = useState('');
  const [corrected, setCorrected] = useState<Booking>();
  const [cancelled, setCancelled] = useState<Booking>();
  const query = useQuery({ queryKey: BOOKINGS, queryFn: () => call(api.GET('/bookings', BACKGROUND)), refetchInterval: POLL_MS, enabled: !useSession().isLocked });
  const cancel = (it: Booking) => call(api.DELETE('/bookings/{accession}', { params: paramsOf(it) })).then(() => setCancelled(undefined)).finally(onChanged);
  const matches = (it: Booking) => [wordsOf(it).name, it.form.resident_id, it.patient_id, it.accession].join(' ').toUpperCase().includes(typed);
  const columns: Column<Booking>[] = [
    ['patient', ({ form: { patient = '', name = '', sex = '', birth_date = '' } }) => <PatientLabel of={{ patient, person: { name, sex, birth_date } }} />],
    ['bookingPatientPhone', row => row.form.patient_phone],
    ['bookingItem', ({ procedure, accession, form: { urgency = 'routine', date = '' } }) => (
      <>
        {procedure} {urgency !== 'routine' && <span className="tag alarm">{term('urgency', urgency)}</span>}
        <p className="muted small">{formatDate(date)} · {accession}</p>
      </>
    )],
    ['state', row => (
      <>
        {term('orderState', row.state)} {row.prompt && <span className="tag caution">{term('bookingPrompt', row.prompt)}</span>}
        {row.is_reported && <span className="tag good">{t('bookingReported')}</span>}
        {row.has_unmatched_study && <><span className="tag alarm">{t('bookingUnmatched')}</span><p className="small">{t('bookingUnmatchedHelp')}</p></>}
      </>
    )],
    ['actions', row => (
      <Actions
        of={[
          ['bookingOpen', () => onOpen(row)],
          ['bookingAnother', () => onAnother(row)],
          row.state === 'scheduled' && ['bookingCorrect', () => setCorrected(row)],
          row.state === 'scheduled' && ['bookingCancel', () => setCancelled(row)],
        ]}
      />
    )],
  ];
  return (
    <section className="stack tight" aria-label={t('bookingList')}>
      <div className="row spread">
        <h2>{t('bookingList')}</h2>
        <div><Input allowClear aria-label={t('bookingFilter')} placeholder={t('bookingFilter')} onChange={event => setTyped(halfWidth(event.target.value).toUpperCase())} /></div>
      </div>
      <Loaded query={query}>{({ items }) => <DataTable rows={items.filter(matches)} keyOf={row => row.accession} columns={columns} pagination={PAGINATION} />}</Loaded>
      {query.data?.truncated && <p className="muted">{t('bookingMore')}</p>}
      {corrected && <Correction of={corrected} onSaved={onChanged} onClose={() => setCorrected(undefined)} />}
      {cancelled && (
        <FormDialog danger title={t('bookingCancel')} submit="confirm" action={() => cancel(cancelled)} onCancel={() => setCancelled(undefined)}>
          <p className="form-note">{t('bookingAskCancel', wordsOf(cancelled))}</p>
        </FormDialog>
      )}
    </section>
  );
}

function Correction({ of, onSaved, onClose }: { of: Booking; onSaved: () => void; onClose: () => void }) {
  const { t } = useText();
  const { isClinician } = useAbilities();
  const date = formatDate(of.form.date ?? '');
  // An examination that was missed moves to today.
  const initial = { ...of.form, date: date > formatTime(Date.now()) ? date : '' };

  async function save(values: Values) {
    await call(api.PUT('/bookings/{accession}', { params: paramsOf(of), body: bodyOf(values) }));
    onSaved();
    onClose();
  }

  return (
    <FormDialog<Values> title={`${t('bookingCorrect')} · ${of.accession}`} width={800} submit="save" action={save} initial={initial} onCancel={onClose}>
      <p className="muted form-note">{t('bookingCorrectHelp')}</p>
      <BookingFields isDeskCorrection={!isClinician} />
    </FormDialog>
  );
}
