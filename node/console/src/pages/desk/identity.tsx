// Identities that need review, and the decisions so far.
import { Alert, Button, Card, Spin, Tabs } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { Dialog } from '../../components/form';
import { Person } from '../../components/people';
import { isUid, StudyName } from '../../components/studies';
import { DataTable, PageControls, PagedTable, usePages } from '../../components/table';
import { formatDate, formatTime } from '../../format';
import { shownId, useText } from '../../i18n';
import { AboutPatients } from './about_patients';
import { IdentityDialog, type IdentityTask } from './identity_dialog';
import { Merges } from './merges';

type IdentityIssue = Schema['Page_IdentityIssue']['items'][number];

export function Identity() {
  const { t } = useText();
  const items = [
    { key: 'issues', label: t('issues'), children: <Issues /> },
    { key: 'merges', label: t('merges'), children: <Merges /> },
    { key: 'decisions', label: t('decisions'), children: <Decisions /> },
  ];
  return <Tabs destroyOnHidden items={items} />;
}

function Details({ text }: { text?: Schema['Message'] }) {
  return <p className="muted"><AboutPatients text={text} /></p>;
}

function Issues() {
  const { t } = useText();
  const pages = usePages(['issues'], params => call(api.GET('/identity/issues', { params })));
  const [task, setTask] = useState<IdentityTask>();
  const [result, setResult] = useState<Schema['IdentityOutcome']>();
  function decided(outcome: Schema['IdentityOutcome']) {
    setTask(undefined);
    setResult(outcome);
    void pages.query.refetch();
  }
  return (
    <div className="stack">
      <div className="row">
        {(['correct', 'move', 'confirmId', 'confirmName'] as const).map(kind => <Button key={kind} onClick={() => setTask({ kind })}>{t(kind)}</Button>)}
      </div>
      {result && <Outcome result={result} />}
      {pages.query.isLoading && <Spin />}
      {pages.query.isSuccess && !pages.rows.length && <Notice type="info" title={t('noIssues')} />}
      {pages.rows.map((issue, index) => <Issue key={index} issue={issue} onTask={setTask} />)}
      <PageControls pages={pages} />
      {task && <IdentityDialog task={task} onDecided={decided} onClose={() => setTask(undefined)} />}
    </div>
  );
}

function Outcome({ result }: { result: Schema['IdentityOutcome'] }) {
  const { t } = useText();
  return (
    <>
      <Alert type="success" showIcon title={t('recorded')} description={<Details text={result.coded_outcome} />} />
      {!!result.notes.length && <Notice type="warning" title={t('warnings')} lines={result.coded_notes} />}
    </>
  );
}

export function IssueDialog({ issue, onClose }: { issue: IdentityIssue; onClose: () => void }) {
  const { t } = useText();
  const [task, setTask] = useState<IdentityTask>();
  const [result, setResult] = useState<Schema['IdentityOutcome']>();
  if (task && !result) return <IdentityDialog task={task} onDecided={setResult} onClose={() => setTask(undefined)} />;
  return (
    <Dialog title={t('identity')} width={960} onClose={onClose}>
      <div className="stack">{result ? <Outcome result={result} /> : <Issue issue={issue} onTask={setTask} />}</div>
    </Dialog>
  );
}

/** A newborn's mismatch has its own remedies, so it is shown as a kind of its own. */
export function issueKind({ kind, coded_detail: detail }: IdentityIssue) {
  return [detail, ...(detail?.parameters ?? [])].some(it => it?.code === 'identity.unlinked_newborn') ? 'newborn' : kind;
}

function Issue({ issue, onTask }: { issue: IdentityIssue; onTask: (task: IdentityTask) => void }) {
  const { t, term } = useText();
  const button = (task: IdentityTask) => <Button size="small" onClick={() => onTask(task)}>{t(task.kind)}</Button>;
  const { patient, studies } = issue;
  const kind = issueKind(issue);
  return (
    <Card>
      <div className="stack">
        <div className="row spread">
          <h2>{term('issue', kind)} · {shownId(patient)}</h2>
          {kind === 'newborn' && (
            <div className="row">
              {button({ kind: 'removeParentsNumber', patient })}
              {button({ kind: 'confirmName', patient })}
            </div>
          )}
          {kind === 'invalid-identifier' && button({ kind: 'confirmId', patient })}
          {(kind === 'conflict' || kind === 'crosswalk-mismatch') && button({ kind: 'accept', studies: studies.map(it => it.study_uid) })}
        </div>
        <div>
          <p>{term('issueHelp', kind, '')}</p>
          {kind === 'competing-numbers' ? <p className="prose"><AboutPatients text={issue.detail} /></p> : <Details text={issue.coded_detail} />}
        </div>
        {!!studies.length && (
          <DataTable
            rows={studies}
            columns={[
              ['date', row => formatDate(row.study_date)],
              ['patient', row => <AboutPatients text={row.patient} />],
              ['study', row => <p className="prose"><StudyName uid={row.study_uid} /></p>],
              ['actions', ({ study_uid: study }) => (
                <div className="row">
                  {button({ kind: kind === 'resend' ? 'keep' : 'correct', study })}
                  {button({ kind: 'move', study })}
                </div>
              )],
            ]}
          />
        )}
      </div>
    </Card>
  );
}

function Decisions() {
  const pages = usePages(['decisions'], params => call(api.GET('/identity/decisions', { params })));
  return (
    <PagedTable
      pages={pages}
      columns={[
        ['time', row => formatTime(row.decided)],
        ['user', row => <Person login={row.by} />],
        ['detail', row => <p className="prose">{isUid(row.subject) ? <StudyName uid={row.subject} /> : shownId(row.subject)}<br /><AboutPatients text={row.what} /></p>],
        ['reason', row => <p className="prose">{row.reason}</p>],
      ]}
    />
  );
}
