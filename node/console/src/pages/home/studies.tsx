// The work on the hospital's own studies: registration, identity, quality and review.
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { Said } from '../../components/feedback';
import { Dialog } from '../../components/form';
import { formatDate, formatName, formatTime } from '../../format';
import { shownId, useText } from '../../i18n';
import { AlgorithmCard } from '../algorithms/results';
import { MappingDialog } from '../catalogue/mapping_dialog';
import { studyOf } from '../consultation/summary';
import { AdvisoryDecision } from '../copy_advisories';
import { SeriesReview } from '../copy_review';
import { IssueDialog, issueKind } from '../desk/identity';
import { plainId } from '../patients/person';
import { type Assignment, needsRectification, titleOf } from '../peer_review/assignment';
import { Incoming } from '../peer_review/incoming';
import { Outgoing } from '../peer_review/outgoing';
import { StudyDialog, useFindingText } from '../quality/study';
import { type Booking, wordsOf } from '../reception/list';
import { OpenedBooking } from '../reception/opened';
import { ReportRows } from '../report_data/rows';
import { AlertTags, hasDanger } from '../screening/alert';
import { SheetDialog } from '../screening/page';
import { Captures } from '../upload/captures';
import { hasMore, joined, patientIn, POLLED, type Source, type Task, useList, type Work } from './work';

const FIRST = { params: { query: { limit: 20 } }, ...BACKGROUND };

const useBookingList = () => useList('bookings', () => call(api.GET('/bookings', BACKGROUND)), POLLED);

function useBookings(): Work {
  const { t, term } = useText();
  const query = useBookingList();
  const isDue = ({ state, form }: Booking) => state === 'scheduled' && (!form.date || formatDate(form.date) <= formatTime(Date.now()));
  const tasks = query.data?.items.filter(it => it.has_unmatched_study || isDue(it)).map((it): Task => {
    const { urgency = 'routine' } = it.form;
    return {
      id: it.accession, rank: urgency === 'emergency' || hasDanger(it.alert) ? 'emergency' : urgency === 'urgent' || it.has_unmatched_study ? 'urgent' : 'routine',
      title: t(it.has_unmatched_study ? 'bookingUnmatched' : 'taskBooking'), subject: joined(wordsOf(it).name, it.patient_id),
      detail: joined(it.procedure, it.accession), since: it.registered, verb: 'view',
      tags: <>{urgency !== 'routine' && <span className="tag alarm">{term('urgency', urgency)}</span>}<AlertTags of={it.alert} /></>,
      open: { dialog: close => <Dialog title={it.procedure} width={1100} onClose={close}><div className="stack"><OpenedBooking of={it} /></div></Dialog> },
    };
  });
  return { query, tasks, isCut: query.data?.truncated };
}

/** Today's waiting orders that may harm their patients. Registrations have their own rows. */
function useDangers(): Work {
  const { t } = useText();
  const query = useList('screenings', () => call(api.POST('/screenings/search', { body: {}, ...BACKGROUND })), POLLED);
  const registered = new Set(useBookingList().data?.items.map(booking => booking.accession));
  const endangered = query.data?.items.filter(sheet => sheet.state === 'scheduled' && hasDanger(sheet.alert) && !registered.has(sheet.accession ?? ''));
  const tasks = endangered?.map((sheet): Task => ({
    id: sheet.id, rank: 'emergency', title: t('screeningTask'), subject: joined(formatName(sheet.person.name), plainId(sheet.patient)),
    detail: joined(sheet.examination, sheet.accession), tags: <AlertTags of={sheet.alert} />, verb: 'screeningOpen',
    open: { dialog: close => <SheetDialog id={sheet.id} onClose={close} /> },
  }));
  return { query, tasks };
}

