// Sets up the continuous copy, with the backups or after them.
import { Button, Radio } from 'antd';
import { useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { Loaded, Notice } from '../../components/feedback';
import { Dialog } from '../../components/form';
import { formatBytes } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { usePolled } from '../storage/polling';
import { type Setting, SettingsForm } from './settings';
import { SetupContext } from './state';

type Storage = Schema['StorageOverview'];
type Place = 'backups' | 'directory' | 's3' | 'none';

const BACKUP: Setting[] = [
  { key: 'backup.to', required: true, suggested: '/var/backups/tessera' },
  { key: 'backup.at', required: true, suggested: '02:00' },
  { key: 'backup.keep', kind: 'number', required: true, suggested: 14 },
  { key: 'backup.passphrase_file', kind: 'secret' },
];
/** Offered with the first backup, because earlier backups would keep the keys unprotected. */
const KEY_FILE: Setting = { key: 'backup.key_file' };
const PLACES: Record<Place, Setting[]> = {
  backups: [],
  directory: [{ key: 'off_site.directory', required: true }],
  s3: [
    ...['endpoint', 'bucket', 'access_key_id'].map(name => ({ key: `off_site.${name}`, required: true })),
    { key: 'off_site.secret_key_file', kind: 'secret', required: true },
    { key: 'off_site.region' },
    { key: 'off_site.prefix' },
    { key: 'off_site.ca_file', kind: 'file' },
    { key: 'off_site.virtual_hosted', kind: 'flag' },
  ],
  none: [],
};

/** Existing backups get a copy only on request, because it needs as much space again. */
export function BackupForm({ storage, isRequested }: { storage: Storage; isRequested?: boolean }) {
  const { t, term } = useText();
  const [place, setPlace] = useState<Place>(storage.backups.is_scheduled && !isRequested ? 'none' : 'backups');
  const backup = storage.backups.is_scheduled ? BACKUP : [...BACKUP, KEY_FILE];
  if (storage.off_site.length) return <SettingsForm settings={backup} />;
  const options = Object.keys(PLACES).map(value => ({ value, label: term('setupCopyPlace', value) }));
  return (
    <div className="stack">
      <p>{t('setupCopyHelp', { size: formatBytes(storage.disk.local_image_bytes) })}</p>
      <Radio.Group options={options} value={place} onChange={event => setPlace(event.target.value)} />
      <SettingsForm settings={[...backup, ...PLACES[place]]} fixed={{ 'backup.continuous': place !== 'none' }} />
    </div>
  );
}

/** The sheet opens every image and holds the node's keys, so no browser gets it. */
export function SheetCommands({ storage }: { storage: Storage }) {
  const { t } = useText();
  return storage.off_site.filter(it => !it.has_sheet).map(({ name }) => (
    <div key={name}>
      <p>{t('setupSheetHelp')}</p>
      <code>sudo -u tessera tessera off-site sheet --dir /var/lib/tessera --name {name}</code>
    </div>
  ));
}

function CopyDialog({ storage, onClose }: { storage: Storage; onClose: () => void }) {
  const { t } = useText();
  const query = usePolled('setup', () => call(api.GET('/setup', BACKGROUND)));
  const [isRestarting, setRestarting] = useState(false);
  return (
    <Dialog title={t('setupCopyOn')} width={760} onClose={onClose}>
      {isRestarting ? <Notice type="info" title={t('setupRestarting')} /> : (
        <Loaded query={query}>
          {overview => <SetupContext value={{ overview, restarting: () => setRestarting(true) }}><BackupForm storage={storage} isRequested /></SetupContext>}
        </Loaded>
      )}
    </Dialog>
  );
}

/** What the storage page advises about the copy. */
export function CopyAdvice({ storage }: { storage: Storage }) {
  const { t } = useText();
  const { is_shared } = useSession();
  const [isOpen, setOpen] = useState(false);
  if (storage.off_site.length) {
    const isWithBackups = storage.off_site.every(it => it.location.startsWith(`${storage.backups.directory?.replace(/\/$/, '')}/`));
    return <><SheetCommands storage={storage} />{isWithBackups && <p className="muted">{t('setupCopyWithBackups')}</p>}</>;
  }
  return (
    <div className="row">
      <span>{t('setupCopyAdvice')}</span>
      {is_shared ? <code>sudo -u tessera tessera off-site setup --dir /var/lib/tessera</code> : <Button onClick={() => setOpen(true)}>{t('setupCopyOn')}</Button>}
      {isOpen && <CopyDialog storage={storage} onClose={() => setOpen(false)} />}
    </div>
  );
}
