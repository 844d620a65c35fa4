// What a list's row says of a report. The risk is judged by the wording, so nothing is ever shown as normal.
import type { Schema } from '../api/client';
import { formatDate } from '../format';
import { useText } from '../i18n';
import './row_findings.css';

export type Findings = Schema['RowFindings'];

/** The gravest first. What could not be judged comes before a report in which nothing was found. */
const RISKS = ['serious', 'abnormal', undefined, 'unmarked'];

export const hadCritical = (findings?: Findings | null) => !!findings?.critical.length;
export const isSerious = (findings?: Findings | null) => findings?.risk === 'serious';

export function byGravity(one?: Findings | null, other?: Findings | null): number {
  const place = (findings?: Findings | null) => RISKS.indexOf(findings?.risk ?? undefined);
  return Number(hadCritical(other)) - Number(hadCritical(one)) || place(one) - place(other);
}

export function RiskTag({ findings }: { findings?: Findings | null }) {
  const { t } = useText();
  if (findings && hadCritical(findings)) return <span className="tag alarm">{t('rowCritical', { names: findings.critical.join('、') })}</span>;
  return isSerious(findings) && <span className="tag caution">{t('rowSerious')}</span>;
}

/** With `hasReport`, a report that is not quoted is said to need opening. */
export function Quote({ findings, hasReport }: { findings?: Findings | null; hasReport?: boolean }) {
  const { t } = useText();
  const examined = findings?.study_date && <> <span className="row-date muted small">{t('examinedOn', { date: formatDate(findings.study_date) })}</span></>;
  if (findings?.quote) return <span className="row-quote" data-risk={findings.risk}>{findings.quote}{examined}</span>;
  return hasReport && <span className="row-quote muted">{t('rowUnquoted')}{examined}</span>;
}

/** For a table's cell. */
export function RowFindings({ findings, hasReport }: { findings?: Findings | null; hasReport?: boolean }) {
  if (!findings && !hasReport) return null;
  return <div className="row-findings"><RiskTag findings={findings} /><Quote findings={findings} hasReport={hasReport} /></div>;
}
