// Counts by hospital, and the application that follows from them.
import { Button, Checkbox, Input, Select } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { ActionForm, Checkboxes, Field, FormDialog, TextField } from '../../components/form';
import { NumberInput } from '../../components/number_input';
import { PeoplePicker } from '../../components/people';
import { DataTable } from '../../components/table';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { CriteriaText } from './project';

type Criteria = Schema['ResearchCriteria'];
type Counted = { criteria: Criteria; counts: Schema['ResearchCount'][] };
type Values = Omit<Schema['NewResearchProject'], 'criteria' | 'researchers'> & { researchers?: string[]; measurements?: boolean };

const MODALITIES = 'CT MR DX CR MG US PT NM XA RF ES'.split(' ').map(value => ({ value }));
const ages = (first: number) => Array.from({ length: 9 }, (_, index) => ({ value: first + 10 * index }));

export function Counts({ onApplied }: { onApplied: () => void }) {
  const { t, term, options } = useText();
  const [counted, setCounted] = useState<Counted>();
  const [isApplying, setApplying] = useState(false);
  const count = async (criteria: Criteria) => setCounted({ criteria, counts: await call(api.POST('/research/counts', { body: criteria })) });
  const choice = (from: { value: string | number }[]) => <Select allowClear placeholder={t('researchAny')} options={from} />;
  return (
    <div className="stack">
      <p className="muted">{t('researchCountHelp')}</p>
      <ActionForm submit="researchCount" action={count} onChange={() => setCounted(undefined)}>
        <div className="tiles">
          <Field name="modality" label="modality">{choice(MODALITIES)}</Field>
          <Field name="region" label="researchRegion">{choice(options('researchRegion'))}</Field>
          <Field name="sex" label="sex">{choice(options('sex', ['M', 'F']))}</Field>
          <Field name="age_from" label="researchAgeFrom">{choice(ages(10))}</Field>
          <Field name="age_until" label="researchAgeUntil">{choice(ages(9))}</Field>
          <Field name="year_from" label="researchYearFrom"><NumberInput min={1900} max={2200} precision={0} /></Field>
          <Field name="year_until" label="researchYearUntil"><NumberInput min={1900} max={2200} precision={0} /></Field>
        </div>
      </ActionForm>
      {counted && (
        <>
          <DataTable
            rows={counted.counts}
            columns={[
              ['site', row => row.site_name],
              ['researchStudies', row => (
                <>
                  {row.studies ? t('researchAtLeast', { count: row.studies }) : term('researchCount', row.state)}
                  {row.is_partial && <p className="muted prose">{t('researchPartial')}</p>}
                </>
              )],
              ['time', row => formatMinute(row.as_of)],
            ]}
          />
          <div className="row"><Button type="primary" onClick={() => setApplying(true)}>{t('researchApply')}</Button></div>
          {isApplying && <Application {...counted} onApplied={onApplied} onCancel={() => setApplying(false)} />}
        </>
      )}
    </div>
  );
}

function Application({ criteria, counts, onApplied, onCancel }: Counted & { onApplied: () => void; onCancel: () => void }) {
  const { t } = useText();
  const apply = ({ researchers = [], measurements, ...rest }: Values) =>
    call(api.POST(measurements ? '/research/safe-private-projects' : '/research/projects', { body: { ...rest, criteria, researchers } })).then(onApplied);
  const holders = counts.filter(it => it.state !== 'no-contract').map(it => it.site);
  return (
    <FormDialog<Values> title={t('researchApply')} submit="confirm" initial={{ holders, days: 365, measurements: ['MR', 'PT'].includes(criteria.modality ?? '') }} action={apply} onCancel={onCancel}>
      <p className="muted">{t('researchCriteria')} · <CriteriaText of={criteria} /></p>
      <Field name="title" label="researchTitle" required><Input /></Field>
      <TextField name="aim" label="researchAim" charsMax={2000} required />
      <Field name="ethics_approval" label="researchEthics" extra={t('researchEthicsHelp')} required><Input /></Field>
      <Field name="researchers" label="researchPeople" extra={t('researchPeopleHelp')}><PeoplePicker mode="multiple" roles={['researcher']} /></Field>
      <Field name="holders" label="site" required><Checkboxes options={counts.map(it => ({ value: it.site, label: it.site_name }))} /></Field>
      <Field name="measurements" valuePropName="checked" extra={t('researchKeepHelp')}><Checkbox>{t('researchKeep')}</Checkbox></Field>
      <Field name="days" label="days" required><NumberInput min={1} max={1830} precision={0} /></Field>
    </FormDialog>
  );
}
