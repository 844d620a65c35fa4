// The work of clinicians: cases, recognition and referrals.
import { useQuery } from '@tanstack/react-query';
import { useAbilities } from '../../abilities';
import { useNames } from '../../api/catalogue';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { caseRoute, isOpen, isOpenAssignment, type Summary } from '../../api/consultation';
import { TOPICS } from '../../api/topics';
import { Dialog, FormDialog } from '../../components/form';
import { type Findings, hadCritical, isSerious } from '../../components/row_findings';
import { formatDate, formatName } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { useChanges, useIsVisible } from '../consultation/changes';
import { HeldDialog } from '../consultation/identity';
import { openCase } from '../consultation/next';
import { PatientRequests } from '../consultation/patient_requests';
import { AlertTags, hasReport, isRinging, studyOf, UrgencyTag, useMove } from '../consultation/summary';
import { useFollowUpWork } from '../follow_ups/work';
import { plainId } from '../patients/person';
import { useAlerts } from '../recognition/alerts';
import { promptRoute } from '../recognition/link';
import { useMeaning } from '../recognition/meaning';
import { usePendingPrompts } from '../recognition/pending';
import { useRecalls } from '../recognition/recalls';
import { hasCriticalNews, hasResult, isPressing } from '../referrals/parts';
import { useWithLostReports } from './lost_reports';
import { counted, joined, patientIn, type Rank, type Source, type Task, useList, type Work } from './work';

const REFERRALS_MAX = 20;
const ORDINARY_ALERTS = ['report', 'cancelled'];

export const takeCase = (id: string) => call(api.POST('/consultations/{id}/take', { params: { path: { id } } })).then(openCase);

const personIn = (it: Pick<Schema['Prompt'], 'patient' | 'person'>) => joined(formatName(it.person?.name ?? ''), plainId(it.patient));

function rankOf(summary: Summary, findings?: Findings): Rank {
  const { alerts, urgency, overdue, state } = summary;
  if (isRinging(summary) || (hadCritical(findings) && state === 'reported')) return 'critical';
  if (state === 'cancelled') return 'later';
  if (urgency === 'emergency' || alerts.includes('suspected')) return 'emergency';
  if (hadCritical(findings) || isSerious(findings)) return 'urgent';
  return urgency !== 'routine' || overdue || alerts.some(it => !ORDINARY_ALERTS.includes(it)) ? 'urgent' : 'routine';
}

function useCaseTask() {
  const [{ t, term }, moveOf] = [useText(), useMove()];
  return (it: Summary, isPooled: boolean, findings?: Findings): Task => {
    const own = isOpenAssignment(it.own) ? it.own : undefined;
    const [duty, rank] = [isPooled ? (it.pooled ?? 'write') : own?.duty, rankOf(it, findings)];
    const isOffered = own?.state === 'offered' && !own.taken;
    const step = isOffered ? t('taskAnswerCase') : own?.state === 'awaiting-material' ? t('taskAwaitMaterial') : duty && term('duty', duty);
    const [first] = it.alerts;
    const isReport = !duty && hasReport(it);
    return {
      id: it.id, caseId: it.id, rank, findings, hasReport: isReport,
      isAnswered: rank === 'critical' && !isRinging(it), isExpedited: it.urgency !== 'routine',
      title: step || (first ? term('caseAlert', first) : t('consultation')),
      subject: moveOf(it) || patientIn(it),
      detail: joined(studyOf(it), duty ? it.requester.site_name : it.expert?.site_name),
      tags: <><UrgencyTag of={it} /><AlertTags alerts={it.alerts.slice(step ? 0 : 1)} /></>,
      // The report's deadline would suggest that a critical finding can wait.
      due: rank === 'critical' || !isOpen(it) ? undefined : isOffered ? own.answer_by : (own?.due ?? it.due),
      since: it.requested, sinceText: 'homeRequested',
      verb: duty ? 'homeRead' : isReport && !isRinging(it) ? 'homeReadReport' : undefined,
      open: isPooled ? { act: () => takeCase(it.id) } : { route: caseRoute(it.id) },
    };
  };
}

