// Ranks an area's parts or all its hospitals by any figure of one question. Only one page of rows is drawn.
import { Pagination, Radio } from 'antd';
import { useState } from 'react';
import { PAGINATION } from '../../components/table';
import { useText } from '../../i18n';
import { type Figure, ranked, siteArea, type Value } from './figures';
import { FindingTag } from './findings';
import { Amount, Definition } from './provenance';
import { useOverview } from './selection';

const PAGE_ROWS = 10;

interface Row {
  area: string;
  name: string;
  sites: number;
  values: Value[];
}

const worstFirst = ({ at, bad }: Figure) => ({ at, isAscending: bad === 'low' });

export function Ranking({ figures, lead }: { figures: Figure[]; lead: Figure }) {
  const { t, language } = useText();
  const { overview: { children, sites, total } } = useOverview();
  const [chosen, setChosen] = useState({ ...worstFirst(lead), isBySite: children.length < 2, page: 1 });
  const choose = (change: Partial<typeof chosen>) => setChosen({ ...chosen, page: 1, ...change });
  const { at, isAscending } = figures.some(it => it.at === chosen.at) ? chosen : worstFirst(lead);
  const rows: Row[] = chosen.isBySite
    ? sites.map(({ site, name, values }) => ({ area: siteArea(site), name, sites: 1, values }))
    : children.map(it => ({ ...it, name: it.name[language] }));
  const page = Math.min(chosen.page, Math.ceil(rows.length / PAGE_ROWS));
  const levels = [{ value: false, label: t('oversightByArea') }, { value: true, label: t('oversightBySite') }];
  const cells = (row: Pick<Row, 'sites' | 'values'>) => figures.map(it => <td key={it.code}><Amount figure={it} row={row} /></td>);
  const heading = (figure: Figure) => (
    <th key={figure.code} scope="col" aria-sort={figure.at !== at ? undefined : isAscending ? 'ascending' : 'descending'}>
      <button type="button" className="as-link" onClick={() => choose(figure.at === at ? { at, isAscending: !isAscending } : worstFirst(figure))}>
        {figure.name[language]}
        {figure.at === at && <span aria-hidden>{isAscending ? ' ▲' : ' ▼'}</span>}
      </button>
      <Definition figure={figure} />
    </th>
  );
  return (
    <>
      <div className="row">
        {children.some(it => it.kind !== 'site') && (
          <Radio.Group aria-label={t('groupBy')} value={chosen.isBySite} options={levels} onChange={event => choose({ isBySite: event.target.value })} />
        )}
        <p className="muted">{t('oversightSortHelp')}</p>
      </div>
      <div className="ranking">
        <table>
          <thead><tr><th scope="col">{t('oversightRank')}</th><th scope="col">{t('name')}</th>{figures.map(heading)}</tr></thead>
          <tbody>
            {ranked(rows, at, isAscending).slice((page - 1) * PAGE_ROWS, page * PAGE_ROWS).map(({ row, rank }) => (
              <tr key={row.area}>
                <td>{rank ?? <span className="muted small">{row.values[at]?.few ? t('oversightFew') : '—'}</span>}</td>
                <th scope="row"><Name row={row} question={lead.question} /></th>
                {cells(row)}
              </tr>
            ))}
          </tbody>
          <tfoot><tr><td /><th scope="row">{t('oversightTotal')}</th>{cells(total)}</tr></tfoot>
        </table>
      </div>
      <Pagination {...PAGINATION} size="small" align="end" pageSize={PAGE_ROWS} total={rows.length} current={page} onChange={next => choose({ page: next })} />
    </>
  );
}

function Name({ row: { area, name }, question }: { row: Row; question: string }) {
  const { t } = useText();
  const { overview: { findings, sites }, address } = useOverview();
  const kinds = new Set(findings.filter(it => it.question === question && siteArea(it.site) === area).map(it => it.kind));
  return (
    <div className="row">
      <a href={address({ area })}>{name}</a>
      {sites.some(it => it.departed && siteArea(it.site) === area) && <span className="tag plain">{t('oversightDeparted')}</span>}
      {[...kinds].map(kind => <FindingTag key={kind} kind={kind} />)}
    </div>
  );
}
