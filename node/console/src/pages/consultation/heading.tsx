// Whose case it is, its state and its steps. The patient's name stays on the screen when the page scrolls.
import { type ReactNode, useState } from 'react';
import type { Case } from '../../api/consultation';
import { formatDate } from '../../format';
import { useText } from '../../i18n';
import { PinnedEvidence } from './evidence';
import { Steps } from './steps';
import { Deadlines, isOwnReading, patientOf, StateTags, studyOf, UrgencyTag } from './summary';

/** The page has a notice of its own for each of these alerts, and the deadline says when it has passed. */
const TOLD_ELSEWHERE = ['critical', 'critical-escalated', 'critical-undelivered', 'undelivered', 'identity-in-doubt', 'unassigned', 'material', 'corrected', 'study-changed', 'overdue'];

/** Follows whether the name has gone off the screen or under the alert bar. */
function watchName(name: HTMLElement, onChange: (isOutOfSight: boolean) => void) {
  function look() {
    const alertsHeight = document.querySelector('.alert-bar')?.clientHeight ?? 0;
    onChange(window.scrollY > 0 && name.getBoundingClientRect().top < alertsHeight);
  }
  window.addEventListener('scroll', look, { passive: true });
  return () => window.removeEventListener('scroll', look);
}

/** `offers` lead out of the case, as a referral does. */
export function Heading({ of, offers }: { of: Case; offers?: ReactNode }) {
  const { t, term } = useText();
  const { summary } = of;
  const [isOutOfSight, setOutOfSight] = useState(false);
  const [nameRef] = useState(() => (name: HTMLHeadingElement) => watchName(name, setOutOfSight));
  const patient = [term('sex', summary.sex), summary.birth_date && t('born', { date: formatDate(summary.birth_date) }), summary.patient_id];
  const request = [studyOf(summary), isOwnReading(summary) ? t('ownReading') : term('service', summary.service), term('specialty', summary.specialty)];
  const alerts = of.outline ? summary.alerts : summary.alerts.filter(alert => !TOLD_ELSEWHERE.includes(alert));
  return (
    <section className="case-bar" aria-label={t('caseSummary')}>
      <div className="row"><h2 ref={nameRef}>{patientOf(summary)}</h2><UrgencyTag of={summary} /><StateTags of={{ ...summary, alerts }} /></div>
      <p className="muted">{[...patient, ...request].filter(Boolean).join(' · ')}</p>
      <div className="row"><Deadlines of={summary} /></div>
      <Steps of={of} offers={offers} />
      <PinnedEvidence of={of} />
      {isOutOfSight && (
        <div className="case-name" aria-hidden>
          <strong>{patientOf(summary)}</strong> <span className="muted">{[term('sex', summary.sex), summary.patient_id, studyOf(summary)].filter(Boolean).join(' · ')}</span>
        </div>
      )}
    </section>
  );
}
