// Founding a federation, joining one, and admitting other hospitals.
import { useQueryClient } from '@tanstack/react-query';
import { Checkbox, Input, Radio, Select } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { useDirectory } from '../../api/sites';
import { Notice } from '../../components/feedback';
import { NumberInput } from '../../components/number_input';
import { useText } from '../../i18n';
import { Members } from '../admin/members';
import { CheckCode, ReceiveFiles, SaveFile } from './files';
import { type Setting, SettingsForm } from './settings';
import { useSetup } from './state';

export function FederationStep() {
  const { t } = useText();
  const { federation, federation_id, may_join, is_admitted } = useSetup().overview;
  if (federation == null) return <><Addresses /><Choice /></>;
  return (
    <>
      <div className="row"><strong>{federation}</strong><CheckCode id={federation_id} /></div>
      {is_admitted ? <Admissions /> : <SaveFile label="setupSaveTicket" read={() => call(api.GET('/setup/ticket'))} />}
      <Addresses />
      {may_join && <details><summary>{t('setupStartOver')}</summary><Choice /></details>}
    </>
  );
}

function Addresses() {
  const { t } = useText();
  const { values, federation } = useSetup().overview;
  const isNew = federation == null && !String(values['peer.listen'] ?? '');
  const at = (host: string, port: number) => (isNew ? `${host}:${port}` : undefined);
  const settings: Setting[] = [
    { key: 'peer.announce', kind: 'list', suggested: at(window.location.hostname, 4400) },
    { key: 'peer.listen', kind: 'list', suggested: at('0.0.0.0', 4400) },
    { key: 'core.announce', suggested: at(window.location.hostname, 4500) },
    { key: 'core.listen', suggested: at('0.0.0.0', 4500) },
    { key: 'peer.proxy' },
    { key: 'peer.relays', kind: 'list' },
    { key: 'peer.carries', kind: 'flag' },
  ];
  return <details open={isNew}><summary>{t(isNew ? 'setupAddressesFirst' : 'setupAddresses')}</summary><SettingsForm settings={settings} /></details>;
}

function Choice() {
  const { t, options } = useText();
  const [way, setWay] = useState<string>();
  return (
    <div className="stack">
      <Radio.Group optionType="button" options={options('setupWay')} value={way} onChange={event => setWay(event.target.value as string)} />
      {way && <Notice type="info" title={t('setupJoinEffect')} />}
      {way === 'found' && <Founding />}
      {way === 'co-found' && <FoundingTicket />}
      {way && way !== 'found' && <Joining isLater={way === 'join'} />}
    </div>
  );
}

function Founding() {
  const { t } = useText();
  const { restarting } = useSetup();
  const [name, setName] = useState('');
  const found = (tickets: string[]) => call(api.POST('/setup/founding', { body: { name, tickets } })).then(() => restarting());
  return (
    <>
      <label className="prose">{t('setupFederationName')}<Input maxLength={40} value={name} onChange={event => setName(event.target.value)} /></label>
      <p>{t('setupFoundHelp')}</p>
      <p className="muted">{t('setupStrictPrivacy')}</p>
      <ReceiveFiles kind="ticket" isMultiple isIncomplete={!name.trim()} submit="setupFound" action={found} />
    </>
  );
}

function FoundingTicket() {
  const { t, options } = useText();
  const [role, setRole] = useState<Schema['NodeRole']>('core');
  return (
    <>
      <p>{t('setupTicketHelp')}</p>
      <Radio.Group options={options('node', ['core', 'member', 'observer'])} value={role} onChange={event => setRole(event.target.value as Schema['NodeRole'])} />
      <SaveFile key={role} label="setupSaveTicket" read={() => call(api.POST('/setup/ticket', { body: { role } }))} />
    </>
  );
}

function Joining({ isLater }: { isLater: boolean }) {
  const { t } = useText();
  const { restarting } = useSetup();
  const [observer, setObserver] = useState(false);
  const join = ([file = '']: string[]) => call(api.POST('/setup/joining', { body: { file, observer: isLater && observer } })).then(() => restarting());
  return (
    <>
      <p>{t('setupJoinHelp')}</p>
      <ReceiveFiles kind="invitation" submit="setupJoin" action={join}>
        {isLater && <Checkbox checked={observer} onChange={event => setObserver(event.target.checked)}>{t('setupAsObserver')}</Checkbox>}
      </ReceiveFiles>
    </>
  );
}

function Admissions() {
  const { t } = useText();
  const client = useQueryClient();
  const [studies, setStudies] = useState<number | null>(null);
  const [counties, setCounties] = useState<string[]>([]);
  const [missing, setMissing] = useState(0);
  const listed = new Set(useDirectory().data?.sites.filter(it => it.county).map(it => `${it.city}/${it.county}`));
  const choices = [...listed].sort().map(value => ({ value, label: value.replace('/', ' ') })).concat({ value: '*', label: t('scopeEverySite') });
  async function admit([file = '']: string[]) {
    const scope = counties.length ? await call(api.POST('/regulator-scopes', { body: { file, counties } })) : undefined;
    setMissing(scope?.approvals_missing ?? 0);
    if (scope && scope.state !== 'in-force') return;
    // First, because it can be repeated, and an admission cannot.
    if (studies) {
      const { nodes } = await call(api.POST('/setup/inspection', { body: { file } }));
      await call(api.POST('/backlog-allowances', { body: { node: nodes[0]?.name ?? '', studies } }));
    }
    await call(api.POST('/admissions', { body: { file } }));
    setStudies(null);
    setCounties([]);
    await client.invalidateQueries({ queryKey: ['members'] });
  }
  return (
    <>
      <p>{t('setupInviteHelp')}</p>
      <SaveFile label="setupSaveInvitation" read={() => call(api.GET('/invitation'))} />
      <p>{t('setupAdmitHelp')}</p>
      <ReceiveFiles kind="ticket" isIncomplete={Number.isNaN(studies)} submit="setupAdmit" action={admit}>
        <label className="prose">{t('setupBacklog')}<NumberInput min={0} max={100_000_000} precision={0} value={studies} onChange={setStudies} /></label>
        {!!listed.size && (
          <label className="prose stack tight">
            {t('scopeCounties')}
            <Select mode="multiple" placeholder={t('scopeEverySite')} options={choices} value={counties} onChange={setCounties} />
          </label>
        )}
      </ReceiveFiles>
      {!!missing && <Notice type="warning" title={t('scopePending', { count: missing })} />}
      <Members />
    </>
  );
}
