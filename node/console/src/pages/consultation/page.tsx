// One case: its images beside the editor, and its reports, discussion and timeline.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Alert, Button, Card } from 'antd';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'react';
import { api, BACKGROUND, call } from '../../api/client';
import { type Case, caseKey, isOpenAssignment, useStep } from '../../api/consultation';
import { useContacts } from '../../api/sites';
import { Failure, Loaded, Notice } from '../../components/feedback';
import { DialogPatient } from '../../components/form';
import { useText } from '../../i18n';
import { useRoute } from '../../route';
import { useSession } from '../../session/state';
import { NewerStudy } from '../patients/newer';
import { ReferFromCase } from '../referrals/request';
import { LostReport } from '../reports/missing';
import { AlgorithmCard } from '../algorithms/results';
import { TeachFromCase } from '../teaching/adding';
import { Interruption } from './banner';
import { useIsVisible } from './changes';
import { type Comparison, nextComparison } from './comparison';
import { CriticalFindings, OutsideFindings } from './critical';
import { Discussion } from './discussion';
import { Writing } from './editor';
import { Heading } from './heading';
import { type CaseHistory, useCaseHistory } from './history';
import { Doubt } from './identity';
import { Images, ImageTools, type Show, type ShownPlace, useIsViewable, type View } from './images';
import { useMarks } from './marks';
import { Material, Question } from './material';
import { MeetingCard, PlanMeeting } from './meeting/card';
import { MinutesAfterSigning } from './meeting/report';
import { useMeeting } from './meeting/state';
import { useNextCase } from './next';
import './page.css';
import { DifferingPriors, PriorBar } from './priors';
import { Reports } from './reports';
import { Revisions } from './revisions';
import { Assignments, Vacancies } from './routing';
import { switchFocus, useShortcut, useShortcutsIn } from './shortcuts';
import { useHasSecondScreen } from './stage';
import { MaterialWanted } from './steps';
import { patientOf } from './summary';
import { CaseTimeline } from './timeline';
import { hasViewed } from './viewed';
import { useViewerChoice } from './viewer_choice';

/** As in page.css. */
const SIDE_BY_SIDE = '(min-width: 1000px)';
const NEWS = ['corrected', 'study-changed'] as const;

export function CasePage() {
  const id = useRoute().split('/')[1] ?? '';
  const query = useQuery({ queryKey: caseKey(id), queryFn: () => call(api.GET('/consultations/{id}', { params: { path: { id } }, ...BACKGROUND })) });
  useLayoutEffect(() => void window.scrollTo(0, 0), [id]);
  return (
    <Loaded query={query}>
      {of => <DialogPatient key={id} value={patientOf(of.summary)}>{of.outline ? <Outline of={of} /> : <CaseView of={of} />}</DialogPatient>}
    </Loaded>
  );
}

/** All that a hospital which routing has picked knows until its expert accepts. */
function Outline({ of }: { of: Case }) {
  const [{ t }, { withContacts }, { own, requester }] = [useText(), useContacts(), of.summary];
  const notice = !isOpenAssignment(own) ? 'outlineEnded' : own.state === 'offered' ? 'outlineOffered' : 'outlineAccepted';
  return (
    <div className="stack">
      <Heading of={of} />
      <Interruption />
      <Notice type="info" title={t(notice, { count: of.studies[0]!.objects })} />
      {of.undelivered && <Notice type="warning" title={withContacts(t('caseUndelivered'), [requester.site])} />}
      <CaseTimeline of={of} />
    </div>
  );
}

/** The study beside its best prior, if there is room. One that arrives after the reader has begun does not change the screen. */
function useFirstView(of: Case, history: CaseHistory, hasRoom: boolean): View {
  const main = of.studies[0]!.study_uid;
  const follow = (from: Comparison, hasBegun: boolean) => nextComparison(hasRoom ? of : { ...of, priors: undefined }, history, from, hasBegun);
  const [current, setCurrent] = useState(() => follow({ isWithheld: false }, false));
  const { prior, isWithheld } = follow(current, hasViewed(main));
  if (prior !== current.prior || isWithheld !== current.isWithheld) setCurrent({ prior, isWithheld });
  return useMemo(() => ({ uids: prior ? [main, prior] : [main], isPriorWithheld: isWithheld }), [main, prior, isWithheld]);
}

