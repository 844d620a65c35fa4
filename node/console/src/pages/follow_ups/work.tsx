// A doctor's overdue and newly performed follow-ups, for the home page.
import { api, BACKGROUND, call } from '../../api/client';
import { hadCritical, isSerious } from '../../components/row_findings';
import { useText } from '../../i18n';
import { hasMore, type Task, useList, type Work } from '../home/work';
import { FollowUpDialog, patientOf } from './dialog';
import { Examinations, ranked, RESULTS_MAX } from './results';
import type { FollowUp, List } from './steps';

const TASKS_MAX = 10;

const isGrave = ({ result }: FollowUp) => hadCritical(result) || isSerious(result);
const read = (list: List, limit: number) => call(api.POST('/follow-ups/search', { ...BACKGROUND, params: { query: { limit } }, body: { list } }));

export function useFollowUpWork(): Work {
  const { t } = useText();
  const query = useList('follow-ups', () => Promise.all([read('open', TASKS_MAX), read('done', RESULTS_MAX), read('undated', 1)]));
  if (!query.data) return { query };
  const [open, done, undated] = query.data;
  const task = (list: List) => (of: FollowUp): Task => ({
    id: `${of.study_uid}/${of.id}/${list}`,
    rank: isGrave(of) ? 'urgent' : 'routine',
    title: t(list === 'done' ? 'followTaskDone' : 'followTaskOverdue'),
    subject: patientOf(of),
    tags: list === 'open' && <span>{t('followDueOn', { date: of.due ?? '' })}</span>,
    findings: of.result,
    detail: <Examinations of={of} list={list} />,
    verb: of.performed?.has_report ? 'followReadResult' : undefined,
    open: { dialog: close => <FollowUpDialog of={of} list={list} onClose={close} /> },
  });
  const results = ranked(done.items);
  const shown = results.filter((of, place) => place < TASKS_MAX || isGrave(of));
  const overdue = open.items.filter(it => it.is_overdue);
  return {
    query,
    tasks: [...shown.map(task('done')), ...overdue.map(task('open'))],
    isCut: hasMore(done) || shown.length < results.length || (hasMore(open) && overdue.length === open.items.length),
    notes: undated.items.length ? [{ route: 'follow-ups', text: t('followTaskUndated') }] : [],
  };
}
