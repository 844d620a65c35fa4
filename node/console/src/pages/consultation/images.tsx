// Chooses what the viewer shows of a case, after a fetch of the studies that are not here yet.
import { useMutation, useQueryClient } from '@tanstack/react-query';
import { Button } from 'antd';
import { type Ref, useEffect, useRef, useState } from 'react';
import type { Place } from '../../../light/viewer';
import { useAbilities } from '../../abilities';
import { api, call, type Schema } from '../../api/client';
import { type Case, caseKey, isOpen, type Study, useStep } from '../../api/consultation';
import { FormDialog, TextField } from '../../components/form';
import { LightViewer } from '../../components/light_viewer';
import { Continuing } from '../../components/transfer';
import { formatDate } from '../../format';
import { useText } from '../../i18n';
import { RefusalNotice } from '../patients/refusal';
import { Transfer, viewerAddress } from '../patients/viewer';
import { MarkList, useAddToReport } from './mark_list';
import type { Marks } from './marks';
import { ShortcutHelp, useShortcut } from './shortcuts';
import { closeSecondScreen, openSecondScreen, useHasSecondScreen, useStage } from './stage';
import { patientOf, studyOf } from './summary';

/** The others are in the list of material. */
const PRIOR_BUTTONS_MAX = 3;
const STUDY_CHANGES = ['images-added', 'study-corrected'];

/** What the viewer shows. */
export interface View {
  uids: string[];
  image?: Schema['KeyImage'];
  /** Of that image, from 1. */
  frame?: number;
  /** When the user asked for it. Asking again opens the studies again, and scrolls to it. */
  asked?: number;
  /** The second study's panes are loaded, but stay blank. */
  isPriorWithheld?: boolean;
}

export type Show = (uids: string[], image?: Schema['KeyImage'], frame?: number) => void;
export type ShownPlace = () => Place | undefined;

/** Whether the user can view a study of the case, at once or after a fetch. */
export function useIsViewable(of: Case) {
  const isAssigned = isOpen(of.summary) && ['offered', 'reading', 'awaiting-material', 'done'].includes(of.summary.own?.state ?? '');
  // A reading from before the case was reopened opens nothing.
  const own = of.timeline.map(it => it.assignment).lastIndexOf(of.summary.own?.number);
  const isOver = of.summary.own?.state === 'done' && of.timeline.slice(own).some(it => it.kind === 'reopened');
  const mayFetch = useAbilities().may('readings') && (of.outgoing || of.summary.alerts.includes('meeting') || (isAssigned && !isOver));
  return (uid: string) => of.studies.some(it => it.study_uid === uid && !it.withdrawn && (it.here || mayFetch));
}

/** It differs after a change of the study, so that images that were loaded before are not taken for all of them. */
function addressOf(of: Case, { uids, image, frame, asked }: View) {
  const start = image && new URLSearchParams({ initialSeriesInstanceUID: image.series_uid, initialSopInstanceUID: image.sop_instance_uid });
  const changes = of.timeline.filter(it => STUDY_CHANGES.includes(it.kind)).length;
  return [viewerAddress(uids), start, frame && `initialFrame=${frame}`, asked && `asked=${asked}`, changes && `changes=${changes}`].filter(Boolean).join('&');
}

/** What is on the screen stays there while added images are fetched. A correction takes it away at once. */
function useAddress(of: Case, view: View, isMissing: boolean) {
  const shown = useRef<{ subject: string; address: string }>(undefined);
  const subject = [of.summary.id, ...view.uids, of.timeline.filter(it => ['study-corrected', 'study-withdrawn'].includes(it.kind)).length].join();
  if (!isMissing) shown.current = { subject, address: addressOf(of, view) };
  return shown.current?.subject === subject ? shown.current.address : undefined;
}

interface Props {
  of: Case;
  view: View;
  marks: Marks;
  isLight: boolean;
}

/** `next` is what the next case opens with. */
export function Images({ of, view, marks, isLight, next, placeRef }: Props & { next?: string[]; placeRef: Ref<ShownPlace> }) {
  const { summary } = of;
  useAddToReport(of, marks);
  useEffect(() => {
    if (view.asked) requestAnimationFrame(() => document.querySelector('.case-light, .frame')?.scrollIntoView({ block: 'nearest' }));
  }, [view]);
  // Studies that can be viewed while they arrive. One that is replaced after it has arrived is fetched again.
  const [arriving, setArriving] = useState<string[]>([]);
  useEffect(() => setArriving(uids => uids.filter(uid => of.studies.some(it => it.study_uid === uid && !it.here))), [of]);
  const missing = of.studies.find(it => view.uids.includes(it.study_uid) && !it.here && !arriving.includes(it.study_uid));
  const title = [patientOf(summary), summary.patient_id, studyOf(summary)].join(' · ');
  const address = useAddress(of, view, !!missing);
  useStage({ id: summary.id, title, marks, isPriorWithheld: view.isPriorWithheld }, isLight ? undefined : address, next?.length ? viewerAddress(next) : undefined);
  return (
    <>
      {isLight && address && (
        <div className={view.isPriorWithheld ? 'case-light withholding' : 'case-light'}>
          <LightViewer key={address} studies={view.uids} start={view.image && { ...view.image, frame: view.frame }} placeRef={placeRef} />
        </div>
      )}
      {missing && (
        <div className="case-fetch stack tight">
          <Fetching key={missing.study_uid} id={summary.id} study={missing} onViewable={() => setArriving(uids => [...uids, missing.study_uid])} />
        </div>
      )}
    </>
  );
}

