// The federation's totals, and its volumes by hospital and month.
import { useQuery } from '@tanstack/react-query';
import { Button, Card, Select } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Loaded, Notice } from '../../components/feedback';
import { DataTable } from '../../components/table';
import { Tiles } from '../../components/tiles';
import { csv, download } from '../../download';
import { formatBytes, formatTime } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { BarChart } from './bar_chart';

type Volume = Schema['Volume'];

export function Statistics() {
  const { t } = useText();
  const query = useQuery({ queryKey: ['statistics'], queryFn: () => call(api.GET('/statistics')) });
  return (
    <Loaded query={query}>
      {({ as_of, sites, totals, volumes }) => (
        <>
          <p className="muted">{t('asOf', { time: formatTime(as_of) })}</p>
          <Tiles
            figures={[
              ['hospitals', sites.length],
              ['studyRecords', totals.study ?? 0],
              ['consentRecords', totals.consent ?? 0],
              ['disclosures', totals.disclosure ?? 0],
            ]}
          />
          {volumes.length ? <Volumes sites={sites} volumes={volumes} /> : <Notice type="info" title={t('noVolumes')} />}
          <DataTable rows={sites} columns={[['hospitals', row => row.name], ['siteId', row => row.id]]} />
        </>
      )}
    </Loaded>
  );
}

function studiesBy(volumes: Volume[], key: 'month' | 'site_name'): [string, number][] {
  const sums = new Map<string, number>();
  for (const volume of volumes) sums.set(volume[key], (sums.get(volume[key]) ?? 0) + volume.examinations);
  return [...sums].sort(([one], [other]) => one.localeCompare(other));
}

function Volumes({ sites, volumes }: Pick<Schema['Statistics'], 'sites' | 'volumes'>) {
  const { t } = useText();
  const [chosen, setChosen] = useState<string[]>([]);
  const [from, setFrom] = useState<string>();
  const [to, setTo] = useState<string>();
  const months = studiesBy(volumes, 'month').map(([value]) => ({ value }));
  const shown = volumes.filter(
    ({ site, month }) => (!chosen.length || chosen.includes(site)) && (!from || month >= from) && (!to || month <= to),
  );
  const filter = (label: TextKey) => ({ className: 'filter', allowClear: true, placeholder: t(label), 'aria-label': t(label) });

  function exportShown() {
    const head = [t('month'), t('siteId'), t('site'), t('studies'), t('objects'), `${t('size')} (B)`];
    const rows = shown.map(it => [it.month, it.site, it.site_name, it.examinations, it.objects, it.bytes]);
    download('volumes.csv', csv([head, ...rows]));
  }

  return (
    <>
      <div className="row">
        <Select
          {...filter('site')}
          mode="multiple"
          showSearch={{ optionFilterProp: 'label' }}
          options={sites.map(({ id, name }) => ({ value: id, label: name }))}
          onChange={setChosen}
        />
        <Select {...filter('fromMonth')} options={months} onChange={setFrom} />
        <Select {...filter('toMonth')} options={months} onChange={setTo} />
        <Button onClick={exportShown}>{t('exportCsv')}</Button>
      </div>
      <div className="columns">
        <Card title={t('byMonth')}><BarChart label={t('byMonth')} bars={studiesBy(shown, 'month')} /></Card>
        <Card title={t('bySite')}><BarChart horizontal label={t('bySite')} bars={studiesBy(shown, 'site_name')} /></Card>
      </div>
      <DataTable
        rows={shown}
        pagination={{ hideOnSinglePage: true }}
        columns={[
          ['month', row => row.month],
          ['site', row => row.site_name],
          ['studies', row => row.examinations],
          ['objects', row => row.objects],
          ['size', row => formatBytes(row.bytes)],
        ]}
      />
    </>
  );
}
