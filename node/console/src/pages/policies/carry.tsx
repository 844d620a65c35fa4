// Carries a draft or a superseded proposal over to a newer version, and shows what conflicts.
import { Alert } from 'antd';
import { api, call } from '../../api/client';
import { DataTable } from '../../components/table';
import { type TextKey, useText } from '../../i18n';
import type { Document } from './document';
import { type Conflict, isSame, mergeText, mergeValues } from './merge';
import { parseSettings, SETTINGS, type Settings, withSettings } from './settings';

type Values = Record<string, unknown>;

/** An edit of `version`: a form's changes, or else the whole text. */
export interface Edit {
  version: number;
  changes?: Values;
  text?: string;
  note?: string;
  /** The superseded proposal that has this text. */
  proposal?: string;
  /** Set once it was carried over. */
  conflicts?: Conflict[];
}

const LABELS: Record<string, TextKey> = {
  encounter_groups: 'groupEncounters',
  template: 'formTemplates', fees: 'formFees', critical: 'formCritical', critical_minutes: 'formCriticalMinutes',
  report_minutes: 'formReportMinutes', report_minutes_by_urgency: 'formUrgencyMinutes', answer_minutes: 'formAnswerMinutes',
  name: 'name', name_en: 'formEnglishName', modality: 'modality', modalities: 'modality', specialty: 'formSpecialty',
  findings: 'formFindings', impression: 'formImpression', advice: 'formAdvice', keywords: 'formKeywords',
  rule: 'formRule', severity: 'formSeverity', body_parts: 'formBodyParts', descriptions: 'formDescriptions',
  above_mm: 'formAboveMm', at_least_mm: 'formAtLeastMm', above_percent: 'formAbovePercent', area_percent: 'formAreaPercent',
  attributes: 'formAttributes', problem: 'formSideProblem', field: 'formNamedField', patterns: 'formPatterns', words: 'formWords',
  encounter_hours_max: 'encounterHoursMax', break_glass_budget: 'breakGlassBudget',
};

export const readForm = ({ name, site }: Document, version: number, changes = {}, proposal?: string) =>
  call(api.POST('/policies/form', { body: { document: { name, site, version }, changes, proposal } }));

export async function carryOver(document: Document, edit: Edit, asForm: boolean): Promise<Edit> {
  const { name, site, version } = document;
  const conflicts: Conflict[] = [];
  const carried = { version, note: edit.note, conflicts };
  if (asForm) {
    const [base, mine, theirs] = await Promise.all([readForm(document, edit.version), readForm(document, edit.version, edit.changes, edit.proposal), readForm(document, version)]);
    const merged = mergeValues(base.values, mine.values, theirs.values, conflicts) as Values;
    const changed = Object.keys({ ...theirs.values, ...merged }).filter(key => !isSame(merged[key], theirs.values[key]));
    // Only a list has no default, and so can be absent.
    return { ...carried, changes: Object.fromEntries(changed.map(key => [key, merged[key] ?? []])) };
  }
  const read = async (number: number) => (await call(api.POST('/policies/text', { body: { name, site, version: number } }))).text;
  const [base, theirs] = await Promise.all([read(edit.version), read(version)]);
  const mine = edit.text ?? base;
  if (name !== SETTINGS) return { ...carried, text: mergeText(base, mine, theirs, conflicts) };
  return { ...carried, text: withSettings(theirs, mergeValues(parseSettings(base), parseSettings(mine), parseSettings(theirs), conflicts) as Settings) };
}

const plain = (value: unknown): string => (value && typeof value === 'object' ? Object.values(value).map(plain).join('\n') : String(value ?? ''));

export function Carried({ edit: { version, conflicts } }: { edit: Edit }) {
  const { t, options } = useText();
  if (!conflicts) return null;
  if (!conflicts.length) return <Alert className="form-note" type="info" showIcon title={t('carried', { version })} />;
  const terms = [...options('service'), ...options('duty'), ...options('urgency')];
  const label = (key: string) => (Object.hasOwn(LABELS, key) && LABELS[key] ? t(LABELS[key]) : terms.find(it => it.value === key)?.label ?? key);
  const shown = (value: unknown) => <pre className="prose narrow">{plain(value) || t('conflictRemoved')}</pre>;
  return (
    <div className="stack form-note">
      <Alert type="warning" showIcon title={t('carriedWithConflicts', { version })} />
      <DataTable
        rows={conflicts}
        columns={[['name', row => row.path.map(label).join(' · ') || t('policyText')], ['conflictTheirs', row => shown(row.theirs)], ['conflictMine', row => shown(row.mine)]]}
      />
    </div>
  );
}
