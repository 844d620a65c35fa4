// One referral: its letter, its studies, and the answers.
import { useQuery } from '@tanstack/react-query';
import { Button, Card } from 'antd';
import { useEffect, useRef, useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { useContacts } from '../../api/sites';
import { Loaded, Notice } from '../../components/feedback';
import { ExaminationLine, ReportView, sectionsFrom } from '../../components/report';
import { ReportText } from '../../components/report_text';
import { formatDate, formatMinute } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { useRoute } from '../../route';
import { useSession } from '../../session/state';
import { Fetching } from '../consultation/images';
import { studyOf } from '../consultation/summary';
import { PatientBanner } from '../patients/person';
import { openViewer } from '../patients/viewer';
import { ReportsDialog } from '../reports/reading';
import { ReferralScreening } from '../screening/panels';
import { Booking } from './booking';
import { appointmentOf, isPressing, POLL_MS, type Referral, REFERRALS, type Study, Tags, TelephonePatient } from './parts';
import { Steps } from './steps';

export function ReferralPage() {
  const id = useRoute().split('/')[1] ?? '';
  const query = useQuery({
    queryKey: [REFERRALS, 'one', id],
    queryFn: () => call(api.GET('/patient-referrals/{id}', { params: { path: { id } }, ...BACKGROUND })),
    refetchInterval: POLL_MS,
    enabled: !useSession().isLocked,
  });
  return <Loaded query={query}>{of => <ReferralView key={id} of={of} />}</Loaded>;
}

function ReferralView({ of }: { of: Referral }) {
  const { withContacts } = useContacts();
  const { t, term } = useText();
  const { summary } = of;
  // A slot that was released or missed must not look like an appointment.
  const steps = of.steps.filter(it => !(it.appointment && summary.slot && !summary.appointment));
  const result = steps.find(step => step.state === 'completed');
  return (
    <>
      <PatientBanner patient={summary.patient} own={summary.person} statements={[]}><Tags of={summary} /></PatientBanner>
      {summary.undelivered && <Notice type="error" title={withContacts(t('referralUndeliveredHelp'), [summary.outgoing ? summary.to ?? '' : summary.by.site])} lines={[term('undeliveredCause', summary.undelivered)]} />}
      {summary.in_doubt && <Notice type="error" title={t('referralDoubtHelp')} />}
      {summary.news?.map((it, index) => (
        <Notice
          key={index} type={isPressing(it) ? 'error' : 'info'} title={term('bookingNews', it.kind)}
          lines={[...(it.due ? [t('slotFollowUpDue', { date: formatDate(it.due) })] : []), term('bookingNewsHelp', it.kind)]}
        />
      ))}
      {of.concealed && <Notice type="info" title={t('patientConcealed')} />}
      {of.opt_out_unchecked && <Notice type="warning" title={t('caseOptOutUnchecked')} />}
      {!!summary.withdrawn && <Notice type="warning" title={t('referralWithdrawn', { count: summary.withdrawn })} />}
      {(['cancelled', 'declined'].includes(summary.state) || summary.slot === 'unbooked') && <TelephonePatient of={of} />}
      {result && <Answer of={result} />}
      <Studies of={of} title="referralNewStudies" studies={of.studies.filter(study => !study.prior)} />
      {!of.concealed && <ReferralScreening id={summary.id} performer={summary.to_name} />}
      <Booking of={of} />
      <Steps of={of} />
      {steps.map((it, index) => it !== result && <Answer key={index} of={it} isReplaced={steps.findIndex(({ state }) => state === it.state) < index} />)}
      <Card size="small" title={term('referralKind', summary.kind)}>
        <div className="stack tight">
          <strong>{summary.by.site_name} → {summary.to_name} · {summary.wanted}</strong>
          <Reason of={of} />
          <p>{t('referralDate')} {formatDate(summary.date)}</p>
          <p className="muted">{[summary.by.name, of.phone, t('referralSentAt', { time: formatMinute(summary.sent) })].filter(Boolean).join(' · ')}</p>
          {summary.outgoing && of.consultation && <a href={`#/consultation/${of.consultation}`}>{t('referralCase')}</a>}
        </div>
      </Card>
      <Studies of={of} title="referralStudies" studies={of.studies.filter(study => study.prior)} />
    </>
  );
}

/** The text may quote a study that is no longer this patient's. It is then kept for the record, but not shown unasked. */
function Reason({ of: { reason, summary } }: { of: Referral }) {
  const { t } = useText();
  if (!reason || !(summary.withdrawn || summary.in_doubt)) return <ReportText text={reason} />;
  return (
    <>
      <Notice type="warning" title={t('referralReasonOutdated')} />
      <details className="muted"><summary>{t('referralReasonOriginal')}</summary><ReportText text={reason} /></details>
    </>
  );
}

function Answer({ of, isReplaced }: { of: Schema['ReferralStep']; isReplaced?: boolean }) {
  const { t, term } = useText();
  const isResult = of.state === 'completed';
  return (
    <Card size="small" title={<>{term('referralState', of.state)} {isReplaced && <span className="tag alarm">{t('referralReplaced')}</span>}</>}>
      <div className={isReplaced ? 'stack tight muted' : 'stack tight'}>
        {isResult ? <ReportView sections={sectionsFrom({ impression: of.text, advice: of.advice })} headings={{ impression: 'referralResult', advice: 'referralAdvice' }} />
          : <p className="written">{of.appointment ? appointmentOf(of.appointment) : of.text}</p>}
        {isResult && !of.text && <p>{t('referralResultLost')}</p>}
        <p className="muted">{of.by.name} · {of.by.site_name} · {t('referralAnsweredAt', { time: formatMinute(of.time) })}</p>
      </div>
    </Card>
  );
}

function Studies({ of, title, studies }: { of: Referral; title: TextKey; studies: Study[] }) {
  const { t } = useText();
  if (!studies.length) return null;
  return (
    <Card size="small" title={t(title)}>
      <div className="stack tight">{studies.map(study => <StudyRow key={study.holder + study.study_uid} of={of} study={study} />)}</div>
    </Card>
  );
}

function StudyRow({ of: { summary: { id, outgoing }, may_fetch }, study }: { of: Referral; study: Study }) {
  const { t } = useText();
  const [wanted, setWanted] = useState<'images' | 'reports'>();
  // A fetch that ends after the page was left must not open this patient's images over another's page.
  const isShown = useRef(false);
  useEffect(() => {
    isShown.current = true;
    return () => void (isShown.current = false);
  }, []);

  function view() {
    setWanted(undefined);
    if (isShown.current) openViewer([study.study_uid]);
  }

  const fetchWhole = () => call(api.POST('/consultations/{id}/fetches', { params: { path: { id } }, body: { study: study.study_uid } }));
  const isOpen = study.here || may_fetch;
  const examination = { date: study.study_date, hospital: study.holder_name };
  // The letter's studies are the prior ones.
  const hereLabel = study.prior === outgoing ? 'referralOwnStudy' : 'referralHere';
  return (
    <>
      <div className="row">
        <ExaminationLine of={examination}>{studyOf(study)}</ExaminationLine>
        <span className="tag">{t(study.here ? hereLabel : isOpen ? 'referralNotHere' : 'referralAccessEnded')}</span>
        <Button size="small" type="primary" disabled={!isOpen} onClick={() => setWanted('reports')}>{t('referralReports')}</Button>
        <Button size="small" disabled={!isOpen} onClick={() => (study.here ? view() : setWanted('images'))}>{t('referralImages')}</Button>
      </div>
      {wanted === 'images' && <Fetching id={id} study={study} onViewable={view} />}
      {wanted === 'reports' && (
        <ReportsDialog
          title={studyOf(study)}
          examination={examination}
          query={{ study: study.study_uid, purpose: 'consultation' }}
          prepare={study.here ? undefined : fetchWhole}
          onClose={() => setWanted(undefined)}
        />
      )}
    </>
  );
}
