// The privacy settings as a form: the switch, and its budget.
import { Checkbox } from 'antd';
import { NumberInput } from '../../components/number_input';
import { useText } from '../../i18n';
import type { FormProps } from './entries';

export const PRIVACY_SETTINGS = 'privacy-settings';

const BUDGET = { min: 0, max: 100, precision: 0 };
const DEFAULT_BUDGET = 10;

export function PrivacyForm({ values, onChange }: FormProps) {
  const { t } = useText();
  const budget = (values.self_declared_budget ?? DEFAULT_BUDGET) as number;
  return (
    <div className="stack">
      <Checkbox checked={!!values.strict_privacy} onChange={event => onChange({ strict_privacy: event.target.checked })}>{t('strictPrivacy')}</Checkbox>
      <p className="muted">{t('strictPrivacyHelp')}</p>
      <label className="row">
        {t('selfDeclaredBudget')}
        <NumberInput {...BUDGET} status={Number.isNaN(budget) ? 'error' : undefined} value={budget} onChange={value => onChange({ self_declared_budget: value ?? NaN })} />
      </label>
    </div>
  );
}
