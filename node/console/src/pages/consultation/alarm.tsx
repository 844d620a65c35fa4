// Rings and notifies while a critical finding or an emergency waits. Its ticket yields only counts, so it goes on after
// the session has ended, and cannot name a patient.
import { useEffect, useSyncExternalStore } from 'react';
import { followStream, storeTicket, useStream } from '../../api/stream';
import { InAlertBar, useLeaveFullScreen } from '../../components/alert_bar';
import { useText } from '../../i18n';
import { IS_LAUNCH, type SignedIn } from '../../session/state';
import { useRinging } from './ringing';

export const endAlarm = () => storeTicket('');

/** The title is all that a hidden tab shows. */
export function useCriticalTitle(count: number) {
  const name = useText().t('criticalFinding');
  useEffect(() => {
    if (!count) return;
    document.title = `(${count}) ${name} · Tessera`;
    return () => void (document.title = 'Tessera');
  }, [count, name]);
}

const listeners = new Set<() => void>();
let announced = '';

function subscribe(changed: () => void) {
  listeners.add(changed);
  return () => listeners.delete(changed);
}

/** Repeats the alarm in a window that has none of the console's styles. */
export function SecondScreenAlarm({ screen }: { screen: Window }) {
  const text = useSyncExternalStore(subscribe, () => announced);
  useLeaveFullScreen(text, screen.document);
  return text && <div role="alert" style={{ padding: 10, background: '#b3151f', font: '600 20px sans-serif', textAlign: 'center' }}>{text}</div>;
}

export function Alarm({ signedIn }: { signedIn?: SignedIn }) {
  const { t } = useText();
  const isClinician = !IS_LAUNCH && !!signedIn && !signedIn.is_observer && signedIn.session.permissions.includes('consultations');
  const session = IS_LAUNCH ? undefined : signedIn?.session.csrf_token;
  useEffect(() => followStream(!!session, isClinician), [session, isClinician]);
  const { alarm: { findings, emergencies, unanswered }, hasTicket: isWatching, isInterrupted } = useStream();
  const count = findings ?? 0;
  const message = t('alarmWaiting', { count });
  const demand = emergencies ? t('alarmEmergency', { count: emergencies }) : t('alarmUnanswered', { count: unanswered });
  const isAudible = useRinging(isWatching, count + emergencies + unanswered, count ? message : demand);
  const news = [count && (isClinician ? t('alarmOnMainScreen', { count }) : message), emergencies + unanswered && demand].filter(Boolean).join(' ');
  useEffect(() => {
    announced = news;
    listeners.forEach(changed => changed());
  }, [news]);
  const emergency = emergencies + unanswered > 0 && (
    <InAlertBar count={emergencies + unanswered}>
      <div className={isClinician ? 'critical-banner' : 'critical-banner alarm'} role="alert">
        {isClinician ? <a href={emergencies ? '#/worklist' : '#/consultations'}>{demand}</a> : demand}
      </div>
    </InAlertBar>
  );
  // A clinician who is signed in has the banner with the cases.
  useCriticalTitle(isClinician ? 0 : count);
  if (isClinician || !isWatching) return emergency;
  return (
    <>
      {count > 0 && <InAlertBar count={count}><div className="critical-banner alarm" role="alert" aria-label={t('criticalFinding')}>{message}</div></InAlertBar>}
      {emergency}
      {!signedIn && (isInterrupted || !isAudible) && (
        <p className="alarm-state">{t(isInterrupted ? 'alarmInterrupted' : 'alarmSilent')}</p>
      )}
    </>
  );
}