function useCases(): Work {
  const [{ t }, { may }, taskOf] = [useText(), useAbilities(), useCaseTask()];
  const [isVisible, { isLocked }] = [useIsVisible(), useSession()];
  const withLostReports = useWithLostReports();
  const query = useQuery({
    queryKey: [...TOPICS['case-alerts'], 'waiting'],
    queryFn: () => call(api.GET('/consultations/waiting', BACKGROUND)),
    enabled: isVisible && !isLocked,
  });
  if (!query.data) return { query };
  const { own, pooled, held, findings = {}, to_correct: toCorrect = [], more_to_read: toRead, more_requested: requested } = query.data;
  const confirmations = held.filter(() => may('readings')).map((it): Task => ({
    id: it.study_uid, rank: 'urgent', title: t('taskHeld'), subject: patientIn(it), detail: studyOf(it), since: it.received,
    open: { dialog: close => <HeldDialog study={it} onClose={close} /> },
  }));
  const isPoolUnknown = toRead == null && may('readings');
  const notes = [];
  if (toRead) notes.push({ route: 'worklist', text: t('homeMoreToRead', { count: toRead }) });
  if (isPoolUnknown) notes.push({ route: 'worklist', text: t('homeFailed', { page: t('readingPool') }) });
  if (requested) notes.push({ route: 'consultations', text: t('homeMoreRequested', { count: requested }) });
  // A case that the caller can take is listed as such, although they may also have requested it.
  const unpooled = own.filter(summary => isRinging(summary) || !pooled.some(({ id }) => id === summary.id));
  const takeable = pooled.filter(summary => !unpooled.some(({ id }) => id === summary.id));
  const cases = [...unpooled, ...takeable].map(summary => taskOf(summary, takeable.includes(summary), findings[summary.id]));
  const asCorrection = (task: Task): Task =>
    (toCorrect.includes(task.id) && task.rank !== 'critical' ? { ...task, rank: 'urgent', title: t('taskCorrectReport'), hasReport: false, verb: undefined } : task);
  return { query, notes, isCut: isPoolUnknown, tasks: [...withLostReports(cases.map(asCorrection), query.data), ...confirmations] };
}

function useCaseCounts() {
  const { site } = useSession().session.user;
  const { alerts, held, worklist, pool = 0, more_requested = 0, more_assigned = 0 } = useChanges();
  return {
    requested: held + more_requested + alerts.filter(it => it.requester.site === site).length,
    assigned: worklist + pool + more_assigned + alerts.filter(it => it.requester.site !== site && !isOpenAssignment(it.own)).length,
  };
}

function usePatientRequests(): Work {
  const { t } = useText();
  const query = useList('reading-requests', () => call(api.GET('/reading-requests', BACKGROUND)));
  const tasks = query.data?.map((it): Task => ({
    id: it.study_uid, rank: 'routine', title: t('taskPatientRequest'), subject: patientIn(it), detail: it.description, since: it.requested,
    open: { dialog: close => <Dialog title={patientIn(it)} width={960} onClose={close}><PatientRequests study={it.study_uid} onAnswered={close} /></Dialog> },
  }));
  return { query, tasks };
}

/** Says so if the item is only the usual meaning of the order. The menu's count does not render it, and so asks nothing. */
function PromptItem({ prompt }: { prompt: Schema['Prompt'] }) {
  const { t } = useText();
  const item = useNames().nameOf(prompt.item);
  const order = useMeaning(prompt, 0).data?.assumed_from;
  return order ? t('homeAssumedItem', { order, item }) : item;
}

function usePrompts(query: ReturnType<typeof useAlerts>, title: 'taskPrompt' | 'taskAlert'): Work {
  const { t } = useText();
  const tasks = query.data?.map((it): Task => ({
    id: it.id, rank: 'urgent', title: t(title), subject: personIn(it), detail: <PromptItem prompt={it} />, since: it.alerts.at(-1)?.time ?? it.time,
    open: { route: promptRoute(it.id) },
  }));
  return { query, tasks };
}

