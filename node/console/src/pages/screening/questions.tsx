// The screening questions as form fields, and the conversion between their values and the API's two records.
import { Radio } from 'antd';
import type { Schema } from '../../api/client';
import { Field } from '../../components/form';
import { NumberInput } from '../../components/number_input';
import { useText } from '../../i18n';
import type { Sheet } from './contrast';

const ANSWERS = ['severity', 'infection', 'pregnancy', 'implants', 'reaction', 'egfr'] as const;
const CONDITIONS = ['metformin', 'hyperthyroidism', 'asthma'] as const;
export const QUESTIONS = [...ANSWERS, ...CONDITIONS];

export const EGFR_UNIT = 'mL/min/1.73m²';

export type Question = (typeof QUESTIONS)[number];
/** The value of each field. It may be `unknown`, and null is unanswered. */
export type Replies = Partial<Record<Question, string | number | boolean | null>> & { note?: string };

export const askedIn = (sheet: Sheet) => [...sheet.questions, ...sheet.conditions.questions];
export const gapsIn = (sheet: Sheet) => [...sheet.gaps, ...sheet.conditions.gaps];

export function repliesOf(answers: Schema['ScreeningAnswers'] = {}, conditions?: Schema['ConditionAnswers'] | null): Replies {
  const stated: Replies = { ...answers, ...conditions };
  const unknown = [...(answers.unknown ?? []), ...(conditions?.unknown ?? [])];
  const replies = QUESTIONS.map(question => [question, stated[question] ?? (unknown.includes(question) ? 'unknown' : null)]);
  return { ...Object.fromEntries(replies), note: answers.note };
}

/** An order does not take over a referral's denial of a reaction that is on record. */
export function presentReplies(sheet: Sheet): Replies {
  if (sheet.answered) return repliesOf(sheet.answered.answers, sheet.conditions.answered);
  const referred = repliesOf(sheet.referred[0]?.answers, sheet.conditions.referred[0]);
  const isOutdated = referred.reaction === false && sheet.history.some(record => record.dose.reaction && record.id !== sheet.id);
  return isOutdated ? { ...referred, reaction: null } : referred;
}

function recordOf(questions: readonly Question[], replies: Replies) {
  const stated = questions.filter(question => replies[question] !== 'unknown').map(question => [question, replies[question]]);
  return { ...Object.fromEntries(stated), unknown: questions.filter(question => replies[question] === 'unknown') };
}

export function formOf(replies: Replies): Schema['ScreeningForm'] {
  const egfr = typeof replies.egfr === 'number' ? Math.floor(replies.egfr) : null;
  return { ...recordOf(ANSWERS, replies), egfr, note: replies.note, conditions: recordOf(CONDITIONS, replies) };
}

/** A reply in words. The only number is the eGFR. */
export function useReplyText() {
  const { term } = useText();
  return (reply: string | number | boolean) => (typeof reply === 'number' ? `${reply} ${EGFR_UNIT}` : term('screeningAnswer', String(reply)));
}

/** `allowed` are the choices that a registrar has, if a clinician has answered. */
export function QuestionField({ name, allowed }: { name: Question; allowed?: string[] }) {
  const { t, term } = useText();
  const values = [...(name === 'severity' ? ['stable', 'serious', 'critical'] : [false, true]), 'unknown'];
  const choices = values.map(value => ({ value, label: term('screeningAnswer', String(value)), disabled: allowed?.includes(String(value)) === false }));
  const limit = allowed && t(allowed.length > 1 ? 'screeningRaiseOnly' : 'screeningLocked');
  return (
    <Field name={name} caption={term('screeningQuestion', name)} extra={limit ?? (name === 'egfr' && t('screeningEgfrHelp'))}>
      {name === 'egfr'
        ? <NumberInput min={0} max={300} precision={3} suffix={EGFR_UNIT} disabled={!!allowed} />
        : <Radio.Group name={name} options={choices} />}
    </Field>
  );
}

/** The eGFR's field takes only a number. */
export const initialOf = (replies: Replies): Replies => (replies.egfr === 'unknown' ? { ...replies, egfr: null } : replies);
