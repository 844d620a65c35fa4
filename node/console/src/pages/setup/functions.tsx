// Every optional function of a hospital, in one place.
import { useQuery } from '@tanstack/react-query';
import { Button, Card, Select } from 'antd';
import { type ComponentType, useState } from 'react';
import { useSetupHint } from '../../abilities';
import { api, call, type Schema } from '../../api/client';
import { Loaded } from '../../components/feedback';
import { ActionForm, Field } from '../../components/form';
import { type Feature, useEnabled } from '../../enabled';
import { type TextKey, useText } from '../../i18n';
import { useSession } from '../../session/state';
import { Hosting } from '../experts/hosting';
import { SitePhone } from '../reception/phone';
import { Timetable } from '../referrals/timetable';
import { FunctionRow, StateTag } from './function_row';
import { Switches } from './switches';

/** A function that is on once the hospital has entered its details. */
interface Arranged {
  name: TextKey;
  help: TextKey;
  isOn: () => Promise<boolean>;
  Editor: ComponentType<{ onDone: () => void }>;
}

const readCommittee = () => call(api.GET('/quality-reports'));

const ARRANGED: Arranged[] = [
  { name: 'timetable', help: 'timetableHelp', Editor: Timetable, isOn: async () => !!(await call(api.GET('/site/timetable'))).timetable.devices.length },
  { name: 'hosting', help: 'hostingHelp', Editor: Hosting, isOn: async () => !!(await call(api.GET('/consultations/hosting'))).length },
  { name: 'criticalPhone', help: 'functionPhoneHelp', Editor: SitePhone, isOn: async () => !!(await call(api.GET('/site/phone'))).phone },
  { name: 'functionCommittee', help: 'functionCommitteeHelp', Editor: Committee, isOn: async () => !!(await readCommittee()).committee },
];

/** The functions that follow from a contract, a document or the server's settings. Each has its line in `functionHelp`. */
const DERIVED: Record<Exclude<Feature, 'screening' | 'follow-ups'>, TextKey> = {
  films: 'films',
  recognition: 'functionRecognition',
  consultations: 'functionConsultations',
  referrals: 'referrals',
  'peer-review': 'peer-review',
  hl7: 'hl7',
  algorithms: 'algorithms',
  research: 'research',
  teaching: 'teaching',
};
const OF_THE_SERVER: Feature[] = ['films', 'hl7'];

function Committee({ onDone }: { onDone: () => void }) {
  const { t } = useText();
  const query = useQuery({ queryKey: ['committee'], queryFn: readCommittee, gcTime: 0 });
  const save = (body: Schema['CommitteeChoice']) => call(api.PUT('/quality-reports/committee', { body })).then(onDone);
  return (
    <Loaded query={query}>
      {({ committee, seats }) => (
        <ActionForm<Schema['CommitteeChoice']> submit="save" initial={{ committee }} action={save}>
          <Field name="committee" label="committeeSeat" extra={t('committeeHelp')}>
            <Select allowClear options={Object.entries(seats).map(([value, label]) => ({ value, label }))} />
          </Field>
        </ActionForm>
      )}
    </Loaded>
  );
}

function ArrangedRow({ of: { name, help, isOn, Editor } }: { of: Arranged }) {
  const { t } = useText();
  const [isOpen, setOpen] = useState(false);
  const state = useQuery({ queryKey: ['function-state', name], queryFn: isOn });

  function close() {
    setOpen(false);
    void state.refetch();
  }

  const control = (
    <>
      {!isOpen && state.isSuccess && <StateTag isOn={state.data} />}
      <Button size="small" aria-expanded={isOpen} onClick={isOpen ? close : () => setOpen(true)}>{t(isOpen ? 'setupClose' : 'setupOpen')}</Button>
    </>
  );
  return <FunctionRow name={t(name)} help={t(help)} control={control}>{isOpen && <Editor onDone={close} />}</FunctionRow>;
}

function DerivedRow({ feature }: { feature: keyof typeof DERIVED }) {
  const { t, term } = useText();
  const isOn = useEnabled()(feature);
  const hint = useSetupHint('functionInChecklist');
  const help = [term('functionHelp', feature), !isOn && OF_THE_SERVER.includes(feature) ? t(hint) : ''].join(' ');
  return <FunctionRow name={t(DERIVED[feature])} help={help} control={<StateTag isOn={isOn} />} />;
}

export function Functions() {
  const { t } = useText();
  const { is_shared, is_host } = useSession();
  return (
    <div className="stack">
      <Switches />
      <Card size="small">
        <h2>{t(is_shared && is_host ? 'functionsArrangedOwn' : 'functionsArranged')}</h2>
        {ARRANGED.map(arranged => <ArrangedRow key={arranged.name} of={arranged} />)}
      </Card>
      <Card size="small">
        <h2>{t('functionsDerived')}</h2>
        {(Object.keys(DERIVED) as (keyof typeof DERIVED)[]).map(feature => <DerivedRow key={feature} feature={feature} />)}
      </Card>
    </div>
  );
}
