// The work of the officers, the administrator, researchers and the regulator.
import { api, BACKGROUND, call } from '../../api/client';
import { Said } from '../../components/feedback';
import { Dialog } from '../../components/form';
import { Person } from '../../components/people';
import { Readable } from '../../components/technical';
import { formatId, formatName } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { useStatus } from '../admin/findings';
import { Proposals } from '../admin/members';
import { ReviewDialog, useUnreviewed } from '../break_glass/reviews';
import { useAccessReview } from '../break_glass/self_declared';
import { siteArea } from '../oversight/figures';
import { Proposal } from '../policies/page';
import { Application, stageOf, useApplications } from '../research/approval';
import { OwnProject, useProjects } from '../research/page';
import { Review } from '../retention';
import { Decision, useExports } from '../security/bulk_exports';
import { Contracts } from '../setup/contracts';
import { ControlDialog, FindingDialog } from './remedies';
import { counted, hasMore, joined, type Source, type Task, useList, type Work } from './work';

function useEmergencies(): Work {
  const [{ t }, query] = [useText(), useUnreviewed()];
  const tasks = query.data?.items.map((it): Task => ({
    id: `${it.id}/${it.is_incoming}`, rank: it.is_overdue ? 'urgent' : 'routine', title: t('taskReview'), due: it.review_due,
    subject: joined(formatName(it.studies[0]?.patient_name ?? ''), formatId(it.patient[0] ?? '')), detail: joined(it.requester_name, it.reason),
    open: { dialog: close => <ReviewDialog shown={it} onReviewed={close} onClose={close} /> },
  }));
  return { query, tasks, isCut: hasMore(query.data) };
}

function useUnusualAccess(): Work {
  const { t } = useText();
  const query = useAccessReview();
  const { users = [], hospitals = [] } = query.data ?? {};
  const common = { rank: 'urgent', verb: 'view', open: { route: 'reviews' } } as const;
  const ofUsers = users.filter(row => row.is_alerted).map((row): Task => ({
    ...common, id: `user/${row.day}/${row.user}`, title: t('taskSelfDeclared'), subject: <Person login={row.user} />,
    detail: joined(row.day, t('patientsLookedAt', { count: row.patients.length })),
  }));
  const ofHospitals = hospitals.map((row): Task => ({
    ...common, id: `hospital/${row.day}/${row.requester}`, title: t('taskUnusualVolume'), subject: row.requester_name,
    detail: joined(row.day, t('volumeAgainstUsual', { count: row.patients, usual: row.usual_patients })),
  }));
  return { query, tasks: [...ofUsers, ...ofHospitals] };
}

function useExportWork(): Work {
  const [{ t, term }, query] = [useText(), useExports()];
  const tasks = query.data?.items.filter(it => it.state === 'pending' && it.may_decide).map((it): Task => ({
    id: it.id, rank: 'routine', title: t('taskExport'), subject: <Person login={it.user} />, detail: term('bulkKind', it.kind), since: it.requested,
    open: { dialog: close => <Decision request={it} onClose={close} /> },
  }));
  return { query, tasks, isCut: hasMore(query.data) };
}

function usePlans(): Work {
  const [{ t }, { name }] = [useText(), useSession().session.user];
  const query = useList('plans', () => call(api.GET('/deletion-plans', BACKGROUND)));
  const tasks = query.data?.items.filter(it => it.state === 'preview' && it.items && !it.approvers.includes(name)).map((it): Task => ({
    id: it.id, rank: 'later', title: t('taskPlan'), subject: <Person login={it.by} />, detail: it.reason, since: it.time,
    open: { dialog: close => <Review plan={it} onClose={close} /> },
  }));
  return { query, tasks, isCut: hasMore(query.data) };
}

function useApplicationWork(): Work {
  const [{ t }, query] = [useText(), useApplications()];
  const tasks = query.data?.filter(it => stageOf(it) === 'pending').map((it): Task => ({
    id: it.id, rank: 'routine', title: t('taskApplication'), subject: it.title, detail: it.site_name,
    open: { dialog: close => <Dialog title={t('taskApplication')} width={900} onClose={close}><Application project={it} onDecided={close} /></Dialog> },
  }));
  return { query, tasks };
}

function RecalledProject({ id }: { id: string }) {
  const { data, refetch } = useProjects();
  return data?.filter(it => it.id === id).map(it => <OwnProject key={id} project={it} reload={() => void refetch()} />);
}

function useResearchRecalls(): Work {
  const [{ t }, query] = [useText(), useProjects()];
  const tasks = query.data?.filter(it => it.recalled).map((it): Task => ({
    id: it.id, rank: 'urgent', title: t('taskResearchRecall'), subject: it.title, detail: t('researchRecalled', { count: it.recalled }),
    since: new Date(it.last_recall_ms).toISOString(),
    open: { dialog: close => <Dialog title={t('taskResearchRecall')} width={900} onClose={close}><RecalledProject id={it.id} /></Dialog> },
  }));
  return { query, tasks };
}

