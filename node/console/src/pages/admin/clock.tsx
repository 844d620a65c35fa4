// The operator's confirmation of the time. The field is never filled in for them.
import { Card, Input } from 'antd';
import { useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { ActionForm, Field } from '../../components/form';
import { useText } from '../../i18n';
import { usePolled } from '../storage/polling';

export function ClockWait() {
  const { t } = useText();
  const { data, refetch } = usePolled('clock', () => call(api.GET('/clock', BACKGROUND)));
  const [warnings, setWarnings] = useState<Schema['Message'][]>([]);
  if (!data?.can_confirm) return warnings.length ? <Notice type="warning" title={t('recorded')} lines={warnings} /> : null;
  async function confirm(body: { time: string }) {
    setWarnings((await call(api.POST('/clock/confirm', { body }))).warnings);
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
