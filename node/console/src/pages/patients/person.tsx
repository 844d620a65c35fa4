// Who the patient is, and a warning if a study names somebody else.
import type { ReactNode } from 'react';
import type { Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { formatDate, formatName } from '../../format';
import { useText } from '../../i18n';

export type Person = Schema['PatientDetails'];

/** What one hospital's study says of its patient. */
export interface Statement {
  siteName: string;
  person: Person;
}

const DAY_MS = 86_400_000;
/** Younger children's ages are given in months. */
const INFANT_MONTHS = 24;

/** An identifier without its kind, and a patient ID without its issuer. */
export const plainId = (identifier: string) => identifier.replace(/^(hospital:[^/]*\/|[a-z-]+:)/, '');

/** Whether the node made up the identifier for one study, so that it means nothing to a reader. */
const isStudysOwn = (identifier: string): boolean => plainId(identifier).startsWith('?study/');

export function usePersonText() {
  const { t, term } = useText();
  function ageOf(birthDate: string) {
    const [born, now] = [new Date(`${formatDate(birthDate)}T00:00`), new Date()];
    if (!(born <= now)) return '';
    const months = (now.getFullYear() - born.getFullYear()) * 12 + now.getMonth() - born.getMonth() - Number(now.getDate() < born.getDate());
    if (months >= INFANT_MONTHS) return t('patientYears', { count: Math.floor(months / 12) });
    return months ? t('patientMonths', { count: months }) : t('patientDays', { count: Math.floor((now.getTime() - born.getTime()) / DAY_MS) });
  }
  const joined = (...parts: string[]) => parts.filter(Boolean).join(' · ');
  return {
    sexAndAge: (it?: Person | null) => (it ? joined(term('sex', it.sex), it.birth_date && ageOf(it.birth_date)) : ''),
    inFull: (it: Person) => joined(formatName(it.name), term('sex', it.sex), it.birth_date && t('born', { date: formatDate(it.birth_date) })),
  };
}

/** A patient in a list. */
export function PatientLabel({ of: { patient, person } }: { of: { patient: string; person?: Person | null } }) {
  const { sexAndAge } = usePersonText();
  return (
    <span className="patient-label">
      <span><strong>{formatName(person?.name ?? '')}</strong> {sexAndAge(person)}</span>
      <span className="muted">{plainId(patient)}</span>
    </span>
  );
}

interface Props {
  patient: string;
  own?: Person | null;
  statements: Statement[];
  children?: ReactNode;
}

/** What this hospital does not know is taken from a study that contradicts nothing, and marked as such. */
export function PatientBanner({ patient, own, statements, children }: Props) {
  const { t } = useText();
  const { sexAndAge, inFull } = usePersonText();
  const agreeing = statements.find(it => it.person.name && !it.person.differs);
  const field = (name: 'name' | 'sex' | 'birth_date') => own?.[name] || agreeing?.person[name] || '';
  // The node leaves out a child's birth date that is its mother's, and its studies have that one too.
  const person = { name: field('name'), sex: field('sex'), birth_date: own?.name ? own.birth_date : field('birth_date') };
  const line = (it: Statement) => t('patientStatedAt', { site: it.siteName, person: inFull(it.person) });
  const differing = [...new Set(statements.filter(it => it.person.differs).map(line))];
  return (
    <>
      <section className="patient-banner" aria-label={t('patientDetails')}>
        <h2>{formatName(person.name) || (own && <span className="muted">{t('patientUnnamed')}</span>)}</h2>
        <strong>{sexAndAge(person)}</strong>
        {!isStudysOwn(patient) && <span className="muted">{plainId(patient)}</span>}
        {!own?.name && agreeing && <span className="tag caution">{t('patientNamedBy', { site: agreeing.siteName })}</span>}
        {children}
      </section>
      {own && !!differing.length && <Notice type="error" title={t('patientDiffers')} lines={[line({ siteName: t('own'), person: own }), ...differing]} />}
    </>
  );
}
