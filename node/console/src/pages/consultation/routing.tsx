// Who was assigned and why, or why nobody is.
import type { Schema } from '../../api/client';
import { type Case, readingStateOf } from '../../api/consultation';
import { Contact } from '../../components/contact';
import { Notice } from '../../components/feedback';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { usePersonName } from './summary';

function useExclusions() {
  const { t, term } = useText();
  return (excluded: Schema['Exclusion'][]) =>
    excluded.map(({ code, message, experts }) => t('expertsExcluded', { reason: term('exclusion', code, message), count: experts }));
}

export function Vacancies({ of }: { of: Case }) {
  const { t, term } = useText();
  const describe = useExclusions();
  /** A case's log has the rules' reasons only as `code: sentence`, joined by semicolons. */
  const reasons = (refusal: string) => refusal.split(/; (?=[a-z-]+: )/).map(it => term('reason', it.split(':')[0]!, it));
  // The warning about the doubt gives the reason.
  if (of.identity === 'in-doubt') return null;
  return of.vacancies.map(({ duty, excluded, refusal }, index) => (
    <Notice
      key={index}
      type="warning"
      title={t('nobodyEligible', { duty: term('duty', duty) })}
      lines={[...(of.expired_contracts ?? []), ...(excluded.length ? describe(excluded) : [t('noRosters')]), ...reasons(refusal), t('routingRetried')].filter(Boolean)}
    />
  ));
}

export function Assignments({ of }: { of: Case }) {
  return <ol className="entries">{of.assignments.map(it => <Assignment key={it.number} of={it} />)}</ol>;
}

function Assignment({ of }: { of: Schema['CaseAssignment'] }) {
  const { expert, duty, state, due, choice, taken } = of;
  const { t, term } = useText();
  const [nameOf, describe] = [usePersonName(), useExclusions()];
  const merits = taken ? [t('takenFromPool')] : [
    choice.named && t('chosenByName'),
    choice.preferred_site && t('chosenForSite'),
    term('hospitalLevel', choice.level),
    choice.specialty_rank && t('chosenForSpecialty', { rank: choice.specialty_rank }),
    t('chosenForLoad', { load: choice.load, capacity: choice.capacity }),
    !choice.named && t('chosenAmong', { count: choice.available }),
    !choice.reachable && t('chosenUnreachable'),
  ];
  return (
    <li>
      <div className="row">
        <strong>{nameOf(expert)}</strong>
        <span className="tag plain">{term('duty', duty)}</span>
        <span className={`tag ${state === 'done' ? 'good' : 'own'}`}>{term('readingState', readingStateOf(of))}</span>
      </div>
      <Contact site={expert.site} />
      <p>{t('reviewDue', { time: formatMinute(due) })}</p>
      <p className="muted">{t('chosenBecause', { merits: merits.filter(Boolean).join(' · ') })}</p>
      {!!choice.excluded.length && (
        <details className="muted">
          <summary>{t('notChosen')}</summary>
          {describe(choice.excluded).map((line, index) => <p key={index}>{line}</p>)}
        </details>
      )}
    </li>
  );
}
