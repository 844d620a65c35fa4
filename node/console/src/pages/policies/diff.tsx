// A unified diff, with added and removed lines in colour.
import { type TextKey, useText } from '../../i18n';

/** The access and privacy settings, by the names that their forms give them. */
const SETTINGS = new Map<string, TextKey>([
  ['encounter_access', 'encounterAccess'],
  ['encounter_groups', 'groupEncounters'],
  ['assignment_priors', 'assignmentPriors'],
  ['encounter_hours_max', 'encounterHoursMax'],
  ['break_glass_budget', 'breakGlassBudget'],
  ['strict_privacy', 'strictPrivacy'],
  ['self_declared_budget', 'selfDeclaredBudget'],
]);

/** Returns a function that words a line which sets one of them. */
export function useLabelled() {
  const { t } = useText();
  return (line: string) => {
    const [, sign = '', key = '', value = ''] = /^([-+ ]?)(\w+) = (.*)$/.exec(line) ?? [];
    const label = SETTINGS.get(key);
    return label ? `${sign}${t(label)} = ${value === 'true' ? t('switchedOn') : value === 'false' ? t('switchedOff') : value}` : line;
  };
}

export function Diff({ text }: { text: string }) {
  const { t } = useText();
  const labelled = useLabelled();
  const all = text.replace(/\n$/, '').split('\n');
  // The file header ends at the first hunk.
  const lines = all.slice(Math.max(all.findIndex(line => line.startsWith('@@')), 0));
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
