// The site's recent registrations, with their correction and cancellation.
import { useQuery, type UseQueryResult } from '@tanstack/react-query';
import { Input } from 'antd';
import { useMemo, useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { Actions } from '../../components/action_menu';
import { Loaded } from '../../components/feedback';
import { Dialog, FormDialog } from '../../components/form';
import { hadCritical, isSerious, RowFindings } from '../../components/row_findings';
import { type Column, DataTable, PAGINATION } from '../../components/table';
import { useEnabled } from '../../enabled';
import { formatDate, formatName, formatTime, halfWidth } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { PatientLabel } from '../patients/person';
import { AlertTags, hasDanger } from '../screening/alert';
import { PatientAlerts, PatientSheets } from '../screening/panels';
import { bodyOf, BookingFields, type Values } from './fields';

export type Booking = Schema['Booking'];
export type ListedBooking = Schema['BookingView'];
type BookingRows = Schema['BookingListView'];

export const BOOKINGS = ['bookings'];
const POLL_MS = 5000;
/** While the desk waits for the order check of the patient in front of it. */
const CHECK_POLL_MS = 400;
const CHECK_WAIT_MS = 15_000;

export const wordsOf = ({ form, procedure, accession }: Booking) => ({ name: formatName(form.name ?? ''), item: procedure, accession });
const paramsOf = ({ accession }: Booking) => ({ path: { accession } });

/** `awaited` is the accession number of the last registration. */
export function useBookings(awaited?: string) {
  const until = useMemo(() => performance.now() + CHECK_WAIT_MS, [awaited]);
  const isAwaited = (row: ListedBooking) => row.accession === awaited && row.is_checking && performance.now() < until;
  return useQuery({
    queryKey: BOOKINGS,
    queryFn: () => call(api.GET('/bookings', BACKGROUND)),
    refetchInterval: ({ state }) => (state.data?.items.some(isAwaited) ? CHECK_POLL_MS : POLL_MS),
    enabled: !useSession().isLocked,
  });
}

/** Examinations that may harm their patients come first, then the others that wait, and then grave results. */
function placeOf({ alert, state, findings }: ListedBooking): number {
  return [hasDanger(alert), state === 'scheduled', hadCritical(findings), isSerious(findings), true].indexOf(true);
}

const byRisk = (one: ListedBooking, other: ListedBooking) => placeOf(one) - placeOf(other);

interface Props {
  query: UseQueryResult<BookingRows>;
  onAnother: (of: Booking) => void;
  onOpen: (of: Booking) => void;
  onChanged: () => void;
}

export function BookingList({ query, onAnother, onOpen, onChanged }: Props) {
  const { t, term } = useText();
  const mayDecide = useAbilities().may('decisions');
  const screens = useEnabled()('screening');
  const [screened, setScreened] = useState<Booking>();
  const [typed, setTyped] = useState('');
  const [corrected, setCorrected] = useState<Booking>();
  const [cancelled, setCancelled] = useState<Booking>();
  const matches = (it: Booking) => [wordsOf(it).name, it.form.resident_id, it.patient_id, it.accession].join(' ').toUpperCase().includes(typed);

  function alarmOf(row: ListedBooking): string | undefined {
    if (hadCritical(row.findings)) return `${t('criticalFinding')} · ${wordsOf(row).name}`;
    return hasDanger(row.alert) ? `${t('screeningWarnings')} · ${wordsOf(row).name}` : undefined;
  }

  const columns: Column<ListedBooking>[] = [
    ['patient', ({ form: { patient = '', name = '', sex = '', birth_date = '' } }) => <PatientLabel of={{ patient, person: { name, sex, birth_date } }} />],
    ['bookingPatientPhone', row => row.form.patient_phone],
    ['bookingItem', ({ procedure, accession, alert, form: { urgency = 'routine', date = '' } }) => (
      <>
        {procedure} {urgency !== 'routine' && <span className="tag alarm">{term('urgency', urgency)}</span>}
        <p className="muted small">{formatDate(date)} · {accession}</p>
        <p className="row prose"><AlertTags of={alert} /></p>
      </>
    )],
    ['state', row => (
      <>
        {term('orderState', row.state)} {row.prompt && <span className={row.prompt === 'repeated' ? 'tag plain' : 'tag caution'}>{term('bookingPrompt', row.prompt)}</span>}
        {row.is_reported && <span className="tag own">{t('bookingReported')}</span>}
        <RowFindings findings={row.findings} />
        {row.has_unmatched_study && <><span className="tag alarm">{t('bookingUnmatched')}</span><p className="small">{t('bookingUnmatchedHelp')}</p></>}
      </>
    )],
    ['actions', row => (
      <Actions
        of={[
          [mayDecide && row.prompt === 'undecided' ? 'bookingDecide' : 'bookingOpen', () => onOpen(row)],
          screens && row.state === 'scheduled' && ['screeningOpen', () => setScreened(row)],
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
      <Loaded query={query}>
        {({ items }) => <DataTable rows={items.filter(matches).sort(byRisk)} keyOf={row => row.accession} columns={columns} alarmOf={alarmOf} pagination={PAGINATION} />}
      </Loaded>
      {query.data?.truncated && <p className="muted">{t('bookingMore')}</p>}
      {corrected && <Correction of={corrected} onSaved={onChanged} onClose={() => setCorrected(undefined)} />}
      {cancelled && <Cancellation of={cancelled} onChanged={onChanged} onClose={() => setCancelled(undefined)} />}
      {screened && <BookingScreening of={screened} onClose={() => setScreened(undefined)} />}
    </section>
  );
}

export function Cancellation({ of, onChanged, onClose }: { of: Booking; onChanged: () => void; onClose: () => void }) {
  const { t } = useText();
  const cancel = () => call(api.DELETE('/bookings/{accession}', { params: paramsOf(of) })).then(onClose).finally(onChanged);
  return (
    <FormDialog danger={of.prompt !== 'accepted'} title={t('bookingCancel')} submit="confirm" action={cancel} onCancel={onClose}>
      <p className="form-note">{t('bookingAskCancel', wordsOf(of))}</p>
    </FormDialog>
  );
}

export function BookingScreening({ of, onClose }: { of: Booking; onClose: () => void }) {
  const { t } = useText();
  const patient = of.form.patient ?? '';
  return (
    <Dialog title={`${t('screening')} · ${wordsOf(of).name}`} width={760} onClose={onClose}>
      <div className="stack">
        <PatientAlerts patient={patient} />
        <PatientSheets patient={patient} />
      </div>
    </Dialog>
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
