// The studies that the user reviews: their images and reports, and the finding.
import { useMutation } from '@tanstack/react-query';
import { Button, Form, Input } from 'antd';
import { useEffect, useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Actions } from '../../components/action_menu';
import { GradeField } from '../../components/assessment';
import { Dialog, Field, FormDialog } from '../../components/form';
import { NumberInput } from '../../components/number_input';
import { DataTable } from '../../components/table';
import { useText } from '../../i18n';
import { RefusalNotice } from '../patients/refusal';
import { Transfer, useViewer } from '../patients/viewer';
import { ReportsDialog } from '../reports/reading';
import { AssignedStudy, type Assignment, AssignmentState, Finding, type ListProps, RectificationState, titleOf } from './assignment';
import { ScoreDialog } from './score';

const RECTIFICATION_DAYS = { initial: 30, max: 365 };

const fetchStudy = (id: string) => call(api.POST('/peer-review/assignments/{id}/fetches', { params: { path: { id } } }));

export function Incoming({ rows, onChanged }: ListProps) {
  const { t } = useText();
  const [open, setOpen] = useState<{ row: Assignment; step: 'images' | 'reports' | 'score' | 'finding' }>();
  const close = () => setOpen(undefined);
  const title = open ? `${titleOf(open.row)} · ${open.row.holder_name}` : '';

  async function send(id: string, body: Schema['NewFinding']) {
    await call(api.POST('/peer-review/assignments/{id}/finding', { params: { path: { id } }, body }));
    await onChanged();
    close();
  }

  return (
    <>
      <DataTable
        rows={rows}
        keyOf={row => row.id}
        columns={[
          ['study', row => <AssignedStudy of={row} />],
          ['holder', row => <p className="slim">{row.holder_name}</p>],
          ['state', row => <AssignmentState of={row} />],
          ['peerFinding', row => (
            <>
              <Finding of={row} />
              {row.state === 'open' && !row.report_score && <Button size="small" onClick={() => setOpen({ row, step: 'score' })}>{t('scoreReport')}</Button>}
            </>
          )],
          ['rectification', row => <RectificationState of={row} />],
          ['actions', row => row.state === 'open' && (
            <Actions
              of={[
                ['openImages', () => setOpen({ row, step: 'images' })],
                ['readReport', () => setOpen({ row, step: 'reports' })],
                ['writeFinding', () => setOpen({ row, step: 'finding' })],
              ]}
            />
          )],
        ]}
      />
      {open?.step === 'images' && <Fetching assignment={open.row} title={title} onClose={close} />}
      {open?.step === 'reports' && (
        <ReportsDialog
          title={open.row.modality}
          examination={{ date: open.row.study_date, hospital: open.row.holder_name }}
          query={{ study: open.row.study_uid, purpose: 'quality-review' }}
          prepare={() => fetchStudy(open.row.id)}
          onClose={close}
        />
      )}
      {open?.step === 'score' && <ScoreDialog id={open.row.id} title={title} onChanged={onChanged} onClose={close} />}
      {open?.step === 'finding' && (
        <FormDialog<Schema['NewFinding']> title={title} submit="sendFinding" action={body => send(open.row.id, body)} initial={{ days: RECTIFICATION_DAYS.initial }} onCancel={close}>
          <FindingFields />
        </FormDialog>
      )}
    </>
  );
}

function FindingFields() {
  const { t } = useText();
  const grade = Form.useWatch<string | undefined>('grade');
  const hasProblem = !!Form.useWatch<string | undefined>('problem')?.trim();
  return (
    <>
      <GradeField />
      <Field name="problem" label="problem" extra={t('problemHelp')} required={grade === 'C' || grade === 'D'}><Input.TextArea rows={3} /></Field>
      {hasProblem && <Field name="days" label="rectificationDays" required><NumberInput min={1} max={RECTIFICATION_DAYS.max} precision={0} /></Field>}
      <p className="muted form-note">{t('findingEndsAccess')}</p>
    </>
  );
}

function Fetching({ assignment, title, onClose }: { assignment: Assignment; title: string; onClose: () => void }) {
  const { t } = useText();
  const { mutate, error, isSuccess } = useMutation({ mutationFn: () => fetchStudy(assignment.id) });
  useEffect(() => mutate(), []);
  useViewer(isSuccess, [assignment.study_uid], onClose);
  return (
    <Dialog title={title} onClose={onClose}>
      {!error ? <Transfer study={assignment.study_uid} siteName={assignment.holder_name} /> : (
        <div className="stack">
          <RefusalNotice error={error} />
          <div><Button onClick={() => mutate()}>{t('retry')}</Button></div>
        </div>
      )}
    </Dialog>
  );
}
