// Legal holds, and the plans that delete what is past its retention period.
import { Button, Form, Input, Radio, Tabs } from 'antd';
import { useEffect, useState } from 'react';
import { api, call, type Schema } from '../api/client';
import { caseAddress } from '../api/consultation';
import { Notice } from '../components/feedback';
import { Dialog, Field, FormDialog } from '../components/form';
import { NumberInput } from '../components/number_input';
import { People, Person } from '../components/people';
import { StudyName, StudyPicker } from '../components/studies';
import { PagedTable, usePages } from '../components/table';
import { CopyId, Readable } from '../components/technical';
import { formatBytes, formatDate, formatTime } from '../format';
import { shownId, useText } from '../i18n';

type Plan = Schema['DeletionPlan'];

const PROGRESS_MS = 1000;
const of = ({ id }: { id: string }) => ({ params: { path: { id } } });

export function Retention() {
  const { t } = useText();
  const items = [{ key: 'holds', label: t('holds'), children: <Holds /> }, { key: 'plans', label: t('plans'), children: <Plans /> }];
  return <Tabs destroyOnHidden items={items} />;
}

function HoldTarget() {
  const { t } = useText();
  return Form.useWatch<string | undefined>('kind') === 'study'
    ? <Field key="study" name="target" label="study" preserve={false} required><StudyPicker /></Field>
    : <Field key="typed" name="target" label="holdTarget" extra={t('holdTargetHelp')} preserve={false} required><Input /></Field>;
}

function Holds() {
  const { t, term } = useText();
  const [task, setTask] = useState<Schema['LegalHold'] | 'new'>();
  const pages = usePages(['legal-holds'], params => call(api.GET('/legal-holds', { params })));
  function close() {
    setTask(undefined);
    void pages.query.refetch();
  }
  return (
    <div className="stack">
      <div className="row spread">
        <p className="muted">{t('holdsHelp')}</p>
        <Button type="primary" onClick={() => setTask('new')}>{t('holdPlace')}</Button>
      </div>
      <PagedTable
        pages={pages}
        columns={[
          ['time', row => formatTime(row.time)],
          ['holdKind', row => term('retained', row.kind)],
          ['holdTarget', row => <>{row.kind === 'study' ? <StudyName uid={row.target} /> : <Readable text={shownId(row.target)} />}{row.kind === 'patient' && !row.studies && <p className="muted">{t('holdNoStudy')}</p>}</>],
          ['user', row => <Person login={row.by} />],
          ['reason', row => <p className="prose">{row.reason}</p>],
          ['actions', row => (
            <div className="row">
              {row.dispute && <Button size="small" href={caseAddress(row.target, 'evidence')} download>{t('exportDispute')}</Button>}
              <Button size="small" onClick={() => setTask(row)}>{t('holdRelease')}</Button>
            </div>
          )],
        ]}
      />
      {task === 'new' && (
        <FormDialog<Schema['NewLegalHold']>
          title={t('holdPlace')} submit="confirm" initial={{ kind: 'patient' }} onCancel={close} fieldOf={it => it.field === 'reason' ? it.field : 'target'}
          action={body => call(api.POST('/legal-holds', { body })).then(close)}
        >
          <Field name="kind" label="holdKind">
            <Radio.Group options={['patient', 'study', 'case'].map(value => ({ value, label: term('retained', value) }))} />
          </Field>
          <HoldTarget />
          <Field name="reason" label="reason" required><Input /></Field>
        </FormDialog>
      )}
      {task && task !== 'new' && (
        <FormDialog<Schema['HoldRelease']>
          title={`${t('holdRelease')} · ${task.kind === 'patient' ? shownId(task.target) : task.reason}`} submit="confirm" danger onCancel={close}
          action={body => call(api.POST('/legal-holds/{id}/release', { ...of(task), body })).then(close)}
        >
          <Field name="reason" label="reason" required><Input /></Field>
        </FormDialog>
      )}
    </div>
  );
}

