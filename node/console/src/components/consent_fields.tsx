// The purpose and duration of a consent.
import { Select } from 'antd';
import { useText } from '../i18n';
import { Field } from './form';
import { NumberInput } from './number_input';

/** The purposes for which a clinician opens images. Emergencies go through break-glass. */
export const CARE_PURPOSES = ['treatment', 'recognition', 'consultation'];
export const DEFAULT_TERMS = { purpose: 'treatment', days: 30 };

export const DaysField = () => <Field name="days" label="days" required><NumberInput min={1} precision={0} /></Field>;

export function TermsFields({ allowsResearch = false }) {
  const { options } = useText();
  return (
    <div className="tiles">
      <Field name="purpose" label="purpose" required><Select options={options('purpose', allowsResearch ? [...CARE_PURPOSES, 'research'] : CARE_PURPOSES)} /></Field>
      <DaysField />
    </div>
  );
}
