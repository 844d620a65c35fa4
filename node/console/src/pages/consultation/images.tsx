// The viewer inside a case's page, after a fetch of the studies that are not here yet.
import { useMutation, useQueryClient } from '@tanstack/react-query';
import { Button } from 'antd';
import { useEffect, useRef, useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, type Schema } from '../../api/client';
import { type Case, caseKey, isOpen, type Study } from '../../api/consultation';
import { Continuing } from '../../components/transfer';
import { useText } from '../../i18n';
import { useActivityReports } from '../../session/state';
import { RefusalNotice } from '../patients/refusal';
import { Transfer, viewerAddress } from '../patients/viewer';

/** What the viewer shows. */
export interface View {
  uids: string[];
  image?: Schema['KeyImage'];
  /** When the user asked for it. Asking again loads the viewer again, and scrolls to it. */
  asked?: number;
}

export type Show = (uids: string[], image?: Schema['KeyImage']) => void;

/** Whether the user can view a study of the case, at once or after a fetch. */
export function useIsViewable(of: Case) {
  const isAssigned = isOpen(of.summary) && ['offered', 'reading', 'awaiting-material', 'done'].includes(of.summary.own?.state ?? '');
  const mayFetch = useAbilities().may('readings') && (of.outgoing || isAssigned);
  return (uid: string) => of.studies.some(it => it.study_uid === uid && !it.withdrawn && (it.here || mayFetch));
}

function addressOf({ uids, image }: View) {
  const start = image && new URLSearchParams({ initialSeriesInstanceUID: image.series_uid, initialSOPInstanceUID: image.sop_instance_uid });
  return start ? `${viewerAddress(uids)}&${start}` : viewerAddress(uids);
}

export function Images({ of, view, onClose }: { of: Case; view: View; onClose: () => void }) {
  const { t } = useText();
  const pane = useRef<HTMLElement>(null);
  const [frame, setFrame] = useState<{ events?: Document | null }>({});
  // Scrolling through loaded images makes no request, and must still count as activity.
  useActivityReports(!!frame.events, frame.events ?? window);
  useEffect(() => {
    if (view.asked) pane.current?.scrollIntoView({ block: 'nearest' });
  }, [view]);
  // Studies that can be viewed while they arrive. One that is replaced after it has arrived is fetched again.
  const [arriving, setArriving] = useState<string[]>([]);
  useEffect(() => setArriving(uids => uids.filter(uid => of.studies.some(it => it.study_uid === uid && !it.here))), [of]);
  const missing = of.studies.find(it => view.uids.includes(it.study_uid) && !it.here && !arriving.includes(it.study_uid));
  return (
    <section ref={pane} className="images stack tight" aria-label={t('viewer')}>
      {missing ? (
        <Fetching key={missing.study_uid} id={of.summary.id} study={missing} onViewable={() => setArriving(uids => [...uids, missing.study_uid])} />
      ) : (
        <div className="frame">
          <iframe key={view.asked} title={t('viewer')} src={addressOf(view)} onLoad={event => setFrame({ events: event.currentTarget.contentDocument })} />
        </div>
      )}
      <div className="row">
        {!missing && <Button size="small" href={addressOf(view)} target="_blank" onClick={() => setTimeout(onClose)}>{t('ownWindow')}</Button>}
        <Button size="small" onClick={onClose}>{t('hideImages')}</Button>
      </div>
    </section>
  );
}

function Fetching({ id, study: { study_uid: study, holder_name }, onViewable }: { id: string; study: Study; onViewable: () => void }) {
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