function useIdentities(): Work {
  const { term } = useText();
  const query = useList('identities', () => call(api.GET('/identity/issues', FIRST)));
  const tasks = query.data?.items.map((it, index): Task => ({
    id: `${index}/${it.patient}`, rank: 'urgent', title: term('issue', issueKind(it)), subject: shownId(it.patient), detail: term('issueHelp', issueKind(it), ''),
    open: { dialog: close => <IssueDialog issue={it} onClose={close} /> },
  }));
  return { query, tasks, isCut: hasMore(query.data) };
}

function useCaptures(): Work {
  const { t } = useText();
  const query = useList('captures', () => call(api.GET('/captures/waiting', BACKGROUND)));
  const tasks = query.data?.map((it): Task => ({
    id: it.id, rank: 'later', title: t('taskCapture'), subject: <code>{it.name}</code>, detail: <Said text={it.refusal} />, since: it.modified,
    open: { dialog: close => <Dialog title={`${t('taskCapture')} · ${it.name}`} width={900} onClose={close}><div className="stack"><Captures only={it} /></div></Dialog> },
  }));
  return { query, tasks };
}

function useFailedStudies(): Work {
  const [{ t }, textOf] = [useText(), useFindingText()];
  const query = useList('quality', () => call(api.GET('/quality/studies/pages', { params: { query: { result: 'fail' } }, ...BACKGROUND })), POLLED);
  const tasks = query.data?.items.filter(it => !it.grade).map((it): Task => ({
    id: it.study_uid, rank: 'urgent', title: t('taskQuality'), subject: patientIn(it), since: it.checked,
    detail: joined(studyOf(it), ...it.findings.filter(found => found.severity === 'fail').slice(0, 1).map(found => textOf(found))),
    open: { dialog: close => <StudyDialog first={it} onClose={close} /> },
  }));
  const isCut = hasMore(query.data);
  return { query, tasks, isCut, notes: isCut ? [{ text: t('homeQualityLimit'), route: 'quality' }] : [] };
}

function useAlgorithmJobs(task: Schema['AlgorithmTask']): Work {
  const { t } = useText();
  const query = useList(`jobs/${task}`, () => call(api.GET(task === 'quality' ? '/quality/algorithm-results/pages' : '/algorithm-results/pages', FIRST)), POLLED);
  const tasks = query.data?.items.map((it): Task => {
    const isSuspected = it.flagged && task === 'diagnosis';
    return {
      id: `${it.study_uid}/${it.job}`, rank: isSuspected ? 'emergency' : 'later', title: t('taskAlgorithm'), subject: patientIn(it), detail: it.description,
      since: it.created, tags: isSuspected && <span className="tag alarm">{t('aiSuspected')}</span>,
      open: { dialog: close => <Dialog title={patientIn(it)} width={720} onClose={close}><AlgorithmCard task={task} study={it.study_uid} /></Dialog> },
    };
  });
  return { query, tasks, isCut: hasMore(query.data) };
}

function usePeerReviews(): Work {
  const { t } = useText();
  const query = useList('peer-reviews', () => call(api.GET('/peer-review/assignments/pages', BACKGROUND)));
  const isOwn = (it: Assignment) => (it.incoming ? it.state === 'open' : needsRectification(it));
  const tasks = query.data?.items.filter(isOwn).map((it): Task => {
    const [List, title] = it.incoming ? [Incoming, t('taskPeerReview')] : [Outgoing, t('toRectify')];
    return {
      id: `${it.id}/${it.incoming}`, rank: it.rectification?.overdue ? 'urgent' : 'routine', title, subject: titleOf(it),
      detail: it.rectification ? joined(t('dueOn', { date: it.rectification.due }), it.finding?.problem) : it.holder_name,
      since: it.finding?.time, due: it.incoming ? it.expires : undefined,
      open: { dialog: close => <Dialog title={title} width={1100} onClose={close}><List rows={[it]} onChanged={async () => close()} /></Dialog> },
    };
  });
  // Open work comes first.
  return { query, tasks, isCut: hasMore(query.data) && query.data?.items.slice(-1).some(it => it.state === 'open' || needsRectification(it)) };
}

