// Registers a patient and an examination at a hospital without an information system.
import { useQueryClient } from '@tanstack/react-query';
import { Button, Card } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call } from '../../api/client';
import { ActionForm, Dialog } from '../../components/form';
import { type Search, SearchBox } from '../../components/search_box';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { plainId } from '../patients/person';
import { NameMatches } from '../patients/search';
import { RegistrationQuestions, saveForRegistration, splitReplies } from '../screening/booking';
import { bodyOf, BookingFields, type Values } from './fields';
import { type Booking, BookingList, BOOKINGS, useBookings, wordsOf } from './list';
import { OpenedBooking } from './opened';
import './page.css';
import { AcceptedInstead, Registered } from './registered';

export function Reception() {
  const { t } = useText();
  const client = useQueryClient();
  const user = useSession().session.user.name;
  const { isTreating } = useAbilities();
  const [start, setStart] = useState<{ key: number; values: Values }>({ key: 0, values: {} });
  const [done, setDone] = useState<Booking>();
  const [opened, setOpened] = useState<Booking>();
  const [isFinding, setFinding] = useState(false);
  const [areAnswersLost, setAnswersLost] = useState(false);
  // A doctor who has registered an own order and done nothing since is taken to its prompt.
  const [isIdle, setIdle] = useState(false);
  const query = useBookings(done?.accession);
  const rowOf = (booking?: Booking) => query.data?.items.find(row => row.accession === booking?.accession);
  const listed = rowOf(done);
  const { patient } = start.values;
  if (isIdle && listed?.prompt === 'undecided') open(listed);

  function open(booking: Booking) {
    setIdle(false);
    setOpened(booking);
  }

  function begin(values: Values) {
    setStart(({ key }) => ({ key: key + 1, values }));
    setFinding(false);
    window.scrollTo(0, 0);
  }

  function changed(registered?: Booking) {
    setDone(registered);
    void client.invalidateQueries({ queryKey: BOOKINGS });
  }

  async function register(values: Values) {
    const { replies, rest } = splitReplies<Values>(values);
    const booking = await call(api.POST('/bookings', { body: { ...bodyOf(rest), patient } }));
    const areSaved = await saveForRegistration(booking, replies);
    setAnswersLost(!areSaved);
    changed(booking);
    begin({ clinician: values.clinician });
    setIdle(areSaved && values.clinician === user);
  }

  const initial = { urgency: 'routine', clinician: isTreating ? user : undefined, ...start.values };
  // The form is only hidden, so that a look at another patient loses nothing.
  return (
    <>
      {opened && (
        <>
          <div className="row">
            <Button onClick={() => setOpened(undefined)}>{t('bookingBack')}</Button>
            {opened.accession === done?.accession && <span className="muted">{t('bookingDone', wordsOf(done))}</span>}
          </div>
          <AcceptedInstead of={rowOf(opened) ?? opened} onChanged={() => changed()} />
          <OpenedBooking of={opened} />
        </>
      )}
      <div hidden={!!opened} onInput={() => setIdle(false)} onPointerDown={() => setIdle(false)}>
        <div className="stack">
          {done && !opened && <Registered key={done.accession} of={done} listed={listed} areAnswersLost={areAnswersLost} onOpen={open} onChanged={() => changed()} />}
          <Card size="small" className="registration">
            <div className="row spread form-note">
              {patient ? <strong>{t('bookingFor', { id: plainId(patient) })}</strong> : <p className="muted">{t('bookingHelp')}</p>}
              <Button onClick={() => setFinding(true)}>{t('bookingFind')}</Button>
            </div>
            <ActionForm<Values> key={start.key} action={register} submit="bookingSubmit" initial={initial} onCancel={patient ? () => begin({}) : undefined}>
              <BookingFields />
              <RegistrationQuestions returning={patient} />
            </ActionForm>
          </Card>
          <BookingList query={query} onAnother={({ form }) => begin({ ...form, item: undefined, date: undefined })} onOpen={open} onChanged={() => changed()} />
        </div>
      </div>
      {isFinding && <Finder onPick={begin} onClose={() => setFinding(false)} />}
    </>
  );
}

function Finder({ onPick, onClose }: { onPick: (values: Values) => void; onClose: () => void }) {
  const { t } = useText();
  const [search, setSearch] = useState<Search>();
  return (
    <Dialog title={t('bookingFind')} width={760} onClose={onClose}>
      <div className="stack">
        <SearchBox label="bookingFindBy" onSearch={setSearch} />
        {search && <NameMatches search={search} onPick={(patient, { name, sex, birth_date }) => onPick({ patient, name, sex, birth_date })} />}
      </div>
    </Dialog>
  );
}
