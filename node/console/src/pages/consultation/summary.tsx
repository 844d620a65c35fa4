// The parts of a case's summary that the lists, the banner and the case page share.
import { useEffect, useState } from 'react';
import type { Schema } from '../../api/client';
import { isOpen, isOpenAssignment, type Summary } from '../../api/consultation';
import { formatMinute, formatName } from '../../format';
import { useText } from '../../i18n';
import { useChanges } from './changes';

const SOON_S = 600;
const STATE_TONES: Record<string, string> = { unassigned: 'caution', 'awaiting-material': 'caution', reported: 'plain', cancelled: 'plain' };
/** A new report is not green, because its news may be bad. */
const ALERT_TONES: Record<string, string> = { report: 'own', meeting: 'caution', cancelled: 'plain' };

export const patientOf = (it: Summary) => formatName(it.patient_name) || it.patient_id || '—';
export const studyOf = (it: { modality: string; description: string }) => `${it.modality} ${it.description}`.trim();
/** The node records a hospital's own reading as hosted by itself. */
export const isOwnReading = (it: Summary) => !!it.in_house;
/** A report that stands has come back. */
export const hasReport = (summary: Summary) => summary.state === 'reported' && !summary.moved && !summary.alerts.includes('report-withdrawn');
export const isRinging = (summary: Summary) => summary.alerts.some(alert => alert.startsWith('critical'));

/** Says that a case's study is now another patient's, if it is. */
export function useMove() {
  const { t } = useText();
  return (it: Summary) => it.moved && (it.moved.patient_id
    ? t('caseMovedTo', { from: patientOf(it), name: formatName(it.moved.patient_name), id: it.moved.patient_id })
    : t('caseMoved', { from: patientOf(it) }));
}

export function usePersonName() {
  const { term } = useText();
  return ({ name, title, site_name }: Schema['Participant']) => [name, title && term('title', title), site_name].filter(Boolean).join(' · ');
}

/** Counts by the node's clock, because a workstation's may be wrong. */
export function Countdown({ until }: { until: string }) {
  const { t } = useText();
  const { clockOffsetMs } = useChanges();
  const [now, setNow] = useState(Date.now);
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), 1000);
    return () => clearInterval(timer);
  }, []);
  const left = Math.round((Date.parse(until) - now - clockOffsetMs) / 1000);
  const [hours, minutes, seconds] = [Math.floor(Math.abs(left) / 3600), Math.floor(Math.abs(left) / 60) % 60, Math.abs(left) % 60];
  const span = hours ? t('hoursAndMinutes', { hours, minutes }) : t('minutesAndSeconds', { minutes, seconds });
  const tone = left < 0 ? 'alarm' : left < SOON_S ? 'caution' : 'plain';
  return <span role="timer" className={`tag ${tone}`} title={formatMinute(until)}>{t(left < 0 ? 'timeOver' : 'timeLeft', { span })}</span>;
}

/** A guest hears no more of a case after the meeting, so its state and deadline would be out of date. */
const hasLeft = (of: Summary) => isOpen(of) && !!of.invitation_ended;

/** The user's own deadlines, or else the case's. */
export function Deadlines({ of }: { of: Summary }) {
  const { t } = useText();
  const own = isOpenAssignment(of.own) ? of.own : undefined;
  if (hasLeft(of)) return null;
  if (!own && !isOpen(of)) return of.overdue && of.state === 'reported' && <span className="tag alarm">{t('reportedLate')}</span>;
  return (
    <>
      {own?.state === 'offered' && <p>{t('answerDeadline')} <Countdown until={own.answer_by} /></p>}
      <p>{t('reportDeadline')} <Countdown until={own?.due ?? of.due} /></p>
    </>
  );
}

export function UrgencyTag({ of: { urgency } }: { of: Summary }) {
  const { term } = useText();
  return urgency !== 'routine' && <span className={`tag ${urgency === 'emergency' ? 'alarm' : 'caution'}`}>{term('urgency', urgency)}</span>;
}

export function AlertTags({ alerts }: { alerts: Summary['alerts'] }) {
  const { term } = useText();
  return alerts.map(alert => <span key={alert} className={`tag ${ALERT_TONES[alert] ?? 'alarm'}`}>{term('caseAlert', alert)}</span>);
}

export function StateTags({ of }: { of: Summary }) {
  const [{ t, term }, { state, alerts, pooled }] = [useText(), of];
  return (
    <>
      {hasLeft(of) ? <span className="tag plain">{t('meetingPartOver')}</span>
        : <span className={`tag ${STATE_TONES[state] ?? 'own'}`}>{term('consultationState', pooled ? `pooled-${pooled}` : state)}</span>}
      <AlertTags alerts={alerts.filter(alert => alert !== state)} />
    </>
  );
}