interface ToolProps extends Props {
  show: Show;
  /** Changes to the other viewer. */
  onSwitch?: () => void;
  onClose: () => void;
}

export function ImageTools({ of, view, marks, isLight, show, onSwitch, onClose }: ToolProps) {
  const [{ t }, isViewable, hasSecondScreen] = [useText(), useIsViewable(of), useHasSecondScreen()];
  const main = of.studies[0]!.study_uid;
  const relevant = (of.priors?.relevant ?? []).flatMap(uid => of.studies.filter(it => it.study_uid === uid));
  const priors = [...new Set([...relevant, ...of.studies])].filter(it => it.prior && isViewable(it.study_uid) && isViewable(main));
  const following = priors[priors.findIndex(it => it.study_uid === view.uids[1]) + 1];
  useShortcut('F4', priors.length ? () => show(following ? [main, following.study_uid] : [main]) : undefined);
  return (
    <section className="image-tools" aria-label={t('viewer')}>
      <div className="row">
        {priors.slice(0, PRIOR_BUTTONS_MAX).map(it => (
          <Button key={it.study_uid} size="small" title={studyOf(it)} aria-current={it.study_uid === view.uids[1]} onClick={() => show([main, it.study_uid])}>
            {t('compareWithPrior', { date: formatDate(it.study_date) })}
          </Button>
        ))}
      </div>
      <div className="row">
        {!!priors.length && view.uids.join() !== main && <Button size="small" type="text" onClick={() => show([main])}>{t('caseStudyAlone')}</Button>}
        {hasSecondScreen
          ? <Button size="small" type="text" onClick={closeSecondScreen}>{t('thisScreen')}</Button>
          : <Button size="small" type="text" className="desktop-only" onClick={() => openSecondScreen() || marks.tell('secondScreenBlocked')}>{t('secondScreen')}</Button>}
        {onSwitch && <Button size="small" type="text" onClick={onSwitch}>{t(isLight ? 'caseFullViewer' : 'caseLightViewer')}</Button>}
        <Button size="small" type="text" onClick={onClose}>{t('hideImages')}</Button>
        <ShortcutHelp />
      </div>
      <div className="row"><MarkList marks={marks} show={show} /></div>
    </section>
  );
}

/** Access to another site's images ends with the signature. Reopening the case has that site decide on it again. */
export function CorrectWithImages({ of }: { of: Case }) {
  const { t } = useText();
  const [isViewable, take] = [useIsViewable(of), useStep(of.summary.id)];
  const [isAsking, setAsking] = useState(false);
  if (!of.actions.includes('correct') || !of.actions.includes('reopen') || isViewable(of.studies[0]!.study_uid)) return null;
  const send = ({ reason }: { reason: string }) => take({ action: 'reopen', reason }).then(() => setAsking(false));
  return (
    <div>
      <Button onClick={() => setAsking(true)}>{t('correctWithImages')}</Button>
      {isAsking && (
        <FormDialog title={t('correctWithImages')} submit="confirm" action={send} onCancel={() => setAsking(false)}>
          <TextField name="reason" label="correctionReason" extra={t('correctWithImagesHelp')} charsMax={2000} required />
        </FormDialog>
      )}
    </div>
  );
}

export function Fetching({ id, study: { study_uid: study, holder_name }, onViewable }: { id: string; study: Study; onViewable: () => void }) {
  const { t } = useText();
  const client = useQueryClient();
  const { mutate, error, isError, isSuccess } = useMutation({
    mutationFn: () => call(api.POST('/consultations/{id}/fetches', { params: { path: { id } }, body: { study, wait: 'viewable' } })),
    onSuccess() {
      onViewable();
      return client.invalidateQueries({ queryKey: caseKey(id) });
    },
  });
  useEffect(() => mutate(), []);
  if (!isError && !isSuccess) return <Transfer study={study} siteName={holder_name} />;
  return (
    <>
      {error && <><RefusalNotice error={error} /><Continuing study={study} /></>}
      <div><Button onClick={() => mutate()}>{t('retry')}</Button></div>
    </>
  );
}