function useMisses(): Work {
  const { t, term } = useText();
  const query = useList('misses', () => call(api.POST('/report-data/search', { ...FIRST, body: { list: 'misses' } })));
  const tasks = query.data?.items.map((it): Task => ({
    id: it.case.id, rank: 'routine', title: t('diagnosisTask'), subject: patientIn(it.case), since: it.outcome?.time, verb: 'view',
    detail: joined(studyOf(it.case), it.outcome && term('diagnosisVerdict', it.outcome.verdict)),
    open: { dialog: close => <Dialog title={t('diagnosisTask')} width={1100} onClose={close}><ReportRows rows={[it]} onChanged={async () => close()} /></Dialog> },
  }));
  return { query, tasks, isCut: !!query.data?.next };
}

function useMappings(): Work {
  const { t } = useText();
  const query = useList('mappings', () => call(api.GET('/recognition/mappings', BACKGROUND)));
  const tasks = query.data?.unmapped.map((it): Task => ({
    id: `${it.site}/${it.modality}/${it.text}/${it.doubt}`, rank: 'later', title: t('taskMapping'), subject: <code>{joined(it.modality, it.text || t('withoutDescription'))}</code>,
    open: { dialog: close => <MappingDialog subject={it} onMapped={query.refetch} onClose={close} /> },
  }));
  return { query, tasks, isCut: query.data?.truncated || query.data?.scanning };
}

function useHeldSeries(): Work {
  const { t, term } = useText();
  const query = useList('held-series', () => call(api.GET('/deidentified/reviews', FIRST)));
  const tasks = query.data?.items.map((it): Task => ({
    id: `${it.study}/${it.group}`, rank: 'later', title: t('taskCopy'), subject: joined(term('copyUsage', it.usage), it.modality), since: it.since,
    open: { dialog: close => <SeriesReview series={it} onClose={close} /> },
  }));
  return { query, tasks, isCut: hasMore(query.data) };
}

function useCopyAdvisories(): Work {
  const { t, term } = useText();
  const query = useList('copy-advisories', () => call(api.GET('/deidentified/advisories', FIRST)));
  const tasks = query.data?.items.filter(it => !it.decided_by).map((it): Task => ({
    id: `${it.usage}/${it.id}`, rank: 'routine', title: t('advisoryTask'), subject: joined(term('copyUsage', it.usage), it.title),
    open: { dialog: close => <AdvisoryDecision advisory={it} onClose={close} /> },
  }));
  // The undecided come first.
  return { query, tasks, isCut: hasMore(query.data) && tasks?.length === query.data?.items.length };
}

export const STUDIES: Source[] = [
  { page: 'reception', roles: ['nurse', 'technologist', 'registrar'], useWork: useBookings },
  { page: 'screening', roles: ['nurse', 'technologist'], useWork: useDangers },
  { page: 'identity', useWork: useIdentities },
  { page: 'captures', roles: ['technologist', 'registrar'], useWork: useCaptures },
  { page: 'quality', roles: ['technologist', 'quality-reviewer'], useWork: useFailedStudies },
  { page: 'quality', roles: ['quality-reviewer'], useWork: () => useAlgorithmJobs('quality') },
  { page: 'algorithm-results', roles: ['radiologist'], feature: 'algorithms', useWork: () => useAlgorithmJobs('diagnosis') },
  { page: 'peer-review', useWork: usePeerReviews },
  { page: 'report-data', feature: 'consultations', useWork: useMisses },
  { page: 'mapping', roles: ['quality-reviewer'], useWork: useMappings },
  { page: 'copy-review', roles: ['radiologist', 'privacy-officer'], useWork: useHeldSeries },
  { page: 'copy-review', permission: 'research-approval', useWork: useCopyAdvisories },
];
