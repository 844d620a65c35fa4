// A unified diff, with added and removed lines in colour.
import { useText } from '../../i18n';

export function Diff({ text }: { text: string }) {
  const { t } = useText();
  const all = text.replace(/\n$/, '').split('\n');
  // The file header ends at the first hunk.
  const lines = all.slice(Math.max(all.findIndex(line => line.startsWith('@@')), 0));
  if (!text.trim()) return <p className="muted">{t('noChanges')}</p>;
  return (
    <pre className="source diff" tabIndex={0} aria-label={t('changes')}>
      {lines.map((line, index) => {
        const Line = line.startsWith('+') ? 'ins' : line.startsWith('-') ? 'del' : 'span';
        return <Line key={index} className={line.startsWith('@@') ? 'muted' : undefined}>{line || ' '}</Line>;
      })}
    </pre>
  );
}
