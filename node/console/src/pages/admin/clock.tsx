// The operator's confirmation of the time. The field is never filled in for them.
import { Card, Input } from 'antd';
import { api, BACKGROUND, call } from '../../api/client';
import { Notice } from '../../components/feedback';
import { ActionForm, Field } from '../../components/form';
import { useText } from '../../i18n';
import { usePolled } from '../storage/polling';

export function ClockWait() {
  const { t } = useText();
  const { data, refetch } = usePolled('clock', () => call(api.GET('/clock', BACKGROUND)));
  if (!data?.can_confirm) return null;
  async function confirm(body: { time: string }) {
    await call(api.POST('/clock/confirm', { body }));
    await refetch();
  }
  const offset = `${data.utc_offset_hours < 0 ? '' : '+'}${data.utc_offset_hours}`;
  return (
    <Card>
      <div className="stack">
        <Notice type="warning" title={t('clockWaits')} lines={[t('clockHelp', { offset })]} />
        <ActionForm submit="confirmClock" action={confirm}>
          <Field name="time" label="clockNow" required><Input autoComplete="off" placeholder="2026-12-31 14:05" /></Field>
        </ActionForm>
      </div>
    </Card>
  );
}
