// Asks for the particulars and the reason of an identity decision.
import { useQuery } from '@tanstack/react-query';
import { Checkbox, Form, Input, Select } from 'antd';
import { api, call, type Schema } from '../../api/client';
import { Failure } from '../../components/feedback';
import { Field, FormDialog } from '../../components/form';
import { StudyPicker } from '../../components/studies';
import { halfWidth } from '../../format';
import { useText } from '../../i18n';
import { Standing } from '../reports/documents';
import { type NewbornDecision, NewbornDialog } from './newborn_dialog';

export interface IdentityTask {
  kind: 'accept' | 'keep' | 'correct' | 'move' | 'confirmId' | NewbornDecision;
  studies?: string[];
  study?: string;
  patient?: string;
}

type Values = Partial<Record<'study' | 'patient' | 'id' | 'patient_id' | 'issuer' | 'name' | 'sex' | 'birth_date', string>>;

type ActionKind = Exclude<IdentityTask['kind'], NewbornDecision>;

function actionOf(kind: ActionKind, studies: string[], values: Values): Schema['IdentityAction'] {
  const text = (name: keyof Values) => halfWidth(values[name] ?? '');
  const optional = (name: keyof Values) => values[name]?.trim() || undefined;
  const study = text('study');
  const attributes = { name: optional('name'), sex: optional('sex'), birth_date: optional('birth_date') };
  switch (kind) {
    case 'accept':
      return { accept: { studies } };
    case 'keep':
      return { keep: { study } };
    case 'correct':
      return { correct: { study, attributes } };
    case 'move':
      return { move: { study, patient_id: text('patient_id'), issuer: optional('issuer'), attributes } };
    case 'confirmId':
      return { confirm: { patient: text('patient'), id: text('id') } };
  }
}

/** The study's reports. The move waits until they are listed. */
function KeptReports() {
  const { t } = useText();
  const study = halfWidth(Form.useWatch<string | undefined>('study') ?? '');
  const { data, error, refetch } = useQuery({
    queryKey: ['reports to move', study],
    queryFn: () => call(api.POST('/identity/reports', { body: { study } })),
    enabled: !!study,
  });
  async function validator() {
    if (study && !data && (await refetch()).data?.length !== 0) throw new Error(t('reportsLoading'));
  }
  const options = data?.map(it => ({
    value: it.sop_instance_uid,
    label: <>{[it.title || t('report'), it.author, it.time && t('reportedAt', { time: it.time })].filter(Boolean).join(' · ')} <Standing of={it} /></>,
  }));
  return (
    <>
      <Failure error={error} />
      <Field key={study} name="keep_reports" label="keepReports" extra={t('keepReportsHelp')} hidden={!options?.length} preserve={false} rules={[{ validator }]}>
        <Checkbox.Group className="stack tight" options={options} />
      </Field>
    </>
  );
}

interface Props {
  task: IdentityTask;
  onDecided: (outcome: Schema['IdentityOutcome']) => void;
  onClose: () => void;
}

export function IdentityDialog({ task, ...handlers }: Props) {
  const { kind, patient } = task;
  if (kind === 'confirmName' || kind === 'removeParentsNumber') return <NewbornDialog decision={kind} patient={patient} {...handlers} />;
  return <ActionDialog kind={kind} task={task} {...handlers} />;
}

function ActionDialog({ kind, task, onDecided, onClose }: Props & { kind: ActionKind }) {
  const { t, options } = useText();
  const { study, patient } = task;
  const rewrites = kind === 'correct' || kind === 'move';
  async function decide({ reason, keep_reports = [], ...values }: Values & { reason: string; keep_reports?: string[] }) {
    onDecided(await call(api.POST('/identity/decisions', { body: { action: actionOf(kind, task.studies ?? [], values), reason, keep_reports } })));
  }
  return (
    <FormDialog title={t(kind)} submit="confirm" action={decide} initial={{ study, patient }} onCancel={onClose}>
      {(rewrites || kind === 'keep') && (
        <Field name="study" label="study" extra={rewrites && t('rewriteHelp')} required><StudyPicker studies={study ? [study] : undefined} disabled={!!study} /></Field>
      )}
      {kind === 'confirmId' && (
        <>
          <Field name="patient" label="localId" required><Input /></Field>
          <Field name="id" label="documentId" required><Input placeholder="resident:…" /></Field>
        </>
      )}
      {kind === 'move' && (
        <div className="tiles">
          <Field name="patient_id" label="rightPatient" required><Input /></Field>
          <Field name="issuer" label="issuer" extra={t('moveIssuerHelp')}><Input /></Field>
        </div>
      )}
      {rewrites && (
        <>
          <Field name="name" label="patientName"><Input placeholder={t('unchanged')} /></Field>
          <div className="tiles">
            <Field name="sex" label="sex"><Select allowClear placeholder={kind === 'correct' ? t('unchanged') : undefined} options={options('sex')} /></Field>
            <Field name="birth_date" label="birthDate"><Input placeholder="YYYY-MM-DD" /></Field>
          </div>
        </>
      )}
      {kind === 'move' && <KeptReports />}
      <Field name="reason" label="reason" required><Input /></Field>
    </FormDialog>
  );
}
