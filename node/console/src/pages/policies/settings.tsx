// The access settings as form fields. Only the lines of changed keys are rewritten, so comments stay.
import { Checkbox, Descriptions } from 'antd';
import { groupLabel } from '../../api/groups';
import { Field } from '../../components/form';
import { NumberInput } from '../../components/number_input';
import { useText } from '../../i18n';
import { readGroups, withGroups } from './group_text';
import { GroupSelect } from './groups';

export const SETTINGS = 'access-settings';

/** An absent number has the built-in default. */
export interface Settings {
  encounter_access?: boolean;
  encounter_groups?: string[];
  assignment_priors?: boolean;
  encounter_hours_max?: number | null;
  break_glass_budget?: number | null;
}

const KEYS = ['encounter_access', 'assignment_priors', 'encounter_hours_max', 'break_glass_budget'] as const;

/** Captures what precedes the value, the value, and the rest of the line. */
const lineOf = (key: string) => new RegExp(`^([ \\t]*["']?${key}["']?[ \\t]*=[ \\t]*)([^\\s#]+)(.*\\r?\\n?)`, 'm');

export function parseSettings(text: string): Settings {
  const value = (key: string) => lineOf(key).exec(text)?.[2]?.replaceAll('_', '');
  const number = (key: string) => (value(key) === undefined ? undefined : Number(value(key)));
  return {
    encounter_access: value('encounter_access') === 'true',
    encounter_groups: readGroups(text, 'encounter_groups'),
    assignment_priors: value('assignment_priors') === 'true',
    encounter_hours_max: number('encounter_hours_max'),
    break_glass_budget: number('break_glass_budget'),
  };
}

export function withSettings(original: string, settings: Settings): string {
  const before = parseSettings(original);
  let text = withGroups(original, 'encounter_groups', settings.encounter_groups ?? []);
  for (const key of KEYS) {
    const value = settings[key] ?? undefined;
    if (value === before[key]) continue;
    if (lineOf(key).test(text)) text = text.replace(lineOf(key), (_, start, __, end) => (value === undefined ? '' : `${start}${value}${end}`));
    else text = `${text}${!text || text.endsWith('\n') ? '' : '\n'}${key} = ${value}\n`;
  }
  return text;
}

export function SettingsFields() {
  const { t } = useText();
  const range = (min: number, max: number) => [{ type: 'integer' as const, min, max, message: t('wholeNumber', { min, max }) }];
  return (
    <>
      <Field name="encounter_access" valuePropName="checked" extra={t('encounterAccessHelp')}><Checkbox>{t('encounterAccess')}</Checkbox></Field>
      <Field name="encounter_groups" label="groupEncounters" extra={t('groupEncountersHelp')}><GroupSelect /></Field>
      <Field name="assignment_priors" valuePropName="checked" extra={t('assignmentPriorsHelp')}><Checkbox>{t('assignmentPriors')}</Checkbox></Field>
      <Field name="encounter_hours_max" label="encounterHoursMax" rules={range(1, 2160)}><NumberInput /></Field>
      <Field name="break_glass_budget" label="breakGlassBudget" extra={t('budgetHelp')} rules={range(0, 1000)}><NumberInput /></Field>
    </>
  );
}

export function SettingsSummary({ text }: { text: string }) {
  const { t } = useText();
  const { encounter_access, encounter_groups = [], assignment_priors, encounter_hours_max: hours, break_glass_budget: budget } = parseSettings(text);
  const names = encounter_groups.map(groupLabel).join(' · ');
  const items = [
    { label: t('encounterAccess'), children: names ? t('groupOnlyWithin', { names }) : t(encounter_access ? 'switchedOn' : 'switchedOff') },
    { label: t('assignmentPriors'), children: t(assignment_priors ? 'switchedOn' : 'switchedOff') },
    { label: t('encounterHoursMax'), children: hours ?? t('builtIn') },
    { label: t('breakGlassBudget'), children: budget === 0 ? t('breakGlassOff') : budget ?? t('builtIn') },
  ];
  return <Descriptions bordered size="small" column={1} items={items} />;
}
