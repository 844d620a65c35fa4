// The versions of the documents that a decision used.
import type { Schema } from '../api/client';
import { useText } from '../i18n';

export function useVersionName() {
  const { t } = useText();
  return (version: number) => (version ? t('versionNumber', { version }) : t('builtIn'));
}

export function PolicyVersions({ used }: { used: Schema['PolicyUsed'][] }) {
  const { term } = useText();
  const versionName = useVersionName();
  return (
    <ul className="messages muted">
      {used.map(({ name, version }, index) => <li key={index}>{term('document', name)} · {versionName(version)}</li>)}
    </ul>
  );
}
