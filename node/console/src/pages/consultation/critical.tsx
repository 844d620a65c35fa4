// A case's critical findings: raising one, acknowledging it, and entering a telephone call.
import { useQuery } from '@tanstack/react-query';
import { Alert, Button, Input, Select } from 'antd';
import { type ReactNode, useState } from 'react';
import { useNames } from '../../api/catalogue';
import { api, call, type Schema } from '../../api/client';
import { type Case, useConsultationSettings, useStep } from '../../api/consultation';
import { Contact } from '../../components/contact';
import { Failure, Notice } from '../../components/feedback';
import { Field, FormDialog, TextField } from '../../components/form';
import { formatMinute, formatTime } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { useSession } from '../../session/state';
import { DoctorState, useDoctors, useOpening } from '../critical/doctor';
import { useChanges } from './changes';
import { searchFindings } from './finding_search';
import { useOutsideFindings } from './outside_findings';
import { Countdown, usePersonName } from './summary';

type Finding = Schema['CriticalAlert'];
type Raised = { code: string; text: string };
type Call = { to: string; time: string; note?: string };

interface Props {
  of: Case;
  onClose: () => void;
}

/** The API's code for another finding is empty, which a required field does not accept. */
const OTHER = '*';

export function useFindingName() {
  const { t, language } = useText();
  const listed = useConsultationSettings().data?.critical;
  return ({ code, name }: Pick<Finding, 'code' | 'name'>) => (!code ? t('otherFinding') : (language === 'en' && listed?.find(it => it.code === code)?.name_en) || name);
}

/** A finding that the list lacks has only its author's words. */
export function useFindingLine() {
  const { t } = useText();
  const nameOf = useFindingName();
  return (finding: Pick<Finding, 'code' | 'name' | 'text'>) =>
    !finding.code && finding.text ? finding.text : t('reportCriticalLine', { name: nameOf(finding), text: finding.text });
}

export function RaiseDialog({ of, onClose }: Props) {
  const [{ term }, take] = [useText(), useStep(of.summary.id)];
  return <RaiseForm title={term('caseStep', 'critical')} submit="alertRequester" raise={values => take({ action: 'critical', ...values })} onClose={onClose} />;
}

interface RaiseProps {
  title: string;
  submit: TextKey;
  raise: (values: Raised) => Promise<unknown>;
  onClose: () => void;
  /** Further fields. */
  children?: ReactNode;
}

export function RaiseForm({ title, submit, raise, onClose, children }: RaiseProps) {
  const { t } = useText();
  const { nameOf } = useNames();
  const { data: settings, error, refetch } = useConsultationSettings();
  const wording = useQuery({ queryKey: ['critical-wording'], queryFn: () => call(api.GET('/consultations/critical-wording')) });
  const [typed, setTyped] = useState('');
  const listed = (settings?.critical ?? []).map(it => ({ ...it, names: wording.data?.find(({ code }) => code === it.code)?.names ?? [nameOf(it)] }));
  const options = [...searchFindings(listed, typed).map(it => ({ value: it.code, label: nameOf(it) })), { value: OTHER, label: t('otherFinding') }];
  const send = ({ code, ...values }: Raised) => raise({ ...values, code: code === OTHER ? '' : code }).then(onClose);
  return (
    <FormDialog title={title} submit={submit} danger action={send} onCancel={onClose}>
      <Failure error={error ?? wording.error} retry={error ? refetch : wording.refetch} />
      {children}
      <Field name="code" label="criticalFinding" required>
        <Select virtual={false} showSearch={{ filterOption: false, onSearch: setTyped }} onOpenChange={isOpen => isOpen || setTyped('')} options={options} />
      </Field>
      <TextField name="text" label="findingDescription" extra={settings && t('criticalHelp', { minutes: settings.critical_minutes })} charsMax={2000} required />
    </FormDialog>
  );
}

