// One document: its versions, and each version's text and changes.
import { useQuery } from '@tanstack/react-query';
import { Select, Tabs } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Loaded } from '../../components/feedback';
import { Dialog } from '../../components/form';
import { useVersionName } from '../../components/policy_versions';
import { DataTable } from '../../components/table';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { Diff, useLabelled } from './diff';
import { isClinical } from './formats';
import { SETTINGS, SettingsSummary } from './settings';

export type Document = Schema['PolicyDocument'];

export function usePolicyText({ name, site }: Document, version: number) {
  const body = { name, site, version };
  return useQuery({ queryKey: ['policy-text', body], queryFn: () => call(api.POST('/policies/text', { body })) });
}

export function DocumentDialog({ document, onClose }: { document: Document; onClose: () => void }) {
  const { t, term } = useText();
  const versionName = useVersionName();
  const labelled = useLabelled();
  const [version, setVersion] = useState(document.version);
  const query = usePolicyText(document, version);
  const versions = [...new Set([document.version, ...document.versions.map(it => it.version), 0])];
  const label = (value: number) => (value === document.version ? `${versionName(value)} · ${t('inForce')}` : versionName(value));
  const content = ({ text }: Schema['PolicyText']) =>
    document.name === SETTINGS ? <SettingsSummary text={text} />
    : text.trim() ? <pre className="source" tabIndex={0}>{text.split('\n').map(labelled).join('\n')}</pre>
    : <p className="muted">{t(isClinical(document.name) ? 'emptyDocument' : 'noRules')}</p>;
  const changes = ({ diff }: Schema['PolicyText']) => (diff == null ? <p className="muted">{t('noEarlier')}</p> : <Diff text={diff} />);
  const tabs = [
    { key: 'text', label: t('policyText'), children: <Loaded query={query}>{content}</Loaded> },
    { key: 'changes', label: t('changes'), children: <Loaded query={query}>{changes}</Loaded> },
  ];
  return (
    <Dialog title={term('document', document.name)} width={1000} onClose={onClose}>
      <div className="stack">
        <label className="row">
          {t('version')}
          <Select className="filter" popupMatchSelectWidth={false} value={version} onChange={setVersion} options={versions.map(value => ({ value, label: label(value) }))} />
        </label>
        <Tabs items={tabs} />
        <h2>{t('versionHistory')}</h2>
        <DataTable
          rows={document.versions}
          columns={[
            ['version', row => versionName(row.version)],
            ['published', row => formatMinute(row.published)],
            ['proposedBy', row => row.proposed_by],
            ['approvedBy', row => row.approved_by.join(', ')],
            ['changeNote', row => <p className="prose">{row.note}</p>],
          ]}
        />
      </div>
    </Dialog>
  );
}