function useFindings(): Work {
  const [{ t }, query] = [useText(), useStatus()];
  const tasks = query.data?.findings?.map((it, index): Task => ({
    id: `${it.code}/${index}`, rank: it.severity === 'error' ? 'emergency' : 'routine', title: t(it.severity === 'error' ? 'taskFault' : 'taskWarning'),
    detail: <Said text={it.text} />, open: { dialog: close => <FindingDialog finding={it} onClose={close} /> },
  }));
  return { query, tasks };
}

function useContracts(): Work {
  const { t, terms } = useText();
  const query = useList('contracts', () => call(api.GET('/contracts', BACKGROUND)));
  const tasks = query.data?.filter(it => it.stage === 'awaits-us').map((it): Task => ({
    id: it.contract, rank: 'routine', title: t('taskContract'), subject: joined(...it.between), detail: terms('purpose', it.purposes),
    open: { dialog: close => <Dialog title={t('taskContract')} width={1100} onClose={close}><Contracts only={it.contract} /></Dialog> },
  }));
  return { query, tasks };
}

function usePolicyProposals(): Work {
  const { t, term } = useText();
  const query = useList('policies', () => call(api.GET('/policies', BACKGROUND)));
  const proposals = query.data?.is_core ? query.data.proposals : [];
  const tasks = proposals.filter(it => !it.is_approved_here && !it.fault).map((it): Task => {
    const hasRival = proposals.some(other => other !== it && other.name === it.name && other.site === it.site);
    return {
      id: it.id, rank: 'routine', title: t('taskProposal'), subject: term('document', it.name), detail: it.note, since: it.proposed,
      open: { dialog: close => <Dialog title={t('taskProposal')} width={900} onClose={close}><Proposal proposal={it} isCore hasRival={hasRival} onChanged={close} /></Dialog> },
    };
  });
  return { query, tasks };
}

function useMemberProposals(): Work {
  const [{ t }, own] = [useText(), useStatus().data?.name ?? ''];
  const query = useList('members', () => call(api.GET('/members', BACKGROUND)));
  const tasks = query.data?.proposals.map((it): Task => ({
    id: it.id, rank: 'routine', title: t('taskProposal'), subject: t('members'), detail: <Said text={it.coded_what ?? it.what} />,
    // It stays listed, because a change may need a repeated approval.
    ...(it.approved_by.includes(own) && { rank: 'later', verb: 'view', tags: <span className="tag good">{t('taskApprovedHere')}</span> }),
    open: { dialog: close => <Dialog title={t('taskProposal')} width={1100} onClose={close}><Proposals proposals={[it]} reload={query.refetch} onApproved={close} /></Dialog> },
  }));
  return { query, tasks };
}

function useControls(): Work {
  const { t, term } = useText();
  const query = useList('controls', () => call(api.GET('/security/controls', BACKGROUND)));
  const tasks = query.data?.items.filter(it => !it.is_met).map((it): Task => ({
    id: it.control, rank: 'later', title: t('taskControl'), subject: term('control', it.control), detail: <Readable text={term('controlRemedy', it.control)} />, verb: 'view',
    open: { dialog: close => <ControlDialog of={it} onClose={close} /> },
  }));
  return { query, tasks };
}

function useOversight(): Work {
  const { language } = useText();
  const query = useList('oversight', () => call(api.GET('/oversight', BACKGROUND)));
  const { findings = [], finding_kinds = [], month = '' } = query.data ?? {};
  const tasks = findings.map((it, index): Task => ({
    id: `${it.site}/${index}`, rank: it.kind === 'contradiction' ? 'urgent' : 'routine', verb: 'view',
    title: finding_kinds.find(kind => kind.code === it.kind)?.name[language] ?? '', subject: it.site_name, detail: it.text[language],
    open: { route: `oversight?${new URLSearchParams({ area: siteArea(it.site), month })}` },
  }));
  return { query, tasks };
}

export const OFFICES: Source[] = [
  counted('reviews', useEmergencies),
  { page: 'reviews', useWork: useUnusualAccess },
  counted('bulk-exports', useExportWork),
  counted('research-approval', useApplicationWork),
  counted('research', useResearchRecalls),
  { page: 'retention', useWork: usePlans },
  { page: 'health', useWork: useFindings },
  { page: 'setup', useWork: useContracts },
  { page: 'policies', permission: 'security', useWork: usePolicyProposals },
  { page: 'members', useWork: useMemberProposals },
  { page: 'security', permission: 'security', useWork: useControls },
  { page: 'oversight', roles: ['regulator'], useWork: useOversight },
];
