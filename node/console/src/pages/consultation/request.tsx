// Requests a consultation on one of this hospital's studies, and says at once who got it.
import { useQuery } from '@tanstack/react-query';
import { Button, Checkbox, Form, Input, Radio, Select } from 'antd';
import { useEffect, useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { type Case, caseRoute, useConsultationSettings, useRosters } from '../../api/consultation';
import { Failure, Notice } from '../../components/feedback';
import { Dialog, Field, FormDialog, TextField } from '../../components/form';
import { NumberInput } from '../../components/number_input';
import { ResultsField } from '../../components/laboratory';
import { formatDate, formatModalities, formatName } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { AttachmentPicker, type Picked, uploadsOf } from './attachments';
import { Doubt } from './identity';
import { Assignments, Vacancies } from './routing';

type Study = Schema['HistoryStudy'];
type Named = Pick<Study, 'study_uid' | 'patient_name' | 'study_date' | 'modalities' | 'description' | 'body_region'>;
type Values = Omit<Schema['NewConsultation'], 'attachments'> & { attachments?: Picked[] };

const PRIORS_MAX = 15;
const PANEL_MAX = 5;
const LABEL_CHARS_MAX = 64;
const INITIAL: Values = { urgency: 'routine', panel: 1 };
const FIELDS: Record<string, string> = {
  'consultation.not_eligible': 'experts',
  'consultation.needs_signed_form': 'agreement',
  'consultation.attachment_too_large': 'attachments',
};

const fieldOf = (problem: Schema['Problem']) => problem.field ?? FIELDS[problem.code];

export const isUsable = (study: Study) =>
  !!study.study_uid && !study.collides && !study.unavailable && !['withdrawn', 'rejected'].includes(study.state);

function useStudyName() {
  const { term } = useText();
  return (it: Named) => `${formatDate(it.study_date)} ${formatModalities(it.modalities)} ${it.description || term('region', it.body_region)}`;
}

interface Props {
  study: Named;
  history: Study[];
  question?: string;
  onSent?: (id: string) => void;
  onClose: () => void;
}

export function RequestDialog({ study, history, question, onSent, onClose }: Props) {
  const { t } = useText();
  const [requested, setRequested] = useState<Case>();
  const subject = `${formatName(study.patient_name ?? '')} · ${useStudyName()(study)}`;

  async function send({ attachments, ...values }: Values) {
    const opened = await call(api.POST('/consultations', { body: { ...values, study: study.study_uid, attachments: uploadsOf(attachments) } }));
    setRequested(opened);
    onSent?.(opened.summary.id);
  }

  if (requested) return <Outcome of={requested} onClose={onClose} />;
  return (
    <FormDialog<Values> title={t('requestConsultation')} width={760} submit="sendRequest" action={send} initial={{ ...INITIAL, question }} fieldOf={fieldOf} onCancel={onClose}>
      <p className="statement form-note messages">{subject}</p>
      <Referral study={study.study_uid} />
      <ServiceFields />
      <TextField name="question" label="question" charsMax={2000} required />
      <TextField name="history" label="clinicalHistory" charsMax={4000} required />
      <PriorsField studies={history.filter(it => it.study_uid !== study.study_uid)} />
      <ResultsField study={study.study_uid} />
      <Field name="attachments" label="attachments"><AttachmentPicker /></Field>
      <ExpertFields />
      <div className="pair">
        <Field name="department" label="department"><Input maxLength={LABEL_CHARS_MAX} /></Field>
        <Field name="physician" label="requestingPhysician"><Input maxLength={LABEL_CHARS_MAX} placeholder={t('authorDefault')} /></Field>
        <Field name="phone" label="criticalPhone"><Input type="tel" maxLength={LABEL_CHARS_MAX} /></Field>
      </div>
      <AgreementField help="consultationAgreementHelp" />
    </FormDialog>
  );
}

/** Fills in what the study's order and the site already say, except where the user was faster. */
function Referral({ study }: { study: string }) {
  const form = Form.useFormInstance<Values>();
  const { data, error, refetch } = useQuery({ queryKey: ['referral', study], queryFn: () => call(api.GET('/referrals/{study}', { params: { path: { study } } })) });
  useEffect(() => {
    for (const name of ['history', 'urgency', 'phone'] as const) {
      if (data?.[name] && !form.isFieldTouched(name)) form.setFieldValue(name, data[name]);
    }
  }, [data]);
  return <Failure error={error} retry={refetch} />;
}

function ServiceFields() {
  const { t, term, options } = useText();
  const service = Form.useWatch<string | undefined>('service');
  const listed = useRosters().data?.flatMap(roster => roster.experts.flatMap(it => it.specialties)) ?? [];
  const specialties = [...new Set([...(useConsultationSettings().data?.specialties ?? []), ...listed])];
  return (
    <>
      <div className="pair">
        <Field name="service" label="service" required><Select options={options('service')} /></Field>
        {service !== 'emergency' && (
          <Field name="urgency" label="urgency"><Select options={options('urgency', service === 'special' ? ['routine', 'urgent'] : undefined)} /></Field>
        )}
        <Field name="specialty" label="specialty">
          <Select allowClear showSearch={{ optionFilterProp: 'label' }} placeholder={t('inferredFromStudy')} options={options('specialty', specialties)} />
        </Field>
      </div>
      {service && <p className="muted form-note">{term('serviceHelp', service)}</p>}
      {service === 'special' && <Field name="accepts_associate" valuePropName="checked"><Checkbox>{t('acceptsAssociate')}</Checkbox></Field>}
    </>
  );
}

export function PriorsField({ studies }: { studies: Study[] }) {
  const { t } = useText();
  const nameOf = useStudyName();
  const choices = new Map(studies.filter(isUsable).map(it => [it.study_uid, `${nameOf(it)} · ${it.site_name}`]));
  return (
    <Field name="priors" label="priors">
      <Select
        mode="multiple"
        maxCount={PRIORS_MAX}
        showSearch={{ optionFilterProp: 'label' }}
        notFoundContent={t('noPriors')}
        options={[...choices].map(([value, label]) => ({ value, label }))}
      />
    </Field>
  );
}

function ExpertFields() {
  const { t, term, terms } = useText();
  const query = useRosters();
  const describe = (it: Schema['RosterExpert']) =>
    [it.name, term('title', it.title), terms('specialty', it.specialties), !it.on_duty && t('offDuty')].filter(Boolean).join(' · ');
  const groups = query.data?.filter(it => (it.own || it.contract) && it.experts.length).map(({ site, site_name, experts }) => ({
    label: site_name,
    options: experts.map(it => ({ value: `${it.user}@${site}`, label: describe(it) })),
  }));
  return (
    <>
      <Failure error={query.error} retry={query.refetch} />
      <Field name="experts" label="namedExperts" extra={t('namedExpertsHelp')}>
        <Select mode="multiple" maxCount={PANEL_MAX} showSearch={{ optionFilterProp: 'label' }} placeholder={t('assignedAutomatically')} options={groups} />
      </Field>
      <Field name="panel" label="panelSize"><NumberInput min={1} max={PANEL_MAX} precision={0} /></Field>
    </>
  );
}

export function AgreementField({ help = 'agreementHelp' }: { help?: TextKey }) {
  const { t, options } = useText();
  return (
    <Field name="agreement" label="agreement" extra={t(help)} required>
      <Radio.Group options={options('agreement', ['verbal', 'signed-form'])} />
    </Field>
  );
}

function Outcome({ of, onClose }: { of: Case; onClose: () => void }) {
  const { t } = useText();
  return (
    <Dialog title={t('requestConsultation')} width={640} onClose={onClose}>
      <div className="stack">
        {!!of.assignments.length && <Notice type="success" title={t('requestAssigned')} />}
        {!of.assignments.length && !of.vacancies.length && <Notice type="info" title={t('requestRouting')} />}
        <Doubt of={of} />
        <Vacancies of={of} />
        <Assignments of={of} />
        <div className="row">
          <Button type="primary" href={`#/${caseRoute(of.summary.id)}`}>{t('openCase')}</Button>
          <Button onClick={onClose}>{t('done')}</Button>
        </div>
      </div>
    </Dialog>
  );
}