function Plans() {
  const { t, term } = useText();
  const [{ isNew, shown, stopped }, setTask] = useState<{ isNew?: boolean; shown?: Plan; stopped?: Plan }>({});
  const pages = usePages(['deletion-plans'], params => call(api.GET('/deletion-plans', { params })));
  const [isDeleting, refetch] = [pages.rows.some(it => it.state === 'deleting'), pages.query.refetch];
  useEffect(() => {
    const timer = isDeleting ? setInterval(refetch, PROGRESS_MS) : undefined;
    return () => clearInterval(timer);
  }, [isDeleting, refetch]);
  function close() {
    setTask({});
    void refetch();
  }
  const counts = ({ items, bytes, held, in_use }: Plan) => t('planCounts', { items, size: formatBytes(bytes), held, used: in_use });
  return (
    <div className="stack">
      <div className="row spread">
        <p className="muted">{t('plansHelp')}</p>
        <Button type="primary" onClick={() => setTask({ isNew: true })}>{t('planPreview')}</Button>
      </div>
      <PagedTable
        pages={pages}
        columns={[
          ['time', row => <>{formatTime(row.time)}<p className="muted prose"><Person login={row.by} /> · {row.reason}</p></>],
          ['planYears', row => row.years],
          ['planContents', row => <p className="prose">{counts(row)} {row.more && t('planMore')}</p>],
          ['planApprovers', row => <People logins={row.approvers} />],
          ['state', ({ state, deleted, spared }) => (
            <>{term('plan', state)}{deleted + spared > 0 && <p className="muted">{t('planProgress', { deleted, spared })}</p>}</>
          )],
          ['actions', row => (
            <div className="row">
              <Button size="small" onClick={() => setTask({ shown: row })}>{t('planReview')}</Button>
              {['preview', 'deleting'].includes(row.state) && <Button size="small" onClick={() => setTask({ stopped: row })}>{t('planStop')}</Button>}
            </div>
          )],
        ]}
      />
      {isNew && (
        <FormDialog<Schema['NewDeletionPlan']>
          title={t('planPreview')} submit="confirm" initial={{ years: 30 }} onCancel={close}
          action={body => call(api.POST('/deletion-plans', { body })).then(close)}
        >
          <Field name="years" label="planYears" extra={t('planYearsHelp')} required><NumberInput min={15} max={150} precision={0} /></Field>
          <Field name="reason" label="reason" required><Input /></Field>
        </FormDialog>
      )}
      {stopped && (
        <FormDialog title={t('planStop')} submit="confirm" onCancel={close} action={() => call(api.POST('/deletion-plans/{id}/cancellation', of(stopped))).then(close)}>
          <p>{t('planStopHelp')}</p>
        </FormDialog>
      )}
      {shown && <Review plan={shown} onClose={close} />}
    </div>
  );
}

export function Review({ plan, onClose }: { plan: Plan; onClose: () => void }) {
  const { t, term } = useText();
  const pages = usePages(['deletion-items', plan.id, plan.deleted], params =>
    call(api.GET('/deletion-plans/{id}/items', { params: { ...params, path: { id: plan.id } } })));
  const table = (
    <PagedTable
      pages={pages}
      columns={[
        ['holdKind', row => term('retained', row.kind)],
        ['patient', row => <p className="prose">{row.patients.map(shownId).join(' ')}</p>],
        ['holdTarget', row => <p className="prose">{row.kind === 'study' ? <StudyName uid={row.id} /> : <CopyId value={row.id} />}</p>],
        ['planLastVisit', row => formatDate(row.last_visit)],
        ['size', row => row.deleted ? t('planDeleted') : formatBytes(row.bytes)],
      ]}
    />
  );
  if (plan.state !== 'preview' || !plan.items) return <Dialog title={t('planContents')} width={900} onClose={onClose}>{table}</Dialog>;
  const approve = () => call(api.POST('/deletion-plans/{id}/approval', of(plan))).then(onClose);
  return (
    <FormDialog title={t('planContents')} width={900} submit="planApprove" danger action={approve} onCancel={onClose}>
      <div className="stack form-note">
        <p><Person login={plan.by} /> · {plan.reason} · {t('planYears')} {plan.years}</p>
        {!!plan.approvers.length && <p>{t('planApprovers')} <People logins={plan.approvers} /></p>}
        {table}
        <Notice type="warning" title={t('planWarning', { items: plan.items })} />
      </div>
    </FormDialog>
  );
}
