// A unified diff, with added and removed lines in colour.
import { type TextKey, useText } from '../../i18n';

/** The access settings, by the names that their form gives them. */
const SETTINGS = new Map<string, TextKey>([
  ['encounter_access', 'encounterAccess'],
  ['encounter_groups', 'groupEncounters'],
  ['assignment_priors', 'assignmentPriors'],
  ['encounter_hours_max', 'encounterHoursMax'],
  ['break_glass_budget', 'breakGlassBudget'],
]);

export function Diff({ text }: { text: string }) {
  const { t } = useText();
  const all = text.replace(/\n$/, '').split('\n');
  // The file header ends at the first hunk.
  const lines = all.slice(Math.max(all.findIndex(line => line.startsWith('@@')), 0));
  function labelled(line: string) {
    const [, sign = '', key = '', value = ''] = /^([-+ ])(\w+) = (.*)$/.exec(line) ?? [];
    const label = SETTINGS.get(key);
    return label ? `${sign}${t(label)} = ${value === 'true' ? t('switchedOn') : value === 'false' ? t('switchedOff') : value}` : line;
  }
  if (!text.trim()) return <p className="muted">{t('noChanges')}</p>;
  return (
    <pre className="source diff" tabIndex={0} aria-label={t('changes')}>
      {lines.map((line, index) => {
        const Line = line.startsWith('+') ? 'ins' : line.startsWith('-') ? 'del' : 'span';
        return <Line key={index} className={line.startsWith('@@') ? 'muted' : undefined}>{labelled(line) || ' '}</Line>;
      })}
    </pre>
  );
}
