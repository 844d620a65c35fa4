// The node's health and its connections.
import { Badge, Card, Descriptions } from 'antd';
import type { Schema } from '../../api/client';
import { Loaded, Notice, Said } from '../../components/feedback';
import { DataTable } from '../../components/table';
import { Tiles } from '../../components/tiles';
import { formatBytes, formatTime } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { RestoreWait } from '../storage/restore';
import { Backlog } from './backlog';
import { Expiries } from './expiries';
import { Findings, useStatus } from './findings';
import { ClockWait } from './clock';

const REFRESH_MS = 5_000;

export function Health() {
  const query = useStatus(REFRESH_MS);
  return <Loaded query={query}>{status => <Status status={status} isCurrent={!query.isError} />}</Loaded>;
}

function Status({ status, isCurrent }: { status: Omit<Schema['Status'], 'entries'>; isCurrent: boolean }) {
  const { t, term } = useText();
  const facts: [TextKey, string][] = [
    ['node', status.name],
    ['role', term('node', status.role)],
    ['federation', status.federation],
    ['leader', status.leader ?? '—'],
    ['ledger', `${status.certified_size} / ${status.ledger_size}`],
    ['certifiedAt', formatTime(status.certified_at)],
  ];
  return (
    <>
      <RestoreWait />
      <ClockWait />
      {status.harvests?.map(({ device, missing: count }) => !!count && (
        <Notice key={device} type="error" title={t('harvestMissing', { device, count })} lines={[t('harvestDecideAt')]} />
      ))}
      {status.harvests?.map(({ device, incomplete = [] }) => !!incomplete.length && (
        <Notice key={device} type="warning" title={t('harvestPartial', { device, count: incomplete.length })} lines={[t('harvestDecideAt')]} />
      ))}
      <Findings findings={status.findings} />
      {isCurrent && !status.warnings.length && <Notice type="success" title={t('healthy')} />}
      {status.backlog && <Backlog progress={status.backlog} />}
      <Tiles
        figures={[
          ['studies', status.studies],
          ['objects', status.objects],
          ['size', formatBytes(status.bytes)],
          ['copies', status.copies],
          ['quarantine', status.quarantined],
          ['pending', status.outbox_pending],
        ]}
      />
      <Card><Descriptions items={facts.map(([key, children]) => ({ key, label: t(key), children }))} /></Card>
      <Expiries />
      <h2>{t('peers')}</h2>
      <DataTable
        rows={status.peers}
        columns={[
          ['node', row => row.name],
          ['state', row => <Badge status={row.connected ? 'success' : 'default'} text={t(row.connected ? 'connected' : 'disconnected')} />],
          ['role', row => term('node', row.role)],
          ['site', row => row.sites.join(', ')],
        ]}
      />
      {!!status.relays?.length && (
        <>
          <h2>{t('relays')}</h2>
          <DataTable
            rows={status.relays}
            columns={[['node', row => row.name], ['state', row => term('node', row.state)], ['detail', row => <Said text={row.why} />]]}
          />
        </>
      )}
    </>
  );
}
