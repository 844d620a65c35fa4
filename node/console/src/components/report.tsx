// A report as every page shows it: the examination, then the critical finding, the impression and the advice, then the findings.
import type { ReactNode } from 'react';
import { followsFindings, type Headed, isAnswer, isHeaded, ordered, type Section } from '../../portal/sections';
import { formatDate } from '../format';
import { type TextKey, useText } from '../i18n';
import './report.css';
import { ReportText } from './report_text';

export interface Examination {
  /** Empty if the study states none. */
  date: string;
  hospital: string;
}

const HEADINGS: Record<Headed, TextKey> = {
  doubted: 'reportDoubted', critical: 'reportCritical', correction: 'correctionReason', addendum: 'reportAddendum',
  impression: 'impression', advice: 'advice', findings: 'reportFindings',
};

/** The sections of a report that was written in fields. */
export function sectionsFrom(fields: Partial<Record<Headed, string>>): Section[] {
  const kinds = Object.keys(HEADINGS) as Headed[];
  return ordered(kinds.map(kind => ({ kind, text: fields[kind] ?? '' })));
}

export function ExaminationLine({ of: { date, hospital }, children }: { of: Examination; children?: ReactNode }) {
  const { t } = useText();
  return (
    <p className="examination-line">
      <strong>{date ? t('examinedOn', { date: formatDate(date) }) : t('examinedUndated')}</strong>
      <strong>{hospital}</strong>
      {children}
    </p>
  );
}

function Part({ of: { kind, text }, heading }: { of: Section; heading?: TextKey }) {
  const { t } = useText();
  return (
    <div data-section={kind}>
      {heading && <h3>{t(heading)}</h3>}
      <ReportText text={text} />
    </div>
  );
}

interface Props {
  /** Left out only where it stands right above, and for a draft or a teaching case. */
  examination?: Examination;
  /** When the report was issued. */
  time?: string;
  /** Its version or standing. */
  tags?: ReactNode;
  sections: Section[];
  /** For a text whose sections have other names. */
  headings?: Partial<typeof HEADINGS>;
  /** The signatures and the links. */
  children?: ReactNode;
}

export function ReportView({ examination, time, tags, sections, headings, children }: Props) {
  const { t } = useText();
  const answer = sections.filter(isAnswer);
  function headingOf(section: Section): TextKey | undefined {
    if (isHeaded(section.kind)) return headings?.[section.kind] ?? HEADINGS[section.kind];
    return followsFindings(section, sections) ? 'reportOther' : undefined;
  }
  const part = (section: Section) => <Part key={section.kind} of={section} heading={headingOf(section)} />;
  const facts = <>{time && <span className="muted">{t('reportedAt', { time })}</span>}{tags}</>;
  return (
    <article className="report stack tight">
      {examination ? <ExaminationLine of={examination}>{facts}</ExaminationLine> : <p className="examination-line">{facts}</p>}
      {!!answer.length && <div className="report-answer">{answer.map(part)}</div>}
      {sections.filter(section => !isAnswer(section)).map(part)}
      {children}
    </article>
  );
}
