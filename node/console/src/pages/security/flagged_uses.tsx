// The credentials that were used in restricted mode, for the privacy officer.
import { Button, Tag } from 'antd';
import { api, call, type Schema } from '../../api/client';
import { Person } from '../../components/people';
import { PagedTable, type Pages, usePages } from '../../components/table';
import { formatTime } from '../../format';
import { useText } from '../../i18n';

type Use = Schema['FlaggedUse'];

export const useFlaggedUses = () => usePages(['flagged-uses'], params => call(api.GET('/flagged-uses', { params })));

export function FlaggedUses({ pages, onOpen }: { pages: Pages<Use>; onOpen: (user: string) => void }) {
  const { t } = useText();
  const work = (row: Use) =>
    [row.has_ingested && t('flaggedIngest'), row.has_viewed && t('flaggedViewing'), row.has_used_break_glass && t('flaggedEmergency')];
  return (
    <>
      <p className="muted">{t('flaggedHelp')}</p>
      <PagedTable
        pages={pages}
        columns={[
          ['time', row => `${formatTime(row.first)} – ${formatTime(row.last)}`],
          ['user', row => <Person login={row.user} />],
          ['flaggedWork', row => work(row).filter(Boolean).join(' · ') || t('flaggedSignIn')],
          ['state', row => (row.is_revoked ? <Tag color="red">{t('flaggedRevoked')}</Tag> : t('flaggedValid'))],
          ['actions', row => <Button size="small" onClick={() => onOpen(row.user)}>{t('flaggedRecords')}</Button>],
        ]}
      />
    </>
  );
}
