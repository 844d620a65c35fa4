// An examination's warnings, as tags in a list and as one notice. A danger is red, and any other warning is yellow.
import type { Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { formatTime } from '../../format';
import { useText } from '../../i18n';
import { EGFR_UNIT } from './questions';

export type ScreeningAlert = Schema['ScreeningAlert'];

export const hasDanger = (alert: ScreeningAlert) => alert.dangers.length > 0;

/** For a place that shows the recorded reaction itself. */
export function withoutReaction(alert: ScreeningAlert): ScreeningAlert {
  const isOther = (warning: string) => warning !== 'reaction';
  return { ...alert, warnings: alert.warnings.filter(isOther), dangers: alert.dangers.filter(isOther) };
}

/** The dangers come first. A kidney warning has its value and date. */
function useLines({ warnings, dangers, result, entered_egfr: entered }: ScreeningAlert) {
  const { t, term } = useText();
  const values: string[] = [];
  if (result) {
    const value = [result.name, result.value, result.unit].filter(Boolean).join(' ');
    values.push(t('screeningSampled', { value, date: result.observed.slice(0, 10) }));
  }
  if (entered) values.push(t('screeningEntered', { value: `${entered.value} ${EGFR_UNIT}`, date: formatTime(entered.time).slice(0, 10) }));

  function textOf(warning: string) {
    const name = term('screeningWarning', warning);
    const isQuoted = values.length > 0 && ['kidney', 'kidney-earlier'].includes(warning);
    return isQuoted ? t('screeningWithValue', { warning: name, values: values.join(' · ') }) : name;
  }

  return [...new Set([...dangers, ...warnings])].map(warning => ({ text: textOf(warning), isDanger: dangers.includes(warning) }));
}

export function AlertTags({ of }: { of: ScreeningAlert }) {
  return useLines(of).map(({ text, isDanger }) => <span key={text} className={isDanger ? 'tag alarm' : 'tag caution'}>{text}</span>);
}

/** `subject` says whose examination it is, where that is not obvious. `advice` follows the warnings. */
export function AlertNotice({ of, subject, advice }: { of: ScreeningAlert; subject?: string; advice?: string }) {
  const { t } = useText();
  const lines = useLines(of).map(line => line.text);
  if (!lines.length) return advice ? <p>{advice}</p> : null;
  const title = [subject, t('screeningWarnings')].filter(Boolean).join(' · ');
  return <Notice type={hasDanger(of) ? 'error' : 'warning'} title={title} lines={[lines.join(' · '), ...(advice ? [advice] : [])]} />;
}
