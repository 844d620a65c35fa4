// A study's technical result and grade, as tags and as a form field.
import { Radio } from 'antd';
import { useNames } from '../api/catalogue';
import type { Schema } from '../api/client';
import { useText } from '../i18n';
import { Field } from './form';

const TONES: Record<string, string> = { pass: 'good', warning: 'caution', fail: 'alarm', A: 'good', B: 'good', C: 'caution', D: 'alarm' };

export function ResultTag({ result }: { result?: string | null }) {
  const { term } = useText();
  return <span className={`tag ${TONES[result ?? ''] ?? 'plain'}`}>{term('qualityResult', result ?? 'unchecked')}</span>;
}

export function GradeTag({ grade }: { grade?: string | null }) {
  const { term } = useText();
  return grade ? <span className={`tag ${TONES[grade] ?? 'plain'}`}>{term('grade', grade)}</span> : null;
}

type WithItems = Pick<Schema['StudyAssessment'], 'items'>;

/** A study that another institution has made has only this item, whose name says where. */
export const outsideItem = (study?: WithItems | null) => study?.items.find(item => item.code === 'outside');

export function OutsideTag({ study }: { study?: WithItems | null }) {
  const { nameOf } = useNames();
  const item = outsideItem(study);
  return item ? <span className="tag plain">{nameOf(item)}</span> : null;
}

export function AssessmentTags({ assessment }: { assessment?: Schema['StudyAssessment'] | null }) {
  if (outsideItem(assessment)) return <OutsideTag study={assessment} />;
  return assessment ? <><ResultTag result={assessment.result} /><GradeTag grade={assessment.grade} /></> : null;
}

export function GradeField() {
  const { t, options } = useText();
  return <Field name="grade" label="grade" extra={t('gradeHelp')} required><Radio.Group options={options('grade')} /></Field>;
}
