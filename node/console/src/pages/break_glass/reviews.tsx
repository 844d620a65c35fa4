// The queue of break-glass cases that await review.
import { useQuery, useQueryClient } from '@tanstack/react-query';
import { Button, Checkbox, Descriptions, Form, Input, Radio, Tag } from 'antd';
import { type ReactNode, useEffect, useRef, useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { TOPICS } from '../../api/topics';
import { Field, FormDialog } from '../../components/form';
import { Person } from '../../components/people';
import { PagedTable, usePages } from '../../components/table';
import { formatDate, formatMinute, formatModalities, formatName } from '../../format';
import { shownId, type TextKey, useText } from '../../i18n';
import { useSession } from '../../session/state';
import type { Case } from './case';
import { SelfDeclared } from './self_declared';

const QUEUE = 'reviews';
const UNREVIEWED_MAX = 100;

export function useUnreviewed() {
  const params = { query: { limit: UNREVIEWED_MAX } };
  return useQuery({
    queryKey: TOPICS.reviews,
    queryFn: () => call(api.GET('/break-glass-reviews', { params, ...BACKGROUND })),
    refetchOnWindowFocus: true,
    enabled: !useSession().isLocked,
  });
}

export function Reviews() {
  const { t, term } = useText();
  const client = useQueryClient();
  const [all, setAll] = useState(false);
  const [reviewing, setReviewing] = useState<Case>();
  const pages = usePages([QUEUE, all], ({ query }) => call(api.GET('/break-glass-reviews', { params: { query: { ...query, all } } })));

  // The table follows the count, so that a new case appears in both.
  const unreviewed = useUnreviewed().data;
  const seen = useRef(unreviewed);
  useEffect(() => {
    if (seen.current && seen.current !== unreviewed) void pages.query.refetch();
    seen.current = unreviewed;
  }, [unreviewed]);

  function reviewed() {
    setReviewing(undefined);
    void client.invalidateQueries({ queryKey: [QUEUE] });
  }

  return (
    <>
      <div className="row spread">
        <p className="muted">{t('reviewsHelp')}</p>
        <Checkbox checked={all} onChange={event => setAll(event.target.checked)}>{t('showReviewed')}</Checkbox>
      </div>
      <PagedTable
        pages={pages}
        keyOf={row => `${row.id}/${row.is_incoming}`}
        rowClassName={row => (row.is_overdue ? 'overdue' : '')}
        columns={[
          ['state', row => <ReviewState of={row} />],
          ['time', row => formatMinute(row.opened)],
          ['direction', row => (
            <>
              <Tag color={row.is_incoming ? 'blue' : undefined}>{t(row.is_incoming ? 'incoming' : 'outgoing')}</Tag>
              <p>{row.is_incoming ? row.requester_name : row.holder_name}</p>
            </>
          )],
          ['user', row => <><Person login={row.user} site={row.requester} /><p className="muted">{term('role', row.role)}</p></>],
          ['patient', row => <>{formatName(row.studies[0]?.patient_name ?? '')}<p className="muted">{shownId(row.patient[0] ?? '')}</p></>],
          ['reason', row => <p className="prose narrow">{row.reason}</p>],
          ['actions', row => !row.review && <Button type="primary" size="small" onClick={() => setReviewing(row)}>{t('review')}</Button>],
        ]}
      />
      <SelfDeclared />
      {reviewing && <ReviewDialog shown={reviewing} onReviewed={reviewed} onClose={() => setReviewing(undefined)} />}
    </>
  );
}

function ReviewState({ of: { review, is_overdue, review_due } }: { of: Case }) {
  const { t } = useText();
  if (!review) {
    return (
      <>
        {is_overdue ? <Tag color="red" variant="solid">{t('overdue')}</Tag> : <Tag color="gold">{t('unreviewed')}</Tag>}
        <p className="muted note">{t('reviewDue', { time: formatMinute(review_due) })}</p>
      </>
    );
  }
  return (
    <>
      <Tag color={review.justified ? 'green' : 'red'}>{t(review.justified ? 'justified' : 'unjustified')}</Tag>
      <p className="muted note"><Person login={review.by} /> · {formatMinute(review.time)}</p>
      <p className="note">{review.note}</p>
    </>
  );
}

export function ReviewDialog({ shown, onReviewed, onClose }: { shown: Case; onReviewed: () => void; onClose: () => void }) {
  const { t, term } = useText();
  async function review({ justified, note = '' }: Schema['NewReview']) {
    await call(api.POST('/break-glass-reviews/{id}', { params: { path: { id: shown.id } }, body: { justified, note: note.trim() } }));
    onReviewed();
  }
  const list = (lines: string[]) => <ul className="messages">{lines.map((line, index) => <li key={index}>{line}</li>)}</ul>;
  const studies = shown.studies.map(it => `${formatDate(it.study_date)} ${formatModalities(it.modalities)} ${it.description}`);
  const facts: [TextKey, ReactNode][] = [
    ['time', formatMinute(shown.opened)],
    ['requester', <>{shown.requester_name} · <Person login={shown.user} site={shown.requester} /> ({term('role', shown.role)})</>],
    ['confirmedBy', shown.second_person ? <Person login={shown.second_person} site={shown.requester} /> : t('totp')],
    ['holder', shown.holder_name],
    ['patient', list(shown.patient.map(shownId))],
    ['reason', shown.reason],
    ['answer', list([term('caseState', shown.state), ...shown.refusal.map(code => term('reasonName', code)), ...studies])],
  ];
  return (
    <FormDialog title={t('reviewCase')} submit="saveReview" action={review} onCancel={onClose}>
      <Descriptions className="form-note" size="small" column={1} items={facts.map(([key, children]) => ({ key, label: t(key), children }))} />
      <Field name="justified" label="verdict" extra={t(shown.is_incoming ? 'incomingVerdictHelp' : 'outgoingVerdictHelp')} required>
        <Radio.Group options={[{ value: true, label: t('justified') }, { value: false, label: t('unjustified') }]} />
      </Field>
      <NoteField />
    </FormDialog>
  );
}

function NoteField() {
  const isRequired = Form.useWatch<boolean | undefined>('justified') === false;
  return <Field name="note" label="reviewNote" required={isRequired}><Input /></Field>;
}
