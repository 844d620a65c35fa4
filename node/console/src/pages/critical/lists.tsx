// The site's critical findings without a case: in the banner, on the home page and in the register.
import { useQuery } from '@tanstack/react-query';
import { Button, Spin } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, BACKGROUND, call } from '../../api/client';
import { RETRY_MS } from '../../api/stream';
import { TOPICS } from '../../api/topics';
import { InAlertBar } from '../../components/alert_bar';
import { Dialog } from '../../components/form';
import { PageControls, usePages } from '../../components/table';
import { Watermark } from '../../components/watermark';
import { type TextKey, useText } from '../../i18n';
import { useSession } from '../../session/state';
import { useChanges } from '../consultation/changes';
import { joined, patientIn, type Source, type Task } from '../home/work';
import { DoctorName, useDoctors } from './doctor';
import { changesOf, CorrectedTag, type Finding, FindingCard, hasEvent, RaiseDirect, retractionOf, useSteps } from './finding';

const SHOWN_MAX = 3;
/** The demand itself says these. */
const RETRACTION_TAGS: TextKey[] = ['directWithdrawnTag', 'directDisputedTag'];

/** Words what an open finding asks of the user. */
function useDemand() {
  const { t } = useText();
  return (finding: Finding): string => {
    const { actions, overdue } = finding;
    const mayAcknowledge = actions.includes('acknowledge');
    const retraction = retractionOf(finding);
    if (retraction) {
      const demand = mayAcknowledge ? 'retractionToAcknowledge' : overdue ? 'retractionTelephone' : 'retractionWaiting';
      return t(demand, { retraction: t(retraction) });
    }
    if (mayAcknowledge) return t(overdue ? 'criticalOverdue' : 'criticalToAcknowledge');
    return t(overdue ? 'directTelephone' : 'directWaiting');
  };
}

export function useOpenFindings() {
  const { isLocked, is_observer } = useSession();
  const enabled = useAbilities().may('consultations') && !isLocked && !is_observer;
  const query = useQuery({
    queryKey: [...TOPICS.findings, 'open'],
    queryFn: () => call(api.GET('/critical-findings', BACKGROUND)),
    enabled,
    refetchInterval: ({ state }) => !!state.error && RETRY_MS,
    refetchIntervalInBackground: true,
  });
  return { query, findings: (enabled && query.data?.items) || [], hasFailed: enabled && !!query.error };
}

export const FINDINGS: Source = {
  page: 'patients',
  permission: 'consultations',
  useWork() {
    const demandOf = useDemand();
    const { query, findings } = useOpenFindings();
    const open = { dialog: (close: () => void) => <Register onClose={close} /> };
    const taskOf = (finding: Finding): Task => ({
      id: finding.id, rank: 'critical', title: demandOf(finding), subject: patientIn(finding), detail: finding.examination, due: finding.due, open,
      findings: query.data?.findings?.[finding.id], tags: <CorrectedTag finding={finding} />,
    });
    return { query, tasks: findings.map(taskOf) };
  },
};

export function DirectBanner({ hasWatermark }: { hasWatermark?: boolean }) {
  const [{ t }, { findings, hasFailed }, { isInterrupted }] = [useText(), useOpenFindings(), useChanges()];
  const [isOpen, setOpen] = useState(false);
  const demandOf = useDemand();
  const doctorOf = useDoctors(findings.slice(0, SHOWN_MAX).map(finding => finding.id));
  return (
    <>
      {!!findings.length && (
        <InAlertBar count={findings.length}>
          <div className="critical-banner" role="alert" aria-label={t('criticalFinding')}>
            {findings.slice(0, SHOWN_MAX).map(it => (
              <div key={it.id} className="row spread">
                <p className="grow"><strong>{demandOf(it)}</strong> {joined(patientIn(it), it.examination)}</p>
                <DoctorName doctor={doctorOf(it.id)} />
                {changesOf(it).filter(change => !RETRACTION_TAGS.includes(change)).map(change => <strong key={change}>{t(change)}</strong>)}
                <Button size="small" onClick={() => setOpen(true)}>{t('directOpen')}</Button>
              </div>
            ))}
            {findings.length > SHOWN_MAX && <p>{t('directMore')}</p>}
            {!hasWatermark && <Watermark />}
          </div>
        </InAlertBar>
      )}
      {hasFailed && !isInterrupted && <InAlertBar count={0}><p className="alarm-state">{t('alarmsMayBeMissing')}</p></InAlertBar>}
      {isOpen && <Register onClose={() => setOpen(false)} />}
    </>
  );
}

export function RegisterButton() {
  const [{ t }, [isOpen, setOpen]] = [useText(), useState(false)];
  return (
    <>
      <Button onClick={() => setOpen(true)}>{t('directRegister')}</Button>
      {isOpen && <Register all onClose={() => setOpen(false)} />}
    </>
  );
}

function Register({ all = false, onClose }: { all?: boolean; onClose: () => void }) {
  const [{ t }, { start, dialog }, enabled] = [useText(), useSteps(), !useSession().isLocked];
  const [isRaising, setRaising] = useState(false);
  const pages = usePages<Finding>([...TOPICS.findings, all], async ({ query }) =>
    ({ ...(await call(api.GET('/critical-findings', { params: { query: { ...query, all } }, ...BACKGROUND }))), truncated: false }), { enabled, refetchInterval: false });
  const doctorOf = useDoctors(pages.rows.map(finding => finding.id));
  // What arrives on an unattended screen has not been opened.
  const ringing = useOpenFindings().findings;
  const [asked] = useState(() => (all ? [] : ringing.map(finding => finding.id)));
  const count = (...kinds: string[]) => pages.rows.filter(it => hasEvent(it, ...kinds)).length;
  const figures = { count: pages.rows.length, checked: count('agreed', 'disagreed'), agreed: count('agreed') };
  return (
    <Dialog title={t(all ? 'directRegister' : 'criticalFinding')} width={720} onClose={onClose}>
      <div className="stack">
        {all && <div><Button danger onClick={() => setRaising(true)}>{t('directRaiseUnfiled')}</Button></div>}
        {pages.query.isLoading && <Spin />}
        {pages.query.isSuccess && (all || !pages.rows.length) && <p className="muted">{all ? t('directAgreement', figures) : t('directNoneOpen')} {t('directRegisterHelp')}</p>}
        {enabled && pages.rows.map(it => <FindingCard key={it.id} finding={it} doctor={doctorOf(it.id)} isOpened={asked.includes(it.id)} onStart={start} />)}
        <PageControls pages={pages} />
      </div>
      {dialog}
      {isRaising && <RaiseDirect onClose={() => setRaising(false)} />}
    </Dialog>
  );
}
