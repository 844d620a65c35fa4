// "Send to PACS": the choice of a destination, the progress and the result.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Progress, Select } from 'antd';
import { api, BACKGROUND, call, problemOf, type Schema } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { ActionForm, Dialog, Field } from '../../components/form';
import { Technical } from '../../components/technical';
import { useText } from '../../i18n';
import { useCare } from './care';
import type { Target } from './opening';
import { Refusal } from './refusal';
import { Transfer } from './viewer';

const PROGRESS_INTERVAL_MS = 500;

export function useDestinations(enabled: boolean): string[] {
  return useQuery({ queryKey: ['destinations'], queryFn: () => call(api.GET('/destinations')), enabled }).data ?? [];
}

export function Sending({ target, destinations, onClose }: { target: Target; destinations: string[]; onClose: () => void }) {
  const { t } = useText();
  const { patient, purpose } = useCare();
  const { mutate, variables, data, error, isIdle, isPending } = useMutation({
    mutationFn: (choice: { device: string; purpose: string }) =>
      call(api.POST('/sends', { body: { study: target.uid, holder: target.site, patient, ...choice } })),
  });
  const device = variables?.device ?? '';
  const retry = (purpose: string) => mutate({ device, purpose });
  // Any other error is the one that opening the study would give, and has the same remedies.
  const isOfSending = /^(device|send|console)\./.test(problemOf(error).code);
  return (
    <Dialog title={`${t('sendToPacs')} · ${target.title}`} onClose={onClose}>
      {isIdle && (
        <ActionForm<{ device: string }>
          submit="send"
          action={async ({ device }) => mutate({ device, purpose })}
          initial={{ device: destinations.length === 1 ? destinations[0] : undefined }}
          onCancel={onClose}
        >
          {!target.isOwn && <p className="form-note">{t('sendOutsideHelp')}</p>}
          <Field name="device" label="destination" required><Select showSearch options={destinations.map(value => ({ value }))} /></Field>
        </ActionForm>
      )}
      {isPending && <SendProgress target={target} device={device} />}
      {error && (isOfSending ? <Failure error={error} retry={() => retry(purpose)} /> : <Refusal error={error} source={target} retry={retry} />)}
      {data && <Result done={data} onClose={onClose} />}
    </Dialog>
  );
}

function SendProgress({ target, device }: { target: Target; device: string }) {
  const { t } = useText();
  const study = target.uid;
  const { data: progress } = useQuery({
    queryKey: ['sending', study],
    queryFn: () => call(api.GET('/sends/{study}', { params: { path: { study } }, ...BACKGROUND })),
    refetchInterval: PROGRESS_INTERVAL_MS,
  });
  if (progress?.stage === 'opening' && !target.isOwn) return <Transfer study={study} siteName={target.siteName} />;
  const [done, total] = [progress?.objects_done ?? 0, progress?.objects_total ?? 0];
  return (
    <div role="status">
      <p>{t('sendingTo', { device })}</p>
      <Progress percent={total && Math.floor((100 * done) / total)} status="active" />
      {!!total && <p className="muted">{t('sentSoFar', { done, total })}</p>}
    </div>
  );
}

function Result({ done, onClose }: { done: Schema['SendDone']; onClose: () => void }) {
  const { t } = useText();
  const values = { device: done.device, sent: done.sent, total: done.objects };
  const refused = done.failures.filter(({ status }) => status !== 'withheld');
  const lacksReport = refused.length < done.failures.length;
  const shortfall = refused.length ? 'sentPartly' : 'sentWithoutReport';
  const lines = [
    ...(lacksReport ? [t('reportWithheld')] : []),
    ...(done.patient_id && done.sent ? [t('sentUnder', { id: done.patient_id })] : []),
    ...(done.warnings ? [t('sentWithWarnings', { count: done.warnings })] : []),
  ];
  return (
    <div className="stack">
      <Notice type={done.failed ? 'error' : 'success'} title={t(done.failed ? shortfall : 'sentAll', values)} lines={lines} />
      <Technical lines={[...new Set(refused.map(({ status, comment }) => `${status} ${comment}`))]} />
      <div><Button type="primary" onClick={onClose}>{t('done')}</Button></div>
    </div>
  );
}
