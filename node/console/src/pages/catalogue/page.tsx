// The catalogue of recognised items, the hospitals' accreditation, and the reasons for repeating.
import { Alert, Button, Input, Select, Tabs } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { matchesItem, useCatalogue, useNames } from '../../api/catalogue';
import type { Schema } from '../../api/client';
import { useDirectory } from '../../api/sites';
import { Loaded, Notice } from '../../components/feedback';
import { useVersionName } from '../../components/policy_versions';
import { DataTable, PAGINATION } from '../../components/table';
import { CopyId } from '../../components/technical';
import { formatYuan } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { type TableName, UploadDialog } from './upload';

type Content = Schema['RecognitionCatalogue'];

export function Catalogue() {
  const { t, term } = useText();
  const query = useCatalogue();
  const { is_observer } = useSession();
  const mayUpload = useAbilities().may('administration') && !is_observer;
  const [uploading, setUploading] = useState<TableName>();
  const [outcome, setOutcome] = useState<Schema['PolicyOutcome']>();

  function proposed(result: Schema['PolicyOutcome']) {
    setOutcome(result);
    setUploading(undefined);
    void query.refetch();
  }

  const tabs = (content: Content) => [
    { key: 'items', label: t('items'), children: <Items {...content} /> },
    { key: 'accreditation', label: t('accreditation'), children: <Accreditation {...content} /> },
    { key: 'reasons', label: t('repeatReasons'), children: <Reasons {...content} /> },
  ];
  const summary = ({ name, state, version, approvals_missing: count }: Schema['PolicyOutcome']) =>
    t(state === 'in-force' ? 'nowInForce' : 'nowProposed', { name: term('document', name), version, count });
  return (
    <>
      {mayUpload && (
        <div className="row">
          <Button onClick={() => setUploading('catalogue')}>{t('uploadCatalogue')}</Button>
          <Button onClick={() => setUploading('accreditation')}>{t('uploadAccreditation')}</Button>
        </div>
      )}
      {outcome && <Alert type="success" showIcon title={<>{summary(outcome)} <a href="#/policies">{t('showProposals')}</a></>} />}
      <Loaded query={query}>{content => <Tabs items={tabs(content)} />}</Loaded>
      {uploading && <UploadDialog name={uploading} onProposed={proposed} onClose={() => setUploading(undefined)} />}
    </>
  );
}

function Items({ version, items }: Content) {
  const { t, term } = useText();
  const { nameOf, namesOf } = useNames();
  const versionName = useVersionName();
  const [typed, setTyped] = useState('');
  const [modality, setModality] = useState<string>();
  const byCode = new Map(items.map(item => [item.code, item]));
  const modalities = [...new Set(items.map(item => item.modality))].map(value => ({ value }));
  const shown = items.filter(item => matchesItem(item, typed) && (!modality || item.modality === modality));
  const kind = (row: Schema['CatalogueItem']) => [row.modality, term('laterality', row.laterality), term('contrast', row.contrast)];
  return (
    <div className="stack">
      {version === 0 && <Notice type="warning" title={t('starterCatalogue')} lines={[t('starterHelp')]} />}
      <div className="row">
        <Input allowClear className="prose" aria-label={t('searchItems')} placeholder={t('searchItems')} onChange={event => setTyped(event.target.value)} />
        <Select className="filter" allowClear aria-label={t('modality')} placeholder={t('modality')} options={modalities} onChange={setModality} />
        <span className="muted">{versionName(version)} · {t('itemCount', { shown: shown.length, total: items.length })}</span>
      </div>
      <DataTable
        rows={shown}
        keyOf={row => row.code}
        pagination={PAGINATION}
        columns={[
          ['item', row => <div className="narrow">{nameOf(row)} <CopyId value={row.code} /></div>],
          ['modality', row => kind(row).filter(Boolean).join(' · ')],
          ['nationalCodes', row => row.national_codes?.map(it => <p key={it} className="narrow small">{it.split('+').join(' + ')}</p>)],
          ['validityDays', row => row.validity_days],
          ['requiredGrade', row => term('grade', row.required_grade)],
          ['hrMark', row => (row.hr_mark ? <span className="tag own">{row.hr_mark}</span> : t('notRecognised'))],
          ['price', row => formatYuan(row.price_fen)],
          ['covers', row => !!row.covers.length && <p className="narrow">{namesOf(row.covers.flatMap(code => byCode.get(code) ?? []))}</p>],
        ]}
      />
    </div>
  );
}

function Accreditation({ accreditation_version: version, accreditation, items }: Content) {
  const sites = useDirectory().data?.sites;
  const { t } = useText();
  const { nameOf } = useNames();
  const versionName = useVersionName();

  function scopeOf(code: string) {
    const item = items.find(it => it.code === code);
    return item ? nameOf(item) : code === '*' ? t('allItems') : code;
  }

  return (
    <div className="stack">
      {version === 0 ? <Notice type="warning" title={t('noAccreditationList')} /> : <p className="muted">{versionName(version)}</p>}
      <DataTable
        rows={accreditation}
        pagination={PAGINATION}
        columns={[
          ['site', row => (row.site === '*' ? t('allMembers') : sites?.find(it => it.id === row.site)?.name ?? row.site)],
          ['items', row => scopeOf(row.items)],
          ['accreditedFrom', row => row.from ?? '—'],
          ['until', row => row.until ?? '—'],
        ]}
      />
    </div>
  );
}

function Reasons({ reasons }: Content) {
  const { t } = useText();
  const { nameOf } = useNames();
  return (
    <DataTable
      rows={reasons}
      keyOf={row => row.code}
      columns={[
        ['reason', row => <>{nameOf(row)} <CopyId value={row.code} /></>],
        ['detail', row => [row.needs_note && t('needsNote'), row.exempt && t('exemptReason')].filter(Boolean).join(' · ')],
      ]}
    />
  );
}
