// The registered versions of algorithms, with their settings and figures.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Input, Popconfirm, Radio, Select } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, type Schema } from '../../api/client';
import { Failure, Loaded } from '../../components/feedback';
import { Field, FormDialog } from '../../components/form';
import { NumberInput } from '../../components/number_input';
import { DataTable } from '../../components/table';
import { halfWidth } from '../../format';
import { useText } from '../../i18n';

type Settings = Schema['AlgorithmSettings'];
type Version = Schema['AlgorithmVersion'];

const SEPARATORS = [',', '，', '、', ';', '；'];

const acceptance = ({ accepted, rejected }: Version) =>
  accepted + rejected ? `${Math.round((100 * accepted) / (accepted + rejected))}% (${accepted}/${accepted + rejected})` : '—';

export function Algorithms() {
  const { t, term } = useText();
  const mayChange = useAbilities().may('security');
  const query = useQuery({ queryKey: ['algorithms'], queryFn: () => call(api.GET('/algorithms')) });
  const [editing, setEditing] = useState<{ settings?: Settings }>();
  const remove = useMutation({
    mutationFn: (id: string) => call(api.DELETE('/algorithms/{id}', { params: { path: { id } } })),
    onSettled: () => query.refetch(),
  });
  const actions = ({ id, settings }: Version) => mayChange && (
    <div className="row">
      <Button size="small" onClick={() => setEditing({ settings })}>{t('edit')}</Button>
      <Popconfirm title={t('aiAskRemove')} okText={t('confirm')} okButtonProps={{ danger: true }} onConfirm={() => remove.mutate(id)}>
        <Button size="small">{t('removeDevice')}</Button>
      </Popconfirm>
    </div>
  );
  function close() {
    setEditing(undefined);
    void query.refetch();
  }
  return (
    <>
      {mayChange && <div><Button type="primary" onClick={() => setEditing({})}>{t('aiRegister')}</Button></div>}
      <Failure error={remove.error} />
      <Loaded query={query}>
        {versions => (
          <DataTable
            rows={versions}
            keyOf={row => row.id}
            columns={[
              ['aiName', ({ settings: it }) => <>{it.name} {it.version}<p className="muted">{term('aiTask', it.task)} · {it.device}</p></>],
              ['aiMode', row => term('aiMode', row.settings.mode)],
              ['aiJobs', row => `${row.answered}/${row.jobs}`],
              ['aiFailures', row => <>{row.failed}{row.last_failure && <p className="muted">{term('aiFailure', row.last_failure)}</p>}</>],
              ['aiDelay', row => (row.delay_ms == null ? '—' : (row.delay_ms / 1000).toFixed(1))],
              ['aiFlagged', row => String(row.flagged)],
              ['aiAcceptance', acceptance],
              ['actions', actions],
            ]}
          />
        )}
      </Loaded>
      {editing && <SettingsDialog settings={editing.settings} onClose={close} />}
    </>
  );
}

function SettingsDialog({ settings, onClose }: { settings?: Settings; onClose: () => void }) {
  const { t, options } = useText();
  const words = <Select mode="tags" open={false} tokenSeparators={SEPARATORS} />;
  const codes = <Select mode="tags" open={false} tokenSeparators={[...SEPARATORS, ' ', '\u3000']} />;
  async function save(values: Settings) {
    await call(api.POST('/algorithms', { body: { ...values, device: halfWidth(values.device), modality: halfWidth(values.modality) } }));
    onClose();
  }
  return (
    <FormDialog<Settings>
      title={t(settings ? 'edit' : 'aiRegister')}
      submit="save"
      action={save}
      initial={{ task: 'diagnosis', mode: 'shadow', modality: 'CT', deadline_s: 600, ...settings }}
      onCancel={onClose}
    >
      <div className="pair">
        <Field name="name" label="aiName" required><Input maxLength={64} disabled={!!settings} /></Field>
        <Field name="version" label="aiVersion" required><Input maxLength={64} disabled={!!settings} /></Field>
      </div>
      <Field name="registration" label="aiRegistration"><Input maxLength={64} /></Field>
      <Field name="task" label="aiTask"><Radio.Group options={options('aiTask')} /></Field>
      <Field name="mode" label="aiMode"><Radio.Group options={options('aiMode')} /></Field>
      <Field name="device" label="aeTitle" extra={t('aiDeviceHelp')} required><Input maxLength={16} /></Field>
      <Field name="sends_to_pacs" label="aiSendsToPacs" extra={t('aiSendsToPacsHelp')} required>
        <Radio.Group options={[{ value: true, label: t('aiPacsYes') }, { value: false, label: t('aiPacsNo') }]} />
      </Field>
      <Field name="result_marks" label="aiMarks" extra={t('aiMarksHelp')}>{codes}</Field>
      <Field name="trusted_sources" label="aiTrusted" extra={t('aiTrustedHelp')}>{words}</Field>
      <div className="pair">
        <Field name="stow_path" label="aiStowPath" extra={t('aiStoreOtherwise')}><Input placeholder="/studies" maxLength={64} /></Field>
        <Field name="token" label="aiToken" extra={t('aiStoreOtherwise')}><Input /></Field>
      </div>
      <div className="pair">
        <Field name="modality" label="aiModality" extra={t('aiModalityHelp')} required><Input maxLength={16} /></Field>
        <Field name="deadline_s" label="aiDeadline"><NumberInput min={1} max={86400} precision={0} /></Field>
      </div>
      <Field name="study_words" label="aiStudyWords">{words}</Field>
      <Field name="series_words" label="aiSeriesWords">{words}</Field>
      <div className="pair">
        <Field name="images_min" label="aiImagesMin"><NumberInput min={1} max={65536} precision={0} /></Field>
        <Field name="thickness_max_mm" label="aiThickness"><NumberInput min={0.1} max={100} precision={3} /></Field>
      </div>
      <Field name="alert_codes" label="aiAlertCodes" extra={t('aiAlertCodesHelp')}>{codes}</Field>
    </FormDialog>
  );
}