function useRecallWork(): Work {
  const [{ t, term }, query] = [useText(), useRecalls()];
  const tasks = query.data?.map((it): Task => {
    const [subject, detail] = [joined(formatName(it.patient_name), plainId(it.patient ?? '')), joined(formatDate(it.study_date), it.examination, it.holder_name)];
    const title = t(it.cause === 'report-withdrawn' ? 'taskRecallWithdrawn' : 'taskRecall');
    const acknowledge = () => call(api.POST('/recalls/{id}/acknowledgement', { params: { path: { id: it.id } } }));
    const dialog = (close: () => void) => (
      <FormDialog title={title} submit="acknowledge" action={() => acknowledge().then(close)} onCancel={close}>
        <div className="stack tight form-note">
          <p className="statement">{subject}</p>
          <p>{detail}</p>
          <p>{term('recall', it.cause, it.explanation)}</p>
          {!!it.user_names?.length && <p>{joined(t('recallUsers'), ...it.user_names)}</p>}
          {it.exported && <strong>{t('recallExported')}</strong>}
          <p className="muted">{t('askAcknowledgeRecall')}</p>
        </div>
      </FormDialog>
    );
    return { id: it.id, rank: 'urgent', title, subject, detail, since: it.time, open: { dialog } };
  });
  return { query, tasks };
}

const countReferrals = async () => (await call(api.GET('/patient-referrals/pending', BACKGROUND))).count;

function useReferralCount() {
  const { data = 0, error } = useQuery({ queryKey: TOPICS.referrals, queryFn: countReferrals, enabled: !useSession().isLocked });
  return error ? NaN : data;
}

/** Those that wait come first, so no other patient is read or audited. */
async function readReferrals() {
  const count = await countReferrals();
  const params = { query: { limit: Math.min(count, REFERRALS_MAX) } };
  const items = count ? (await call(api.POST('/patient-referrals/search/pages', { params, body: {}, ...BACKGROUND }))).items : [];
  const waiting = items.filter(it => it.needs_attention);
  return { waiting, isCut: count > waiting.length };
}

function referralRank(referral: Schema['Page_ReferralRow']['items'][number]): Rank {
  if (hasCriticalNews(referral)) return 'critical';
  return referral.urgency === 'routine' && isSerious(referral.findings) ? 'urgent' : referral.urgency;
}

function useReferrals(): Work {
  const { t, term } = useText();
  const query = useQuery({ queryKey: [...TOPICS.referrals, 'list'], queryFn: readReferrals, enabled: !useSession().isLocked });
  const tasks = query.data?.waiting.map((it): Task => ({
    id: it.id, rank: referralRank(it), findings: it.findings, hasReport: hasResult(it),
    title: t(!it.outgoing && it.state === 'waiting' ? 'taskReferral' : 'taskReferralNews'),
    subject: personIn(it), detail: joined(it.wanted, it.outgoing ? it.to_name : it.by.site_name),
    since: it.completed ?? it.sent, sinceText: it.completed ? 'homeReturned' : 'homeRequested',
    tags: (
      <>
        {it.state !== 'waiting' && !it.news?.length && <span className="tag plain">{term('referralState', it.state)}</span>}
        {it.urgency !== 'routine' && <span className="tag alarm">{term('urgency', it.urgency)}</span>}
        {it.news?.map((news, index) => <span key={index} className={isPressing(news) ? 'tag alarm' : 'tag plain'}>{term('bookingNews', news.kind)}</span>)}
      </>
    ),
    open: { route: `referral/${it.id}` },
  }));
  return { query, tasks, isCut: query.data?.isCut };
}

export const CLINICAL: Source[] = [
  { page: 'consultations', useWork: useCases, useCount: () => useCaseCounts().requested },
  { page: 'worklist', useCount: () => useCaseCounts().assigned },
  { page: 'consultations', permission: 'readings', feature: 'films', useWork: usePatientRequests },
  counted('alerts', () => usePrompts(usePendingPrompts(), 'taskPrompt')),
  counted('alerts', () => usePrompts(useAlerts(), 'taskAlert')),
  counted('alerts', useRecallWork),
  { page: 'follow-ups', feature: 'follow-ups', useWork: useFollowUpWork },
  { page: 'referrals', useWork: useReferrals, useCount: useReferralCount },
];
