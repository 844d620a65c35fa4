// The saving from lossless compression, and the agreement to compress an existing archive.
import { useMutation } from '@tanstack/react-query';
import { Button, Card, Popconfirm, Progress } from 'antd';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { Failure, Loaded, Notice } from '../../components/feedback';
import { Tiles } from '../../components/tiles';
import { formatBytes } from '../../format';
import { useText } from '../../i18n';
import { usePolled } from './polling';

export function Compression() {
  const { t, term } = useText();
  const query = usePolled('compression', () => call(api.GET('/storage/compression', BACKGROUND)));
  return (
    <>
      <h2>{t('compression')}</h2>
      <Loaded query={query}>
        {status => (
          <>
            {status.obstacle && <Notice type="warning" title={t('compressionStalled')} lines={[status.obstacle]} />}
            <Tiles
              figures={[
                ['compressionOriginal', formatBytes(status.original_bytes)],
                ['compressionStored', formatBytes(status.stored_bytes)],
                ['compressionSaved', saving(status)],
                ['compressionPending', formatBytes(status.recent_bytes + status.existing_bytes)],
              ]}
            />
            <p className="muted">{term('compressionMode', status.mode)}</p>
            {status.mode !== 'off' && status.existing_bytes > 0 && <Existing status={status} onChanged={() => query.refetch()} />}
          </>
        )}
      </Loaded>
    </>
  );
}

function saving({ original_bytes: original, stored_bytes: stored }: Schema['CompressionStatus']) {
  return stored < original ? `${Math.round((100 * (original - stored)) / original)}%` : '—';
}

function Existing({ status, onChanged }: { status: Schema['CompressionStatus']; onChanged: () => unknown }) {
  const { t } = useText();
  const { is_agreed: isAgreed, converted_bytes: done, existing_bytes: left } = status;
  const agree = useMutation({
    mutationFn: (is_agreed: boolean) => call(api.PUT('/storage/compression', { body: { is_agreed } })),
    onSuccess: onChanged,
  });
  return (
    <Card>
      <div className="stack">
        <p>{t(isAgreed ? 'compressionRunning' : 'compressionOffered', { size: formatBytes(left) })}</p>
        {(isAgreed || done > 0) && <Progress aria-label={t('compression')} percent={Math.floor((100 * done) / (done + left))} />}
        <p className="muted">{t('compressionCost')}</p>
        <div className="row">
          {isAgreed ? <Button disabled={agree.isPending} onClick={() => agree.mutate(false)}>{t('compressionPause')}</Button> : (
            <Popconfirm title={t('compressionAsk')} okText={t('confirm')} onConfirm={() => agree.mutate(true)}>
              <Button type="primary" disabled={agree.isPending}>{t('compressionStart')}</Button>
            </Popconfirm>
          )}
        </div>
        <Failure error={agree.error} />
      </div>
    </Card>
  );
}
