// Technical results and grades by hospital, device, modality and month, and by technologist within a hospital.
import type { Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { useText } from '../../i18n';
import { type Dimension, useFilters } from '../statistics/filters';
import { type Bar, Breakdown, COLOURS, ExportAll, type Measure, type Rate, sum, Totals } from './breakdown';

type Counts = Schema['QualityCounts'];
type Count = 'checked' | 'pass' | 'warning' | 'fail' | 'graded' | 'grade_a' | 'grade_b' | 'grade_c' | 'grade_d';

const total = (count: Count) => sum<Counts>(row => row[count]);
const share = (part: Count, whole: Count) => (rows: Counts[]): Rate => [total(part)(rows), total(whole)(rows)];

const RESULTS: Measure<Counts>[] = [
  ['checkedStudies', total('checked')],
  ['passed', share('pass', 'checked')],
  ['warned', share('warning', 'checked')],
  ['failed', share('fail', 'checked')],
];
const GRADE_A: Measure<Counts> = ['gradeA', share('grade_a', 'graded')];
const GRADE_D: Measure<Counts> = ['gradeD', share('grade_d', 'graded')];
const COLUMNS: Measure<Counts>[] = [...RESULTS, GRADE_A, ['gradeB', share('grade_b', 'graded')], ['gradeC', share('grade_c', 'graded')], GRADE_D];
const BARS: Bar<Counts>[] = [['passed', total('pass'), COLOURS.good], ['warned', total('warning'), COLOURS.caution], ['failed', total('fail'), COLOURS.bad]];

export function QualityFigures({ scope, quality, site_names }: Schema['RecognitionStatistics']) {
  const { t } = useText();
  const stated = (value: string) => value || t('notStated');
  const siteName = (id: string) => site_names[id] ?? id;
  const hasSeveralSites = new Set(quality.map(row => row.site)).size > 1;
  // Two hospitals may use the same name for different devices or people.
  const withinSite = (title: 'device' | 'technologist'): Dimension<Counts> => [
    title,
    row => JSON.stringify([row.site, row[title] ?? '']),
    value => {
      const [id, name] = JSON.parse(value) as [string, string];
      return hasSeveralSites ? `${stated(name)} · ${siteName(id)}` : stated(name);
    },
  ];
  const month: Dimension<Counts> = ['month', row => row.month, stated];
  const site: Dimension<Counts> = ['site', row => row.site, siteName];
  const modality: Dimension<Counts> = ['modality', row => row.modality, stated];
  const device = withinSite('device');
  const { shown, controls } = useFilters(quality, [site, modality, device]);
  return (
    <div className="stack">
      <div className="row">{controls}<ExportAll table="quality" /></div>
      <Totals rows={shown} measures={[...RESULTS, GRADE_A, GRADE_D]} />
      <p className="muted">{t('qualityFormula')}</p>
      {!shown.length ? <Notice type="info" title={t('noChecks')} /> : (
        <Breakdown
          file="quality"
          rows={shown}
          dimensions={scope === 'federation' ? [site, device, modality, month] : [device, withinSite('technologist'), modality, month, site]}
          bars={BARS}
          measures={COLUMNS}
        />
      )}
    </div>
  );
}
