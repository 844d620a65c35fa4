// "Add to teaching", and the form of a teaching case.
import { useQuery } from '@tanstack/react-query';
import { AutoComplete, Button, Checkbox, Input, Radio, Select } from 'antd';
import { useState } from 'react';
import { type Kind, sectionsOf } from '../../../portal/sections';
import { useAbilities } from '../../abilities';
import { api, call, type Schema } from '../../api/client';
import type { Case } from '../../api/consultation';
import { Loaded, Notice } from '../../components/feedback';
import { ActionForm, Dialog, Field, TextField } from '../../components/form';
import { useText } from '../../i18n';
import { refreshSession } from '../../session/state';
import { KeyImagesInput } from './key_images';

type Content = Schema['TeachingContent'];
type Values = Schema['TeachingHeading'] & Schema['TeachingAnswer'] & { history: string };

export function useDifficulties() {
  return useText().options('teachDifficulty').map(it => ({ ...it, value: Number(it.value) }));
}

/** A report that cannot be divided goes whole into the findings. */
function answerFrom(report: string) {
  const sections = sectionsOf(report);
  const textOf = (...kinds: Kind[]) => sections.filter(section => kinds.includes(section.kind)).map(section => section.text).join('\n');
  return { findings: textOf('findings') || textOf('other'), diagnosis: textOf('addendum', 'impression') };
}

interface FormProps {
  content: Content;
  study?: string;
  isProposal?: boolean;
  save: (content: Content) => Promise<unknown>;
  onCancel: () => void;
}

export function CaseForm({ content: { heading, history, answer }, study, isProposal, save, onCancel }: FormProps) {
  const { t, options } = useText();
  const suggestions = (group: 'teachBodyPart' | 'teachConfirmation') => options(group).map(it => ({ value: it.label }));
  const action = ({ history, findings, diagnosis, confirmation, discussion, key_images, ...heading }: Values) =>
    save({ heading, history, answer: { findings, diagnosis, confirmation, discussion, key_images } });
  return (
    <ActionForm<Values> action={action} submit="save" initial={{ ...heading, ...answer, history, difficulty: heading.difficulty || 1 }} onCancel={onCancel}>
      <Field name="title" label="teachTitle" extra={t('teachNoNames')} required><Input maxLength={60} /></Field>
      <div className="pair">
        <Field name="specialty" label="specialty" required><Select options={options('specialty')} /></Field>
        <Field name="body_part" label="teachBodyPart" required><AutoComplete maxLength={60} options={suggestions('teachBodyPart')} /></Field>
        <Field name="confirmation" label="teachConfirmation" required><AutoComplete maxLength={60} options={suggestions('teachConfirmation')} /></Field>
      </div>
      <TextField name="history" label="teachHistory" charsMax={4000} />
      <TextField name="findings" label="teachFindings" charsMax={4000} />
      <TextField name="diagnosis" label="teachDiagnosis" charsMax={500} required />
      <TextField name="discussion" label="teachDiscussion" charsMax={4000} />
      <Field name="key_images" label="teachKeyImages"><KeyImagesInput study={study} /></Field>
      <div className="pair">
        <Field name="difficulty" label="teachDifficulty"><Radio.Group options={useDifficulties()} /></Field>
        <Field name="audience" label="teachAudience"><Radio.Group options={options('teachAudience', isProposal ? ['hospital', 'alliance'] : undefined)} /></Field>
      </div>
      <Field name="is_exercise" valuePropName="checked"><Checkbox>{t('teachAsExercise')}</Checkbox></Field>
    </ActionForm>
  );
}

interface Props {
  /** Missing if another hospital holds it. */
  study?: string;
  consultation?: string;
  /** For reading the study's report. */
  care?: Pick<Schema['ReportQuery'], 'patient' | 'purpose'>;
  onClose: () => void;
}

export function AddToTeaching({ study, consultation, care, onClose }: Props) {
  const { t } = useText();
  const [isAdded, setAdded] = useState(false);
  const source = { study, consultation };
  async function prefill(): Promise<Content> {
    const content = await call(api.POST('/teaching/form', { body: source }));
    if (content.answer.diagnosis || !study || !care) return content;
    const reports = await call(api.POST('/reports/search', { body: { study, patient: care.patient, purpose: care.purpose } }));
    const text = reports.find(it => it.standing === 'current' && it.text)?.text ?? '';
    return { ...content, answer: { ...content.answer, ...answerFrom(text) } };
  }
  const query = useQuery({ queryKey: ['teaching-form', source], queryFn: prefill });
  const save = (content: Content) => call(api.POST('/teaching/cases', { body: { source, content } })).then(refreshSession).then(() => setAdded(true));
  return (
    <Dialog title={t('teachAdd')} width={800} onClose={onClose}>
      {isAdded ? <Notice type="success" title={t(study ? 'teachAdded' : 'teachProposed')} /> : (
        <Loaded query={query}>{content => <CaseForm {...{ content, study, save }} isProposal={!study} onCancel={onClose} />}</Loaded>
      )}
    </Dialog>
  );
}

export function TeachFromCase({ of }: { of: Case }) {
  const { t } = useText();
  const [isOpen, setOpen] = useState(false);
  if (!useAbilities().may('readings') || of.summary.state !== 'reported') return null;
  return (
    <div>
      <Button onClick={() => setOpen(true)}>{t('teachAdd')}</Button>
      {isOpen && <AddToTeaching consultation={of.summary.id} study={of.outgoing ? of.studies[0]!.study_uid : undefined} onClose={() => setOpen(false)} />}
    </div>
  );
}
