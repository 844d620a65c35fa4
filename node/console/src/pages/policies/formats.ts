// The documents of mutual recognition, quality control, consultation and lookup allowances, which are not Cedar rules.
import type { TextKey } from '../../i18n';
import { PRIVACY_SETTINGS } from './privacy_form';

interface Format {
  label: TextKey;
  help: TextKey;
}

const QUALITY_RULES: Format = { label: 'tomlText', help: 'qualityRulesHelp' };
const CLINICAL = new Map<string, Format>([
  ['catalogue', { label: 'csvText', help: 'tableTextHelp' }],
  ['accreditation', { label: 'csvText', help: 'tableTextHelp' }],
  ['recognition-settings', { label: 'tomlText', help: 'recognitionSettingsHelp' }],
  ['national-quality-rules', QUALITY_RULES],
  ['alliance-quality-rules', QUALITY_RULES],
  ['site-quality-rules', QUALITY_RULES],
  ['expert-roster', { label: 'csvText', help: 'rosterTextHelp' }],
  ['consultation-settings', { label: 'tomlText', help: 'consultationSettingsHelp' }],
  ['hosting', { label: 'tomlText', help: 'hostingHelp' }],
  ['lookup-allowances', { label: 'tomlText', help: 'allowancesHelp' }],
  ['signature-trust', { label: 'tomlText', help: 'signatureTrustHelp' }],
  ['directory', { label: 'csvText', help: 'directoryTextHelp' }],
  ['regulator-scopes', { label: 'csvText', help: 'scopesTextHelp' }],
]);

export const isClinical = (name: string) => CLINICAL.has(name);

export function formatOf(name: string): Format {
  if (name === PRIVACY_SETTINGS) return { label: 'tomlText', help: 'strictPrivacyHelp' };
  return CLINICAL.get(name) ?? { label: 'cedarText', help: 'cedarHelp' };
}