export function CriticalFindings({ of }: { of: Case }) {
  const { t } = useText();
  const [nameOf, personOf] = [useFindingName(), usePersonName()];
  const [open, setOpen] = useState<{ finding: Finding; Step: typeof AcknowledgeDialog }>();
  const doctor = useDoctors(of.critical.length ? [of.summary.id] : [])(of.summary.id);
  // A finding that arrives on an unattended screen has not been opened.
  const [openedAt] = useState(Date.now);
  const { clockOffsetMs } = useChanges();
  useOpening(doctor, of.critical.filter(finding => Date.parse(finding.raised) <= openedAt + clockOffsetMs).length);
  const description = (it: Finding) => (
    <div className="stack tight">
      <p className="written">{it.text}</p>
      <p className="muted">{personOf(it.by)} · {formatTime(it.raised)}</p>
      {it.told ? <p>{t(it.by_telephone ? 'toldByTelephone' : 'toldInConsole', { name: it.told, time: formatTime(it.told_at) })}</p>
        : <p>{t(it.escalated ? 'findingEscalated' : 'findingUnanswered')} <Countdown until={it.due} /></p>}
      {it === of.critical.at(-1) && <DoctorState doctor={doctor} />}
      {!it.told && !of.outgoing && of.phone && <p>{t('telephoneRequester', { phone: of.phone })}</p>}
      {!it.told && !of.outgoing && <Contact site={of.summary.requester.site} />}
      <div className="row">
        {!it.told && of.actions.includes('acknowledge') && (
          <Button type="primary" danger onClick={() => setOpen({ finding: it, Step: AcknowledgeDialog })}>{t('acknowledge')}</Button>
        )}
        {of.actions.includes('phoned') && <Button size={it.told ? 'small' : undefined} onClick={() => setOpen({ finding: it, Step: CallDialog })}>{t('recordCall')}</Button>}
      </div>
    </div>
  );
  return (
    <>
      {of.critical.map(it => (
        <Alert key={it.id} className={it.told ? 'told' : undefined} type={it.told ? 'warning' : 'error'} showIcon title={t('criticalNamed', { name: nameOf(it) })} description={description(it)} />
      ))}
      {open && <open.Step of={of} finding={open.finding} onClose={() => setOpen(undefined)} />}
    </>
  );
}

/** Shows the reader what the report will state. Once it is signed, the report shows them. */
export function OutsideFindings({ of }: { of: Case }) {
  const { t } = useText();
  const findingLine = useFindingLine();
  const findings = useOutsideFindings(of).data ?? [];
  const lines = findings.map(finding => `${findingLine(finding)} · ${formatMinute(finding.raised)}`);
  return !!lines.length && <Notice type="warning" title={t('outsideFindings')} lines={lines} />;
}

function AcknowledgeDialog({ of, finding, onClose }: Props & { finding: Finding }) {
  const { t } = useText();
  const { user } = useSession().session;
  const take = useStep(of.summary.id);
  const send = ({ note }: { note?: string }) => take({ action: 'acknowledge', finding: finding.id, note }).then(onClose);
  return (
    <FormDialog title={useFindingName()(finding)} submit="acknowledge" action={send} onCancel={onClose}>
      <p className="quoted form-note">{finding.text}</p>
      <TextField name="note" label="measuresTaken" extra={t('acknowledgeAs', { name: user.display_name || user.name })} charsMax={2000} />
    </FormDialog>
  );
}

function CallDialog({ of, finding, onClose }: Props & { finding: Finding }) {
  const take = useStep(of.summary.id);
  return <CallForm record={values => take({ action: 'phoned', finding: finding.id, ...values }).then(onClose)} onClose={onClose} />;
}

export function CallForm({ record, onClose }: { record: (call: Call) => Promise<unknown>; onClose: () => void }) {
  const { t } = useText();
  const { clockOffsetMs } = useChanges();
  const [now] = useState(() => formatTime(Date.now() + clockOffsetMs).replace(' ', 'T'));
  // A time without an offset is read as local.
  const send = async ({ time, ...values }: Call) => record({ time: new Date(time).toISOString(), ...values });
  return (
    <FormDialog title={t('recordCall')} submit="save" action={send} initial={{ time: now }} onCancel={onClose}>
      <Field name="to" label="personCalled" required rules={[{ whitespace: true }]}><Input maxLength={64} /></Field>
      <Field name="time" label="callTime" extra={t('callTimeHelp')} required><Input type="datetime-local" step={1} /></Field>
      <TextField name="note" label="note" charsMax={2000} />
    </FormDialog>
  );
}
