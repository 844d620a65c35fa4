// Standing contracts with other hospitals.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Checkbox, Popconfirm, Select, type SelectProps } from 'antd';
import { useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { useGroupOptions } from '../../api/groups';
import { Briefing } from '../../components/briefing';
import { CARE_PURPOSES, DaysField } from '../../components/consent_fields';
import { Failure, Loaded } from '../../components/feedback';
import { Field, FormDialog } from '../../components/form';
import { NumberInput } from '../../components/number_input';
import { DataTable } from '../../components/table';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { usePolled } from '../storage/polling';

const PINNED = 'pinned-evidence';

export function Contracts({ only }: { only?: string }) {
  const { t, term, terms } = useText();
  const query = usePolled('contracts', () => call(api.GET('/contracts', BACKGROUND)));
  const [isProposing, setProposing] = useState(false);
  const answer = useMutation({
    mutationFn: ({ id, agrees }: { id: string; agrees: boolean }) => {
      const named = { params: { path: { id } } };
      return agrees ? call(api.POST('/contracts/{id}/agreement', named)) : call(api.DELETE('/contracts/{id}', named));
    },
    onSettled: () => query.refetch(),
  });
  const button = (id: string, action: 'Agree' | 'Decline' | 'End') => (
    <Popconfirm title={t(`setupAsk${action}`)} okText={t('confirm')} onConfirm={() => answer.mutate({ id, agrees: action === 'Agree' })}>
      <Button size="small" danger={action !== 'Agree'} disabled={answer.isPending}>{t(`setup${action}`)}</Button>
    </Popconfirm>
  );
  return (
    <>
      {!only && <div><Button type="primary" onClick={() => setProposing(true)}>{t('setupPropose')}</Button></div>}
      <Failure error={answer.error} />
      <Loaded query={query}>
        {contracts => (
          <DataTable
            rows={contracts.filter(it => !only || it.contract === only)}
            keyOf={row => row.contract}
            columns={[
              ['site', row => <><p className="prose">{row.between.join(', ')}</p><Briefing lines={row.briefing} /></>],
              ['purpose', row => <p className="slim">{terms('purpose', row.purposes)}</p>],
              ['setupOfflineHours', row => row.hours],
              ['until', row => formatMinute(row.until)],
              ['state', row => term('contractStage', row.stage ?? '')],
              ['actions', row => <div className="row">{row.stage === 'awaits-us' && button(row.contract, 'Agree')}{row.stage !== 'ended' && button(row.contract, row.stage === 'awaits-us' ? 'Decline' : 'End')}</div>],
            ]}
          />
        )}
      </Loaded>
      {isProposing && <Proposal onClose={() => setProposing(false)} />}
    </>
  );
}

function Proposal({ onClose }: { onClose: () => void }) {
  const { t, term, options } = useText();
  const own = useSession().session.user.site;
  const status = useQuery({ queryKey: ['status'], queryFn: () => call(api.GET('/status')) });
  const hospitals = status.data?.peers.filter(it => it.role !== 'observer') ?? [];
  const names = new Map(hospitals.flatMap(it => it.site_ids?.map((id, index) => [id, it.sites[index]] as const) ?? []));
  const others = [...names].filter(([id]) => id !== own).map(([value, label]) => ({ value, label }));
  const groups = useGroupOptions(own);
  const choices: SelectProps['options'] = groups.length ? [...others, { label: t('groupList'), options: groups }] : others;
  const propose = ({ pins, ...terms }: Schema['NewContract'] & { pins?: boolean }) =>
    call(api.POST('/contracts', { body: { ...terms, purposes: pins ? [...terms.purposes, PINNED] : terms.purposes } })).then(onClose);
  return (
    <FormDialog title={t('setupPropose')} submit="save" action={propose} initial={{ purposes: CARE_PURPOSES, hours: 24, days: 365 }} onCancel={onClose}>
      <Failure error={status.error} retry={status.refetch} />
      <Field name="with" label="site" required><Select mode="multiple" showSearch={false} options={choices} /></Field>
      <Field name="purposes" label="purpose" required><Select mode="multiple" showSearch={false} options={options('purpose', [...CARE_PURPOSES, 'quality-review', 'research'])} /></Field>
      <Field name="hours" label="setupOfflineHours" extra={t('setupOfflineHelp')} required><NumberInput min={1} max={336} precision={0} /></Field>
      <DaysField />
      <Field name="pins" label="pinnedEvidence" extra={t('pinnedEvidenceHelp')} valuePropName="checked"><Checkbox>{term('purpose', PINNED)}</Checkbox></Field>
    </FormDialog>
  );
}
