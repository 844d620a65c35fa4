// How often doctors were prompted, what they decided and why. Only a hospital's own figures follow what was performed,
// so a regulator is shown no rate and no saving here.
import { Alert, Button, Card } from 'antd';
import { useAbilities } from '../../abilities';
import { REASON_NOT_STATED, useNames } from '../../api/catalogue';
import type { Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { DataTable } from '../../components/table';
import { useText } from '../../i18n';
import { BarChart } from '../statistics/bar_chart';
import { type Dimension, sumsBy, useFilters } from '../statistics/filters';
import { type Bar, Breakdown, COLOURS, ExportAll, Figure, type Measure, sum, Totals } from './breakdown';
import { Departments, doctorNames } from './departments';

/** With a user, it is that doctor's share of another row. */
type Counts = Schema['RecognitionCounts'] & { user?: string; department?: string };

const prompted = sum<Counts>(row => row.prompted);
const accepted = sum<Counts>(row => row.accepted);
const repeated = sum<Counts>(row => row.repeated);
const exempt = sum<Counts>(row => row.exempt);
const unanswered = (rows: Counts[]) => Math.max(prompted(rows) - accepted(rows) - repeated(rows), 0);

const PROMPTED: Measure<Counts> = ['prompted', prompted];
const VIEWED: Measure<Counts> = ['viewed', rows => [sum<Counts>(row => row.viewed)(rows), prompted(rows)]];
const ACCEPTANCE: Measure<Counts> = ['acceptanceRate', rows => [accepted(rows), accepted(rows) + repeated(rows) - exempt(rows)]];
const UNANSWERED: Measure<Counts> = ['undecided', rows => [unanswered(rows), prompted(rows)]];
const COST: Measure<Counts> = ['costAvoided', rows => sum<Counts>(row => row.cost_avoided_fen)(rows) / 100];

const FIRST_DECISIONS: Measure<Counts>[] = [PROMPTED, VIEWED, ['firstAccepted', accepted], ['firstRepeated', repeated], ['exempt', exempt], UNANSWERED];
const UNANSWERED_BAR: Bar<Counts> = ['undecided', unanswered, COLOURS.neutral];

const VIEWS: Record<Schema['StatisticsScope'], { totals: Measure<Counts>[]; measures: Measure<Counts>[]; bars: Bar<Counts>[] }> = {
  hospital: {
    totals: [PROMPTED, VIEWED, ACCEPTANCE, UNANSWERED, ['accepted', accepted], COST],
    measures: [PROMPTED, VIEWED, ['accepted', accepted], ['repeated', repeated], ['exempt', exempt], ACCEPTANCE, UNANSWERED, COST],
    bars: [['accepted', accepted, COLOURS.good], ['repeated', repeated, COLOURS.caution], UNANSWERED_BAR],
  },
  federation: {
    totals: FIRST_DECISIONS,
    measures: FIRST_DECISIONS,
    bars: [['firstAccepted', accepted, COLOURS.good], ['firstRepeated', repeated, COLOURS.caution], UNANSWERED_BAR],
  },
};

export function RecognitionFigures({ scope, recognition, reasons, site_names, sites = [], clinicians = [] }: Schema['RecognitionStatistics']) {
  const { t } = useText();
  const { may } = useAbilities();
  const { totals, ...view } = VIEWS[scope];
  const month: Dimension<Counts> = ['month', row => row.month, value => value];
  const site: Dimension<Counts> = ['orderingSite', row => row.site, id => site_names[id] ?? id];
  const modality: Dimension<Counts> = ['modality', row => row.modality, value => value || t('notStated')];
  const names = doctorNames(clinicians);
  const doctor: Dimension<Counts> = ['orderingDoctor', row => row.user ?? '', user => names.get(user) || t('notStated')];
  const department: Dimension<Counts> = ['department', row => row.department ?? '', value => value || t('notStated')];
  const filters = useFilters<Counts>([...recognition, ...clinicians.map(({ counts, ...who }) => ({ ...counts, ...who }))], [site, modality]);
  const shown = filters.shown.filter(row => row.user === undefined);
  const shares = filters.shown.filter(row => row.user !== undefined);
  const listed = { orderingSite: filters.chosen.orderingSite?.length ? filters.chosen.orderingSite : sites };
  const unattributed = prompted(shown) - prompted(shares);
  return (
    <div className="stack">
      {scope === 'federation' && (
        <Alert type="info" showIcon title={t('countsFirstDecisions')} action={may('statistics') && <Button href="#/oversight">{t('oversight')}</Button>} />
      )}
      <div className="row">{filters.controls}<ExportAll table="recognition" /></div>
      <Totals rows={shown} measures={totals} />
      {scope === 'hospital' && <p className="muted">{t('recognitionFormula')} {t('countsPerformed')}</p>}
      {scope === 'hospital' && <p className="muted">{t('countsPrompts')} <a href="#/oversight">{t('showRecognitionRate')}</a></p>}
      {!shown.length && <Notice type="info" title={t('noPrompts')} />}
      {(!!shown.length || scope === 'federation') && (
        <Breakdown file="recognition" rows={shown} listed={listed} dimensions={scope === 'federation' ? [site, month, modality] : [month, modality, site]} {...view} />
      )}
      {!!shares.length && (
        <>
          <Breakdown file="recognition" rows={shares} dimensions={[department, doctor]} {...view} />
          {unattributed > 0 && <p className="muted">{t('promptsWithoutDoctor', { count: unattributed })}</p>}
          <Departments clinicians={clinicians} />
        </>
      )}
      {repeated(shown) > 0 && <Reasons rows={shown} reasons={reasons} />}
    </div>
  );
}

function Reasons({ rows, reasons }: { rows: Counts[]; reasons: Schema['RepeatReason'][] }) {
  const { t } = useText();
  const { nameOf } = useNames();
  const builtIn = new Map([[REASON_NOT_STATED, t('reasonNotStated')], ['after-acceptance', t('repeatedAfterAcceptance')]]);
  const given = rows.flatMap(row => Object.entries(row.reasons));
  const counted = sumsBy(given, ([code]) => code, ([, count]) => count).map(([code, count]) => {
    const reason = reasons.find(it => it.code === code);
    return { name: reason ? nameOf(reason) : builtIn.get(code) ?? code, count, isExempt: reason?.exempt };
  });
  return (
    <Card title={t('repeatReasons')}>
      <div className="columns">
        <BarChart horizontal label={t('repeatReasons')} bars={counted.map(({ name, count }) => [name, count])} />
        <DataTable
          rows={counted}
          columns={[
            ['reason', row => <div className="narrow">{row.name}{row.isExempt && <p className="muted">{t('exemptReason')}</p>}</div>],
            ['shareOfRepeats', row => <Figure value={[row.count, repeated(rows)]} />],
          ]}
        />
      </div>
    </Card>
  );
}
