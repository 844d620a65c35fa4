// How far the registration of earlier studies is.
import type { Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { useText } from '../../i18n';

export function Backlog({ progress: { registered, waiting, listing, lines } }: { progress: Schema['BacklogProgress'] }) {
  const { t } = useText();
  const title = listing ? t('backlogListing') : t('backlogPercent', { percent: Math.floor(100 * registered / (registered + waiting)) });
  return <Notice type="info" title={title} lines={lines} />;
}
