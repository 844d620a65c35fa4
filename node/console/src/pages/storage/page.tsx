// Disk use, backups, the off-site copy and damage.
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { Loaded, Notice } from '../../components/feedback';
import { SiteName } from '../../components/site_field';
import { StudyName } from '../../components/studies';
import { DataTable } from '../../components/table';
import { Tiles } from '../../components/tiles';
import { formatBytes } from '../../format';
import { useText } from '../../i18n';
import { CopyAdvice } from '../setup/copy';
import { Backups, OffSite } from './backups';
import { Compression } from './compression';
import { usePolled } from './polling';
import { RestoreWait, Undelivered } from './restore';
import { Standbys } from './standbys';

/** Time enough to buy a disk. */
const WARNING_DAYS = 90;

export function Storage() {
  const query = usePolled('storage', () => call(api.GET('/storage', BACKGROUND)));
  return (
    <>
      <RestoreWait />
      <Restorable />
      <Loaded query={query}>
        {overview => (
          <>
            <Disk overview={overview} />
            <Backups overview={overview} onStarted={() => query.refetch()} />
            <OffSite copies={overview.off_site} />
            <CopyAdvice storage={overview} />
            <Standbys />
            <Compression />
            <Damage studies={overview.damaged} />
          </>
        )}
      </Loaded>
      <Undelivered />
    </>
  );
}

function Restorable() {
  const { t } = useText();
  const { data } = usePolled('restorable', () => call(api.GET('/restorable', BACKGROUND)));
  if (!data) return null;
  return <Notice type={data.is_safe ? 'success' : 'warning'} title={t(data.is_safe ? 'restorable' : 'notRestorable')} lines={[data.summary]} />;
}

function Disk({ overview: { disk, warning_kinds } }: { overview: Schema['StorageOverview'] }) {
  const { t, term } = useText();
  const { growth_bytes_per_day: growth, days_until_full: days } = disk;
  const warnings = warning_kinds.map(kind => term('storageWarning', kind, '')).filter(Boolean);
  if (disk.available_bytes && days != null && days < WARNING_DAYS) warnings.push(t('diskFilling', { days: days || 1 }));
  return (
    <>
      {!!warnings.length && <Notice type="warning" title={t('warnings')} lines={warnings} />}
      <Tiles
        figures={[
          ['diskUsed', formatBytes(disk.used_bytes)],
          ['diskAvailable', formatBytes(disk.available_bytes)],
          ['localImages', formatBytes(disk.local_image_bytes)],
          ['remoteImages', formatBytes(disk.remote_image_bytes)],
          ['dailyGrowth', growth == null ? '—' : formatBytes(growth)],
          ['daysUntilFull', days ?? (growth == null ? '—' : t('notGrowing'))],
        ]}
      />
      {growth == null && <p className="muted">{t('growthUnknown')}</p>}
    </>
  );
}

function Damage({ studies }: { studies: Schema['StudyDamage'][] }) {
  const { t } = useText();
  return (
    <>
      <h2>{t('damagedStudies')}</h2>
      {studies.length ? <Notice type="error" title={t('damageHelp')} /> : <p className="muted">{t('noDamage')}</p>}
      {!!studies.length && (
        <DataTable
          rows={studies}
          columns={[['study', row => <StudyName uid={row.study_uid} />], ['holder', row => (row.holder ? <SiteName id={row.holder} /> : t('own'))], ['damagedFiles', row => row.objects]]}
        />
      )}
    </>
  );
}
