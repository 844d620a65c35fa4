// Disclosures and break-glass use between hospitals. The figures name no patient and no user.
import { Button, Card } from 'antd';
import type { Schema } from '../../api/client';
import { DataTable } from '../../components/table';
import { Tiles } from '../../components/tiles';
import { csv, download } from '../../download';
import { type TextKey, useText } from '../../i18n';
import { BarChart, StackedChart } from './bar_chart';
import { type Dimension, sumsBy, useFilters } from './filters';

type Disclosures = Schema['DisclosureCount'];
type Cases = Schema['BreakGlassCount'];
type Flow = Pick<Cases, 'month' | 'holder' | 'requester'>;

interface Props<Row> {
  rows: Row[];
  siteName: (id: string) => string;
}

const MONTH: Dimension<Flow> = ['month', row => row.month, month => month];

function siteDimensions(siteName: (id: string) => string): [Dimension<Flow>, Dimension<Flow>] {
  return [['holder', row => row.holder, siteName], ['requester', row => row.requester, siteName]];
}

/** The columns of both the table and the file. */
type Figures<Row> = [title: TextKey, cell: (row: Row) => string | number][];

const named = <Row,>(dimensions: Dimension<Row>[]): Figures<Row> =>
  dimensions.map(([title, valueOf, nameOf]) => [title, row => nameOf(valueOf(row))]);

function Export<Row extends Flow>({ file, rows, columns }: { file: string; rows: Row[]; columns: Figures<Row> }) {
  const { t } = useText();
  const all: Figures<Row> = [...columns, ['holderId', row => row.holder], ['requesterId', row => row.requester]];
  const content = () => csv([all.map(([title]) => t(title)), ...rows.map(row => all.map(([, cell]) => cell(row)))]);
  return <Button onClick={() => download(file, content())}>{t('exportCsv')}</Button>;
}

export function DisclosureStatistics({ rows, siteName }: Props<Disclosures>) {
  const { t, term } = useText();
  const [holder, requester] = siteDimensions(siteName);
  const purpose: Dimension<Disclosures> = ['purpose', row => row.purpose, code => term('purpose', code)];
  const basis: Dimension<Disclosures> = ['basis', row => row.basis, code => term('basis', code)];
  const { shown, controls } = useFilters(rows, [holder, requester, purpose, basis]);
  const columns: Figures<Disclosures> = [...named([MONTH, holder, requester, purpose, basis]), ['disclosureCount', row => row.count]];
  const chart = (title: TextKey, dimension: Dimension<Disclosures>) => {
    const [, valueOf, nameOf] = dimension;
    const bars = sumsBy(shown, valueOf, row => row.count).map(([value, sum]): [string, number] => [nameOf(value), sum]);
    return <Card title={t(title)}><BarChart horizontal={dimension !== MONTH} label={t(title)} bars={bars} /></Card>;
  };
  return (
    <div className="stack">
      <div className="row">{controls}<Export file="disclosure-counts.csv" rows={shown} columns={columns} /></div>
      {chart('disclosuresByMonth', MONTH)}
      <div className="columns halves">
        {chart('disclosuresByHolder', holder)}
        {chart('disclosuresByRequester', requester)}
        {chart('disclosuresByPurpose', purpose)}
        {chart('disclosuresByBasis', basis)}
      </div>
      <DataTable rows={shown} pagination={{ hideOnSinglePage: true }} columns={columns} />
    </div>
  );
}

const VERDICTS: [TextKey, string, (row: Cases) => number][] = [
  ['justified', '#0b6a86', row => row.reviewed - row.unjustified],
  ['unjustified', '#cf1322', row => row.unjustified],
  ['unreviewed', '#e8b339', row => row.cases - row.reviewed],
];

const COUNTS: [TextKey, (row: Cases) => number][] = [
  ['cases', row => row.cases],
  ['reviewedCases', row => row.reviewed],
  ['unjustified', row => row.unjustified],
];

export function BreakGlassStatistics({ rows, siteName }: Props<Cases>) {
  const { t } = useText();
  const [holder, requester] = siteDimensions(siteName);
  const { shown, controls } = useFilters<Cases>(rows, [holder, requester]);
  const columns: Figures<Cases> = [...named([MONTH, holder, requester]), ...COUNTS];
  const chart = (title: TextKey, dimension: Dimension<Flow>) => {
    const [, valueOf, nameOf] = dimension;
    const names = sumsBy(shown, valueOf, () => 0).map(([value]) => nameOf(value));
    const series = VERDICTS.map(([key, color, amountOf]) => ({ name: t(key), color, data: sumsBy(shown, valueOf, amountOf).map(([, sum]) => sum) }));
    return <Card title={t(title)}><StackedChart horizontal={dimension !== MONTH} label={t(title)} names={names} series={series} /></Card>;
  };
  return (
    <div className="stack">
      <div className="row">{controls}<Export file="break-glass-counts.csv" rows={shown} columns={columns} /></div>
      <Tiles figures={COUNTS.map(([key, amountOf]) => [key, shown.reduce((sum, row) => sum + amountOf(row), 0)])} />
      {chart('casesByMonth', MONTH)}
      <div className="columns halves">
        {chart('casesByRequester', requester)}
        {chart('casesByHolder', holder)}
      </div>
      <DataTable rows={shown} pagination={{ hideOnSinglePage: true }} columns={columns} />
    </div>
  );
}
