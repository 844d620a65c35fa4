// A transfer's progress, and the mark of a study that has not arrived completely.
import { useState } from 'react';
import { type Transfer, useTransferOf } from '../api/transfers';
import { formatBytes } from '../format';
import { useText } from '../i18n';
import { Notice } from './feedback';

export function useDuration(): (seconds: number) => string {
  const { t } = useText();
  return seconds => {
    if (seconds < 90) return t('transferSeconds', { count: seconds });
    const minutes = Math.round(seconds / 60);
    return minutes < 90 ? t('transferMinutes', { count: minutes }) : t('transferHours', { count: (minutes / 60).toFixed(1) });
  };
}

/** Its holder has not answered yet, so nothing was interrupted. */
const awaitsHolder = ({ ended, objects_total, error_code }: Transfer) =>
  !ended && !objects_total && ['disclosure.transfer_failed', 'disclosure.holder_unreachable'].includes(error_code ?? '');

/** It warns only of a study that has stopped arriving. */
export function IncompleteTag({ transfer }: { transfer?: Transfer }) {
  const { t } = useText();
  if (transfer && awaitsHolder(transfer)) return null;
  const isArriving = transfer?.state === 'running' || transfer?.state === 'queued';
  return <span className={isArriving ? 'tag plain' : 'tag caution'}>{t('transferIncomplete')}</span>;
}

/** With `isDetailed`, bytes, rate and compression take the place of the state. */
export function TransferProgress({ transfer, isDetailed }: { transfer: Transfer; isDetailed?: boolean }) {
  const { t, term } = useText();
  const duration = useDuration();
  const { state, objects_total, bytes_done, bytes_total, remaining_s, next_retry_in_s, link_bytes_per_s, compression_ratio } = transfer;
  if (!isDetailed && awaitsHolder(transfer)) return <p className="muted">{t('transferAwaitsHolder')}</p>;
  const facts = [
    !isDetailed && state !== 'running' && term('transferState', state),
    !!objects_total && t('fetched', { done: transfer.objects_done, total: objects_total }),
    remaining_s != null && t('transferRemaining', { time: duration(remaining_s) }),
    !!next_retry_in_s && t('transferNextRetry', { time: duration(next_retry_in_s) }),
  ];
  const details = [
    !!bytes_total && `${formatBytes(bytes_done)} / ${formatBytes(bytes_total)}`,
    !!link_bytes_per_s && `${(link_bytes_per_s * 8 / 1e6).toFixed(1)} Mbit/s`,
    !!compression_ratio && compression_ratio >= 1.05 && t('transferCompressed', { ratio: compression_ratio.toFixed(1) }),
  ];
  return (
    <div className="transfer">
      {!transfer.ended && <progress aria-label={t('transferProgress')} value={bytes_done} max={bytes_total || 1} />}
      {(isDetailed ? [facts, details] : [facts]).map((line, index) => <p key={index} className="muted">{line.filter(Boolean).join(' · ')}</p>)}
    </div>
  );
}

/** Says, after a fetch has failed, that the node keeps trying. */
export function Continuing({ study }: { study: string }) {
  const { t } = useText();
  const transfer = useTransferOf()(study);
  const [awaitedId, setAwaitedId] = useState<Transfer['id']>();
  if (!transfer || transfer.state === 'failed' || transfer.state === 'cancelled') return null;
  // A transfer that ended before the failure says nothing about it: access may have ended since.
  if (transfer.ended) return transfer.id === awaitedId ? <Notice type="success" title={t('transferArrived')} /> : null;
  if (transfer.id !== awaitedId) setAwaitedId(transfer.id);
  if (awaitsHolder(transfer)) return <TransferProgress transfer={transfer} />;
  return <div className="stack tight"><Notice type="info" title={t('transferContinues')} /><TransferProgress transfer={transfer} /></div>;
}
