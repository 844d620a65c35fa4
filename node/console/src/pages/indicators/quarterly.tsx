// The printable quarterly report: this hospital's, and at a quality committee those of all who report to it.
import { useQuery } from '@tanstack/react-query';
import { Button, Select } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, type Schema } from '../../api/client';
import { GradeTag } from '../../components/assessment';
import { Loaded } from '../../components/feedback';
import type { Column } from '../../components/table';
import { formatMinute } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { useSession } from '../../session/state';
import { Figure, Totals } from './breakdown';
import { READING_MEASURES } from './reading';

type Report = Schema['QuarterlyReport'];

const QUARTERS_OFFERED = 20;

export function Quarterly() {
  const { t } = useText();
  const { is_observer } = useSession();
  const [now] = useState(() => new Date());
  const options = Array.from({ length: QUARTERS_OFFERED }, (_, back) => {
    const index = now.getFullYear() * 4 + Math.floor(now.getMonth() / 3) - back;
    const [year, number] = [String(Math.floor(index / 4)), (index % 4) + 1];
    return { value: `${year}-Q${number}`, label: t('quarterName', { year, number }) };
  });
  const [quarter, setQuarter] = useState<string>();
  const query = useQuery({ queryKey: ['indicators', 'quarterly', quarter], queryFn: () => call(api.GET('/quality-reports', { params: { query: { quarter } } })) });
  return (
    <Loaded query={query}>
      {report => (
        <div className="stack">
          <div className="row">
            <Select className="filter" aria-label={t('quarterChoice')} value={report.quarter} options={options} onChange={setQuarter} />
            <Button onClick={() => window.print()}>{t('print')}</Button>
            {!is_observer && <Recipient of={report} />}
          </div>
          <Sheet of={report} quarter={options.find(it => it.value === report.quarter)?.label ?? report.quarter} />
        </div>
      )}
    </Loaded>
  );
}

function Recipient({ of: { committee, seats } }: { of: Report }) {
  const { t } = useText();
  const { may } = useAbilities();
  return (
    <>
      <p className="muted">{committee ? t('committeeIs', { site: seats[committee] ?? committee }) : t('committeeNone')}</p>
      {may('administration') && <a href="#/setup?tab=functions">{t('committeeSet')}</a>}
    </>
  );
}

/** A plain table, because one that scrolls is cut off on paper. */
function Section<Row>({ title, rows, columns }: { title: TextKey; rows: Row[]; columns: Column<Row>[] }) {
  const { t } = useText();
  return (
    <>
      <h3>{t(title)}</h3>
      {!rows.length ? <p className="muted">{t('empty')}</p> : (
        <table>
          <thead><tr>{columns.map(([key]) => <th key={key}>{t(key)}</th>)}</tr></thead>
          <tbody>{rows.map((row, index) => <tr key={index}>{columns.map(([key, cell]) => <td key={key}>{cell(row)}</td>)}</tr>)}</tbody>
        </table>
      )}
    </>
  );
}

function Sheet({ of: { hospitals, missing }, quarter }: { of: Report; quarter: string }) {
  const { t } = useText();
  const readings = hospitals.flatMap(({ site_name, readings: rows }) => rows.map(row => ({ site_name, ...row })));
  const problems = hospitals.flatMap(({ site_name, listed }) => listed.map(row => ({ site_name, ...row })));
  const unlisted = hospitals.reduce((count, it) => count + it.problems, 0) - problems.length;
  const measures = READING_MEASURES.map(([title, valueOf]): Column<(typeof readings)[number]> => [title, row => <Figure value={valueOf([row])} />]);
  return (
    <div className="slip quarterly stack">
      <h2>{t('quarterlyTitle', { quarter })}</h2>
      {!!missing.length && <p>{t('quarterlyMissing', { sites: missing.join(' · ') })}</p>}
      <Totals rows={readings} measures={READING_MEASURES} />
      <Section title="readingQuality" rows={readings} columns={[['requestingSite', row => row.site_name], ['provider', row => row.provider_name], ...measures]} />
      <p className="muted">{t('readingFormula')}</p>
      <Section
        title="quarterlyReviews"
        rows={hospitals}
        columns={[
          ['quarterlyHospital', row => row.site_name],
          ['quarterlyDrawn', row => <Figure value={[row.grades.reduce((count, it) => count + it, 0), row.assigned]} />],
          ['quarterlyGrades', row => row.grades.join(' / ')],
          ['quarterlyRectified', row => <Figure value={[row.rectified, row.problems]} />],
          ['quarterlyMade', row => formatMinute(row.made)],
        ]}
      />
      <Section
        title="quarterlyProblems"
        rows={problems}
        columns={[
          ['quarterlyHospital', row => row.site_name],
          ['quarterlyProblems', row => <><GradeTag grade={row.grade} /> {row.modality} · {row.problem}</>],
          ['quarterlyReviewer', row => row.reviewer_site_name],
          ['quarterlyAction', row => row.action ?? `${t(row.overdue ? 'overdue' : 'toRectify')} · ${t('dueOn', { date: row.due })}`],
        ]}
      />
      {unlisted > 0 && <p className="muted">{t('quarterlyCut', { count: unlisted })}</p>}
    </div>
  );
}