function CaseView({ of }: { of: Case }) {
  const { withContacts } = useContacts();
  const { t } = useText();
  const isViewable = useIsViewable(of);
  const [ownMarks, meeting, next, hasSecondScreen] = [useMarks(of), useMeeting(of), useNextCase(of.summary.id), useHasSecondScreen()];
  const [marks, presented] = [meeting.mode ? meeting.marks : ownMarks, meeting.live.followed?.studies];
  const isWriter = isOpenAssignment(of.summary.own) || of.actions.includes('correct');
  const [isWide] = useState(matchMedia(SIDE_BY_SIDE).matches);
  const isRadiologist = useSession().session.user.roles.includes('radiologist');
  const { choice, choose } = useViewerChoice(isWide);
  const usual = isWide && (isRadiologist || !!of.summary.own || of.has_meeting) ? 'full' : 'light';
  const needsOhif = hasSecondScreen || !!meeting.mode;
  const isLight = !needsOhif && (choice ?? usual) === 'light';
  const [chosen, setView] = useState<View | 'hidden'>();
  const history = useCaseHistory(of);
  const first = useFirstView(of, history, isWide || hasSecondScreen);
  const view = chosen === 'hidden' ? undefined : (chosen ?? (isWriter ? first : undefined));
  const show: Show = (uids, image, frame) => {
    meeting.live.lookAway();
    setView({ uids, image, frame, asked: Date.now() });
  };
  useEffect(() => {
    if (presented?.length && presented.join() !== view?.uids.join()) setView({ uids: presented });
  }, [presented?.join()]);
  const placeRef = useRef<ShownPlace>(null);
  function switchViewer() {
    const at = placeRef.current?.();
    // A view of the user's own would keep a prior that may yet fail.
    if (view && at && !view.isPriorWithheld) show(view.uids, { study_uid: at.study, series_uid: at.series, sop_instance_uid: at.slice.uid }, at.slice.frame);
    choose(isLight ? 'full' : 'light');
  }
  useShortcutsIn(document);
  useShortcut('F2', switchFocus);
  useShortcut('F8', next?.open);
  const hasImages = view?.uids.every(isViewable);
  const isAssigned = isOpenAssignment(of.summary.own);
  const isSigned = of.reports.some(report => report.signer);
  // Whoever has nothing to write has come for the signed report.
  const isAnswered = !isAssigned && isSigned;
  const experts = !!of.assignments.length && <Card size="small" title={t('assignedExperts')}><Assignments of={of} /></Card>;
  const offers = <><ReferFromCase of={of} /><TeachFromCase of={of} /></>;
  const brief = (
    <div className="case-brief stack tight">
      <Question of={of} />
      {history.isReader && <PriorBar of={of} history={history} />}
    </div>
  );
  return (
    <div className={hasImages ? `case reading ${hasSecondScreen ? 'apart' : ''}` : 'case'}>
      <Heading of={of} offers={!isAssigned && offers} />
      <div className="case-notices stack tight" role="group" aria-label={t('caseNotices')} tabIndex={0}>
        <Interruption />
        {of.summary.alerts.includes('critical-undelivered') && <Notice type="error" title={withContacts(t('criticalUndelivered'), [of.summary.requester.site])} />}
        <CriticalFindings of={of} />
        {!isSigned && <OutsideFindings of={of} />}
        <Doubt of={of} />
        {!isSigned && <LostReport study={of.studies[0]!.study_uid} isReader={isAssigned || isRadiologist} />}
        <MaterialWanted of={of} />
        <News of={of} />
        <MinutesAfterSigning record={meeting.record} />
        <Vacancies of={of} />
        {of.concealed && <Notice type="info" title={t('patientConcealed')} />}
        {of.opt_out_unchecked && <Notice type="warning" title={t('caseOptOutUnchecked')} />}
        {of.undelivered && <Notice type="warning" title={withContacts(t('caseUndelivered'), of.outgoing ? of.assignments.map(it => it.expert.site) : [of.summary.requester.site])} />}
        <NewerStudy uid={of.studies[0]!.study_uid} history={history.studies} />
        <DifferingPriors of={of} among={of.studies} />
      </div>
      {view && hasImages && <Images {...{ of, view, marks, isLight, placeRef }} next={next?.studies} />}
      <div className="case-side">
        <div className="case-lead stack">
          {!isAnswered && brief}
          {view && hasImages && (
            <ImageTools {...{ of, view, marks, isLight, show }} onSwitch={needsOhif ? undefined : switchViewer} onClose={() => setView('hidden')} />
          )}
          <MeetingCard {...{ of, meeting, show }} />
          <Writing of={of} onSigned={next?.open} />
          {isAssigned ? <div className="row case-offers">{offers}</div> : <Reports of={of} />}
        </div>
        <div className="case-more stack">
          {isAssigned ? <Reports of={of} /> : <Revisions of={of} isOpen />}
          {!isAssigned && experts}
        </div>
        <div className="case-aside stack">
          {isAnswered && brief}
          {of.outgoing && <AlgorithmCard task="diagnosis" study={of.studies[0]!.study_uid} />}
          <Material {...{ of, history, show }} />
          {!meeting.record && <PlanMeeting of={of} meeting={meeting} />}
          <Discussion of={of} show={show} />
          {isAssigned && experts}
        </div>
        <div className="case-timeline"><CaseTimeline of={of} /></div>
      </div>
    </div>
  );
}

/** Opening the case marks its news as seen. Later news waits for a click, because the page may be unattended. */
function News({ of }: { of: Case }) {
  const { t, term } = useText();
  const take = useStep(of.summary.id);
  const { mutate, error, isPending } = useMutation({ mutationFn: () => take({ action: 'seen' }) });
  const [atOpening] = useState(of.summary.alerts);
  const [wasShown, setShown] = useState(false);
  const [isVisible, { isLocked }] = [useIsVisible(), useSession()];
  const hasNews = of.actions.includes('seen');
  // The report has its own warning about a changed study.
  const isToldByReport = of.reports.some(report => report.study_changed && !report.superseded);
  const news = NEWS.filter(kind => (atOpening.includes(kind) || of.summary.alerts.includes(kind)) && !(kind === 'study-changed' && isToldByReport));
  useEffect(() => {
    if (wasShown || !isVisible || isLocked) return;
    setShown(true);
    if (hasNews) mutate();
  }, [isVisible, isLocked]);
  return (
    <>
      {news.map(kind => <Notice key={kind} type="warning" title={term('caseNews', kind)} />)}
      {hasNews && wasShown && !isPending && (
        <Alert type="info" showIcon title={t('caseHasNews')} action={<Button size="small" onClick={() => mutate()}>{t('markSeen')}</Button>} />
      )}
      <Failure error={error} />
    </>
  );
}
