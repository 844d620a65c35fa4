// Signed reports with their fields and final diagnoses, and the steps that lead to one.
import { useMutation } from '@tanstack/react-query';
import { Button, Radio } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Failure } from '../../components/feedback';
import { Field, FormDialog, TextField } from '../../components/form';
import { NumberInput } from '../../components/number_input';
import { DataTable } from '../../components/table';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { patientOf, StateTags, studyOf } from '../consultation/summary';

type Row = Schema['Page_ReportDataRow']['items'][number];
type Action = Schema['DiagnosisAction'];
type Judgement = Omit<Extract<Action, { action: 'judge' }>, 'action'>;

const DAYS = { initial: 30, max: 730 };
const DIAGNOSIS_CHARS_MAX = 500;

export function ReportRows({ rows, loading, onChanged }: { rows: Row[]; loading?: boolean; onChanged: () => Promise<unknown> }) {
  const { t, options } = useText();
  const [open, setOpen] = useState<{ row: Row; step: 'track' | 'judge' }>();
  const close = () => setOpen(undefined);

  async function send(row: Row, body: Action) {
    await call(api.POST('/consultations/{id}/final-diagnosis', { params: { path: { id: row.case.id } }, body }));
    await onChanged();
    close();
  }

  const learn = useMutation({ mutationFn: (row: Row) => send(row, { action: 'learn', verdict: row.outcome!.verdict }) });
  const tracking = (row: Row) => (row.outcome ? 'diagnosisRetract' : 'diagnosisTrack');
  return (
    <div className="stack">
      <Failure error={learn.error} />
      <DataTable rows={rows} loading={loading} keyOf={row => row.case.id} rowClassName={row => (row.overdue ? 'overdue' : '')} columns={[
        ['patient', ({ case: it }) => (
          <div className="slim">
            <a href={`#/consultation/${it.id}`}>{patientOf(it)}</a> <StateTags of={it} />
            <p className="muted small">{it.patient_id} · {studyOf(it)} · {it.requester.site_name}</p>
          </div>
        )],
        ['dataImpression', row => <Impressions of={row} />],
        ['dataFields', row => row.observations.map((it, at) => (
          <p key={at} className="slim small written"><strong>{it.source}</strong> {it.fields.map(field => `${field.name} ${field.value}`).join(' · ')}</p>
        ))],
        ['finalDiagnosis', row => <Outcome of={row} />],
        ['actions', row => (
          <div className="row slim">
            {row.actions.includes('learn') && <Button size="small" type="primary" disabled={learn.isPending} onClick={() => learn.mutate(row)}>{t('diagnosisLearn')}</Button>}
            {row.actions.includes('judge') && <Button size="small" onClick={() => setOpen({ row, step: 'judge' })}>{t('diagnosisJudge')}</Button>}
            {row.actions.includes('track') && <Button size="small" onClick={() => setOpen({ row, step: 'track' })}>{t(tracking(row))}</Button>}
          </div>
        )],
      ]} />
      {open?.step === 'track' && (
        <FormDialog<{ days: number }> title={patientOf(open.row.case)} submit={tracking(open.row)} initial={{ days: DAYS.initial }} onCancel={close}
          action={values => send(open.row, { action: 'track', ...values })}>
          <Field name="days" label="diagnosisDays" required><NumberInput min={1} max={DAYS.max} precision={0} /></Field>
        </FormDialog>
      )}
      {open?.step === 'judge' && (
        <FormDialog<Judgement> title={patientOf(open.row.case)} submit="save" initial={{ version: open.row.versions.at(-1)?.version }} onCancel={close}
          action={values => send(open.row, { action: 'judge', ...values })}>
          <Field name="version" label="diagnosisVersion" required>
            <Radio.Group options={open.row.versions.map(({ version, impression }) => ({ value: version, label: `${t('dataVersion', { version })} · ${impression}` }))} />
          </Field>
          <TextField name="diagnosis" label="finalDiagnosis" extra={t('diagnosisHelp')} charsMax={DIAGNOSIS_CHARS_MAX} required />
          <Field name="verdict" label="diagnosisVerdict" required><Radio.Group options={options('diagnosisVerdict')} /></Field>
        </FormDialog>
      )}
    </div>
  );
}

/** The newest version, and the one that was judged. */
function Impressions({ of: { versions, outcome, warnings } }: { of: Row }) {
  const { t, term } = useText();
  return (
    <div className="slim">
      {versions.filter(it => it === versions.at(-1) || it.version === outcome?.version).map(({ version, ...it }) => (
        <div key={version}>
          <p className="written">{it.withdrawn && <span className="tag alarm">{t('dataWithdrawn')}</span>} {it.impression}</p>
          <p className="muted small">{t('dataVersion', { version })} · {it.signer.name} · {t('reportedAt', { time: formatMinute(it.time) })}</p>
        </div>
      ))}
      {warnings.map(it => <span key={it} className="tag caution">{term('signedWarning', it)}</span>)}
    </div>
  );
}

function Outcome({ of: { outcome, due, overdue } }: { of: Row }) {
  const { t, term } = useText();
  if (!outcome) return due && <p>{overdue && <span className="tag alarm">{t('overdue')}</span>} {t('dataDueOn', { date: due })}</p>;
  const { verdict, version, diagnosis, by, time, unaware } = outcome;
  return (
    <div className="slim">
      <span className={`tag ${verdict === 'agrees' ? 'good' : verdict === 'unknown' ? 'plain' : 'caution'}`}>{term('diagnosisVerdict', verdict)}</span>
      <p className="written">{diagnosis ?? t('diagnosisElsewhere')}</p>
      <p className="muted small">{t('dataVersion', { version })} · {by?.name ?? t('labReview')} · {formatMinute(time)}</p>
      {!!unaware.length && <p className="muted small">{t('diagnosisUnaware', { names: unaware.join(' · ') })}</p>}
    </div>
  );
}
