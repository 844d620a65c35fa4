// The last registration and what it still needs. It stays while the next patient is typed, so each part names its patient.
import { Alert, Button } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { Notice } from '../../components/feedback';
import { useEnabled } from '../../enabled';
import { useText } from '../../i18n';
import { AlertNotice } from '../screening/alert';
import { type Booking, BookingScreening, Cancellation, type ListedBooking, wordsOf } from './list';
import { OptOutWarning } from './opt_out';

interface Props {
  of: Booking;
  /** Its row, once the list has it. */
  listed?: ListedBooking;
  areAnswersLost: boolean;
  onOpen: (of: Booking) => void;
  onChanged: () => void;
}

export function Registered({ of, listed, areAnswersLost, onOpen, onChanged }: Props) {
  const { t } = useText();
  const mayDecide = useAbilities().may('decisions');
  const screens = useEnabled()('screening');
  const [isScreening, setScreening] = useState(false);
  const words = wordsOf(of);
  const isWaiting = (listed ?? of).state === 'scheduled';
  const decide = mayDecide && listed && <Button size="small" type="primary" onClick={() => onOpen(listed)}>{t('bookingDecide')}</Button>;
  return (
    <section className="last-registration" aria-label={t('bookingLast')}>
      <div role="status">
        <strong>{t('bookingDone', words)}</strong>
        {screens && isWaiting && <div><Button size="small" onClick={() => setScreening(true)}>{t('bookingScreen')}</Button></div>}
      </div>
      <div className="brief-notices">
        {listed && <AlertNotice of={listed.alert} subject={`${words.name} · ${words.item}`} />}
        {listed?.prompt === 'undecided' && (
          <Alert type="warning" showIcon title={t('bookingRecognisable', words)} description={t('bookingRecognisableHelp')} action={decide} />
        )}
        {listed && <AcceptedInstead of={listed} onChanged={onChanged} />}
        {areAnswersLost && <Notice type="warning" title={t('screeningNotSaved')} />}
        <OptOutWarning of={of} />
        {(!listed || listed.is_checking) && <p className="muted">{t('bookingChecking')}</p>}
      </div>
      {isScreening && <BookingScreening of={of} onClose={() => setScreening(false)} />}
    </section>
  );
}

/** The step that follows when the doctor has accepted an earlier study. */
export function AcceptedInstead({ of, onChanged }: { of: Booking; onChanged: () => void }) {
  const { t } = useText();
  const [isCancelling, setCancelling] = useState(false);
  if (of.prompt !== 'accepted' || of.state !== 'scheduled') return null;
  const action = <Button size="small" type="primary" onClick={() => setCancelling(true)}>{t('bookingCancel')}</Button>;
  return (
    <>
      <Alert type="info" showIcon title={t('bookingNotNeeded', wordsOf(of))} action={action} />
      {isCancelling && <Cancellation of={of} onChanged={onChanged} onClose={() => setCancelling(false)} />}
    </>
  );
}
