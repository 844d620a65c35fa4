// The set-up checklist. The node tests each step.
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query';
import { Alert, Button, Card, Tabs, Tag } from 'antd';
import { type ComponentType, useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { Failure, Loaded } from '../../components/feedback';
import { useText } from '../../i18n';
import { useRouteQuery } from '../../route';
import { useSession } from '../../session/state';
import { Users } from '../admin/users';
import { usePolled } from '../storage/polling';
import { Contracts } from './contracts';
import { FederationStep } from './federation';
import { Functions } from './functions';
import { SmsGateway } from './sms';
import { SetupContext } from './state';
import { BackupStep, DeviceStep, HisStep, HttpsStep, PortalStep, RecognitionStep } from './steps';

type Step = Schema['SetupStep'];

const STEPS: [Step, ComponentType][] = [
  ['federation', FederationStep],
  ['https', HttpsStep],
  ['devices', DeviceStep],
  ['his', HisStep],
  ['accounts', Users],
  ['recognition', RecognitionStep],
  ['contracts', Contracts],
  ['portal', PortalStep],
  ['backups', BackupStep],
];
const OBSERVER_STEPS: Step[] = ['federation', 'https', 'backups'];
/** What the first site of a shared node sets up. */
const HOST_STEPS: Step[] = ['https', 'devices', 'accounts'];
/** A step works without these. */
const ADVICE: Schema['SetupCondition'][] = ['certificate-trusted', 'catalogue-confirmed'];
const RETEST_MS = 10_000;

const isDone = (checks: Schema['SetupCheck'][]) => checks.every(it => it.holds || ADVICE.includes(it.condition));

/** `#/setup?tab=functions` opens the second tab. */
export function Setup() {
  const { t } = useText();
  const { is_observer } = useSession();
  const linked = useRouteQuery().get('tab');
  if (is_observer) return <Steps />;
  const tabs = [
    { key: 'steps', label: t('setupSteps'), children: <div className="stack"><Steps /></div> },
    { key: 'functions', label: t('functions'), children: <Functions /> },
  ];
  return <Tabs key={linked} defaultActiveKey={linked ?? undefined} items={tabs} />;
}

function Steps() {
  const { t, term } = useText();
  const { is_shared, is_host } = useSession();
  if (!is_shared) return <Checklist />;
  return (
    <>
      <p className="muted">{t(is_host ? 'setupSharedHost' : 'setupShared')}</p>
      {is_host && <Checklist />}
      <Card size="small" title={term('setupStep', 'contracts')}><div className="stack"><Contracts /></div></Card>
    </>
  );
}

function Checklist() {
  const { t } = useText();
  const { is_observer, is_shared } = useSession();
  const client = useQueryClient();
  const query = usePolled('setup', () => call(api.GET('/setup', BACKGROUND)));
  const [open, setOpen] = useState<Step>();
  const [origin, setOrigin] = useState<string | null>();

  function restarting(at?: string | null) {
    setOrigin(at);
    client.setQueryData(['setup'], { ...query.data, is_restarting: true });
  }

  // The accounts step stays mounted when settings change, because its password slips are shown only once.
  if (query.data?.is_restarting && open !== 'accounts') {
    // A new certificate must be accepted, which takes a page load.
    const link = origin && <a href={`${origin}/console/#/setup`} onClick={() => origin === window.location.origin && window.location.reload()}>{t('setupContinueAt', { origin })}</a>;
    return <Alert type="info" showIcon title={t('setupRestarting')} description={link} />;
  }
  return (
    <Loaded query={query}>
      {overview => (
        <SetupContext value={{ overview, restarting }}>
          <p className="muted">{t('setupHelp')}</p>
          {overview.failure && <Reverted cause={overview.failure} onDismissed={() => query.refetch()} />}
          {STEPS.filter(([step]) => (!is_observer || OBSERVER_STEPS.includes(step)) && (!is_shared || HOST_STEPS.includes(step))).map(([step, View], index) => (
            <StepCard key={step === 'accounts' ? step : step + overview.version} step={step} number={index + 1} View={View} isOpen={open === step} onToggle={() => setOpen(open === step ? undefined : step)} />
          ))}
          {is_shared && !is_observer && <Card key={overview.version} size="small" id="setup-sms"><div className="stack"><SmsGateway /></div></Card>}
        </SetupContext>
      )}
    </Loaded>
  );
}

function Cause({ text }: { text: string }) {
  const { t } = useText();
  return <details className="muted"><summary>{t('details')}</summary><samp>{text}</samp></details>;
}

function StepCard({ step, number, View, isOpen, onToggle }: { step: Step; number: number; View: ComponentType; isOpen: boolean; onToggle: () => void }) {
  const { t, term } = useText();
  const query = useQuery({
    queryKey: ['setup-checks', step],
    queryFn: () => call(api.POST('/setup/checks', { ...BACKGROUND, body: { step } })),
    refetchInterval: ({ state }) => isOpen && !(state.data && isDone(state.data)) && RETEST_MS,
    enabled: !useSession().isLocked,
  });
  const isPassed = !query.error && query.data && isDone(query.data);
  return (
    <Card size="small" id={`setup-${step}`}>
      <div className="stack">
        <div className="row spread">
          <h2>{number}. {term('setupStep', step)}</h2>
          <div className="row">
            {!query.isPending && <Tag color={isPassed ? 'green' : 'gold'}>{t(isPassed ? 'setupPassed' : 'setupToDo')}</Tag>}
            <Button loading={query.isFetching} onClick={() => query.refetch()}>{t('setupTest')}</Button>
            <Button type={isPassed || isOpen ? 'default' : 'primary'} aria-expanded={isOpen} onClick={onToggle}>{t(isOpen ? 'setupClose' : 'setupOpen')}</Button>
          </div>
        </div>
        {isOpen && <Loaded query={query}>{checks => <div className="stack tight">{checks.map((it, index) => <Check key={index} check={it} />)}</div>}</Loaded>}
        {isOpen && <View />}
      </div>
    </Card>
  );
}

function Check({ check: { condition, holds, subject, cause } }: { check: Schema['SetupCheck'] }) {
  const { term } = useText();
  const text = term(holds ? 'setupHolds' : 'setupRemedy', condition).replace('{subject}', () => subject);
  return <Alert type={holds ? 'success' : ADVICE.includes(condition) ? 'info' : 'warning'} showIcon title={<>{text}{cause && <Cause text={cause} />}</>} />;
}

function Reverted({ cause, onDismissed }: { cause: string; onDismissed: () => unknown }) {
  const { t } = useText();
  const dismiss = useMutation({ mutationFn: () => call(api.POST('/setup/failure/dismissal')), onSuccess: onDismissed });
  const action = <Button size="small" loading={dismiss.isPending} onClick={() => dismiss.mutate()}>{t('setupRevertedSeen')}</Button>;
  return (
    <>
      <Alert type="error" showIcon title={t('setupReverted')} description={<Cause text={cause} />} action={action} />
      <Failure error={dismiss.error} />
    </>
  );
}
