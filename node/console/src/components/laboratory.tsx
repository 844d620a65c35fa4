// Laboratory and pathology results as they were sent, the choice of them for a request, and the comparison with pathology.
import { useQuery } from '@tanstack/react-query';
import { Button, Checkbox, Radio } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../abilities';
import { api, call, type Schema } from '../api/client';
import { formatMinute } from '../format';
import { type TextKey, useText } from '../i18n';
import { Failure } from './feedback';
import { Field, FormDialog } from './form';
import { Person } from './people';
import { ReportText } from './report_text';

type Result = Schema['LabResult'];

const useResults = (study: string) =>
  useQuery({ queryKey: ['laboratory', study], queryFn: () => call(api.GET('/laboratory/studies/{study}', { params: { path: { study } } })), gcTime: 0 });

const choices = (results: Result[]) => results.map(it => ({ value: it.id, label: <ResultLine of={it} /> }));

function ResultLine({ of }: { of: Result }) {
  const { t, term } = useText();
  const age = of.age_days ? t('labAge', { days: of.age_days }) : of.age_days === 0 && t('labToday');
  const facts = [of.range && t('labRange', { range: of.range }), t('labTaken', { time: of.observed }), age];
  const isLong = of.value.includes('\n');
  return (
    <div className="messages">
      <p className="written">
        <strong>{of.name}</strong> {!isLong && of.value} {of.unit} {of.flag && <span className="tag plain">{of.flag}</span>}{' '}
        {of.status !== 'final' && <span className="tag caution">{term('labStatus', of.status)}</span>}
      </p>
      {isLong && <ReportText text={of.value} />}
      <p className="muted small">{facts.filter(Boolean).join(' · ')}</p>
    </div>
  );
}

/** Without results it shows `empty`, or nothing. */
export function Results({ results = [], title = 'labResults', empty }: { results?: Result[]; title?: TextKey; empty?: TextKey }) {
  const { t } = useText();
  if (!results.length && !empty) return null;
  return (
    <section className="stack tight" aria-label={t(title)}>
      <h3>{t(title)}</h3>
      {results.map(it => <ResultLine key={it.id} of={it} />)}
      {!results.length && empty && <p className="muted">{t(empty)}</p>}
    </section>
  );
}

export function ResultsField({ study }: { study: string }) {
  const { t } = useText();
  const { data, error, refetch } = useResults(study);
  if (!data?.results.length) return <Failure error={error} retry={refetch} />;
  const extra = data.may_lack_results ? `${t('labChoose')} ${t('labChartFull')}` : t('labChoose');
  return <Field name="results" label="labResults" extra={extra}><Checkbox.Group options={choices(data.results)} /></Field>;
}

export function StudyResults({ study }: { study: string }) {
  const { t, term, options } = useText();
  const { may } = useAbilities();
  const { data, error, refetch } = useResults(study);
  const [isReviewing, setReviewing] = useState(false);
  const conclusions = data?.results.filter(it => it.kind === 'pathology' && it.status !== 'preliminary') ?? [];
  const review = data?.review;

  async function save(body: Schema['NewPathologyReview']) {
    await call(api.POST('/laboratory/studies/{study}/review', { params: { path: { study } }, body }));
    await refetch();
    setReviewing(false);
  }

  return (
    <>
      <Failure error={error} retry={refetch} />
      {data?.may_lack_results && <p role="note">{t('labChartFull')}</p>}
      <Results results={data?.results} />
      {review && (
        <section className="stack tight">
          <h3>{t('labReview')}</h3>
          <div className="row">
            <strong>{term('pathologyVerdict', review.verdict)}</strong>
            <span className="muted"><Person login={review.by} /> · {formatMinute(review.time)}</span>
          </div>
          {review.outdated ? <p><span className="tag caution">{t('labReviewOutdated')}</span></p> : <ResultLine of={review.conclusion} />}
        </section>
      )}
      {may('grading') && !!conclusions.length && <div><Button onClick={() => setReviewing(true)}>{t('labRecordReview')}</Button></div>}
      {isReviewing && (
        <FormDialog<Schema['NewPathologyReview']> title={t('labRecordReview')} submit="save" action={save} onCancel={() => setReviewing(false)}>
          <Field name="result" label="labConclusion" required><Radio.Group options={choices(conclusions)} /></Field>
          <Field name="verdict" label="labReview" required><Radio.Group options={options('pathologyVerdict')} /></Field>
        </FormDialog>
      )}
    </>
  );
}
