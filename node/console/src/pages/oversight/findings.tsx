// The hospitals that stand out and the state of their nodes, with the number to call.
import { Card, Radio } from 'antd';
import { useState } from 'react';
import type { Schema } from '../../api/client';
import { DataTable, PAGINATION } from '../../components/table';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { siteArea } from './figures';
import { useOverview } from './selection';

type Finding = Schema['OversightFinding'];

const FINDING_PAGES = { ...PAGINATION, pageSize: 10 };
const SHORT_PAGES = { ...PAGINATION, pageSize: 5 };
const CONDITION_TAGS: Record<string, string> = { silent: 'alarm', behind: 'caution', current: 'good' };

/** Keeps the order, in which the gravest come first. */
function groups<Row>(rows: Row[], keyOf: (row: Row) => string): [string, Row[]][] {
  const grouped = new Map<string, Row[]>(rows.map(row => [keyOf(row), []]));
  for (const row of rows) grouped.get(keyOf(row))?.push(row);
  return [...grouped];
}

export function FindingTag({ kind }: Pick<Finding, 'kind'>) {
  const { overview, nameIn } = useOverview();
  return <span className={`tag ${kind === 'contradiction' ? 'alarm' : 'caution'}`}>{nameIn(overview.finding_kinds, kind)}</span>;
}

function useContacts() {
  const { t } = useText();
  const { overview, address } = useOverview();
  const sites = new Map(overview.sites.map(it => [it.site, it]));
  return {
    isShown: (id: string) => sites.has(id),
    link: (id: string) => <a href={address({ area: siteArea(id) })}>{sites.get(id)?.name ?? id}</a>,
    telephone: (id: string) => sites.get(id)?.telephone ?? <span className="muted">{t('oversightNotListed')}</span>,
  };
}

export function Findings() {
  const { t, language } = useText();
  const { overview: { findings, finding_kinds }, nameIn } = useOverview();
  const { link, telephone } = useContacts();
  const [chosen, setChosen] = useState('');
  const kinds = groups(findings, it => it.kind).map(([value, found]) => ({ value, label: `${nameIn(finding_kinds, value)} ${found.length}` }));
  const kind = kinds.some(it => it.value === chosen) ? chosen : '';
  const options = [{ value: '', label: `${t('oversightAllKinds')} ${findings.length}` }, ...kinds];
  const rows = groups(findings.filter(it => !kind || it.kind === kind), it => it.site).map(([site, found]) => ({ site, found }));
  return (
    <Card size="small" role="region" aria-label={t('oversightFindings')} title={<h2>{t('oversightFindings')}</h2>}>
      <div className="stack tight">
        {kinds.length > 1 && <Radio.Group aria-label={t('oversightFinding')} value={kind} options={options} onChange={event => setChosen(event.target.value)} />}
        {!rows.length ? <p className="muted">{t('oversightNoFindings')}</p> : (
          <DataTable
            key={kind}
            rows={rows}
            keyOf={row => row.site}
            pagination={FINDING_PAGES}
            columns={[
              ['site', row => <p className="narrow">{link(row.site)}</p>],
              ['oversightFinding', row => row.found.map((it, at) => <p key={at} className="finding"><FindingTag kind={it.kind} /> {it.text[language]}</p>)],
              ['oversightTelephone', row => <p className="slim">{telephone(row.site)}</p>],
            ]}
          />
        )}
      </div>
    </Card>
  );
}

export function Nodes() {
  const { t } = useText();
  const { overview: { nodes, conditions, checkpoint, month, last_month }, nameIn } = useOverview();
  const { isShown, link, telephone } = useContacts();
  const tag = (code: string, count?: number) => <span key={code} className={`tag ${CONDITION_TAGS[code] ?? 'plain'}`}>{nameIn(conditions, code)} {count}</span>;
  return (
    <>
      <div className="row">
        <h3>{t(month === last_month ? 'oversightNodes' : 'oversightNodesThen', { time: formatMinute(checkpoint.time) })}</h3>
        {groups(nodes, it => it.condition).map(([code, members]) => tag(code, members.length))}
      </div>
      <DataTable
        rows={nodes}
        keyOf={row => row.node}
        pagination={SHORT_PAGES}
        columns={[
          ['site', row => row.sites.filter(isShown).map(id => <p key={id}>{link(id)}</p>)],
          ['oversightTelephone', row => row.sites.filter(isShown).map(id => <p key={id}>{telephone(id)}</p>)],
          ['oversightNode', row => row.name],
          ['state', row => tag(row.condition)],
          ['oversightHeard', row => (row.heard ? formatMinute(row.heard) : t('oversightNever'))],
        ]}
      />
    </>
  );
}
