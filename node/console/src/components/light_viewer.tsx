// The light viewer (light/) in the console. It says what a study lacks, and drops the images when the study closes.
import { type Ref, useEffect, useImperativeHandle, useLayoutEffect, useRef, useState } from 'react';
import { joined } from '../../light/elements';
import { Frames } from '../../light/frames';
import type { Source } from '../../light/source';
import { type Place, Viewer } from '../../light/viewer';
import type { Schema } from '../api/client';
import { causeOf } from '../api/image_failure';
import { failureOf, type Outline, pixelsOf, statusOf } from '../api/pixels';
import { type Watched, watchStudy } from '../api/study_watch';
import { VIEWED_CHANNEL } from '../api/viewer_messages';
import { formatDate, formatName, formatTime } from '../format';
import { type TextKey, useText } from '../i18n';
import { useSession } from '../session/state';
import './light_viewer.css';
import { openFullViewer } from './viewer_state';
import { useWatermarkText } from './watermark';

const ANNOUNCE_MS = 100;
/** After these, the study is still the same patient's. */
const CORRECTIONS = ['revised', 'report-corrected', 'report-withdrawn'];

interface Props {
  /** One study, or two to compare. They must have been fetched, but may still be arriving. */
  studies: string[];
  start?: Schema['KeyImage'] & { frame?: number };
  /** Gets a function that gives the image on the screen. */
  placeRef?: Ref<() => Place | undefined>;
  /** Given if the viewer covers the page. It then has a title bar, and takes the keyboard. */
  onClose?: () => void;
}

function reasonOf(error: unknown): TextKey {
  const cause = causeOf(failureOf(error));
  // OHIF decodes some formats that the node does not.
  return cause === 'lightUnsupported' ? 'lightUndecodable' : cause;
}

function sourceOf(study: string, outline: Outline, { t, term }: ReturnType<typeof useText>): Source {
  const unit = (['Y', 'M', 'W', 'D'] as const).find(it => outline.age.endsWith(it));
  const time = /^(\d\d):?(\d\d)/.exec(outline.study_time)?.slice(1).join(':') ?? '';
  const age = unit && t(`lightAge-${unit}`, { count: parseInt(outline.age, 10) });
  return {
    ...pixelsOf(study),
    patient: joined([formatName(outline.patient_name), outline.sex && term('sex', outline.sex), age, outline.patient_id]),
    description: outline.description,
    date: outline.study_date && `${formatDate(outline.study_date)} ${time}`.trim(),
    hospital: outline.hospital,
    series: outline.series.filter(it => it.images)
      .map(it => ({ ...it, count: it.images, cover: it.cover ? { uid: it.cover, frame: 1 } : undefined })),
    isArriving: outline.arrival.state !== 'complete',
    explain: error => t(reasonOf(error)),
    detail: error => failureOf(error).message,
  };
}

/** Tells the console which studies have an original on the screen. A hidden pane or tab is not viewing. */
function announceViewing(viewer: Viewer) {
  const channel = new BroadcastChannel(VIEWED_CHANNEL);
  const timer = setInterval(() => {
    for (const { stack, stage, source } of document.hidden ? [] : viewer.panes) {
      const isVisible = stage.clientWidth > 0 && getComputedStyle(stage).visibility === 'visible';
      if (isVisible && stack.shown?.picture.quality === 'original') channel.postMessage(source.uid);
    }
  }, ANNOUNCE_MS);
  return () => {
    clearInterval(timer);
    channel.close();
  };
}

/** Keeps a viewer in `host` for as long as there are outlines. */
function useMountedViewer({ studies, start, onClose }: Props, outlines: Outline[]) {
  const [text, mark] = [useText(), useWatermarkText()];
  const [host, viewer] = [useRef<HTMLDivElement>(null), useRef<Viewer>(undefined)];
  const sources = outlines.map((it, at) => sourceOf(studies[at]!, it, text)).filter(it => it.series.length);
  const identity = [text.language, ...sources.map(it => it.uid)].join();
  useLayoutEffect(() => {
    if (!sources.length) return;
    const place = start && { study: start.study_uid, series: start.series_uid, slice: { uid: start.sop_instance_uid, frame: start.frame || 1 } };
    const own = (viewer.current = new Viewer(sources, new Frames(), place));
    host.current?.append(own.draw());
    if (onClose) own.active.stage.focus();
    const stop = announceViewing(own);
    return () => {
      stop();
      own.close();
      viewer.current = undefined;
    };
  }, [identity]);
  useLayoutEffect(() => {
    viewer.current?.panes.forEach((pane, at) => Object.assign(pane.source, sources[at]));
    viewer.current?.refresh();
  }, [outlines[0], outlines[1]]);
  useLayoutEffect(() => viewer.current?.setMark(mark), [identity, mark]);
  return { host, viewer };
}

/** Fills its parent. */
export function LightViewer({ studies, ...props }: Props) {
  const { isLocked } = useSession();
  const [opening, setOpening] = useState(0);
  return isLocked ? null : <Opened key={[opening, ...studies].join()} {...props} studies={studies.slice(0, 2)} reopen={() => setOpening(opening + 1)} />;
}

function Opened({ reopen, ...props }: Props & { reopen: () => void }) {
  const { studies, onClose } = props;
  const { t, term } = useText();
  const [all, setAll] = useState(() => studies.map((): Watched => ({})));
  useEffect(() => {
    const stop = new AbortController();
    studies.forEach((study, at) => watchStudy(study, stop.signal, next => setAll(old => old.map((it, index) => (index === at ? next : it)))));
    return () => stop.abort();
  }, []);
  const closed = all.find(it => it.closed)?.closed;
  const failed = all.find(it => it.error && (!it.outline || statusOf(it.error) === 401));
  const outlines = !failed && all.every(it => it.outline) ? all.flatMap(it => it.outline ?? []) : [];
  const { host, viewer } = useMountedViewer(props, outlines);
  useImperativeHandle(props.placeRef, () => () => viewer.current?.place, []);
  return (
    <div className="light-frame" data-images>
      {onClose && (
        <div className="light-bar">
          <button type="button" className="leave" onClick={onClose}>{t('leaveViewer')}</button>
          <h2>{t('lightViewer')}</h2>
          <button type="button" disabled={!!closed} onClick={() => openFullViewer(studies, viewer.current?.place)}>{t('lightToFull')}</button>
        </div>
      )}
      {outlines.map((outline, at) => <Notices key={at} {...all[at]} study={studies[at]!} outline={outline} isDated={studies.length > 1} />)}
      {closed || failed ? (
        <div className="light-closed" role="alert">
          <h2>{t(closed ? 'lightClosed' : 'lightUnopened')}</h2>
          <p>{closed ? term('closed', closed, term('closed', 'restricted')) : t(reasonOf(failed?.error))}</p>
          {(!closed || CORRECTIONS.includes(closed)) && <button type="button" onClick={reopen}>{t('lightReopen')}</button>}
          {!closed && <samp lang="en">{failureOf(failed?.error).message}</samp>}
        </div>
      ) : !outlines.length && <p className="light-loading" role="status">{t('viewerLoading')}</p>}
      <div ref={host} className="light-host" />
    </div>
  );
}

function Notices({ study, outline, arrival, error, isDated }: Watched & { study: string; outline: Outline; isDated: boolean }) {
  const { t } = useText();
  const examined = outline.study_date ? t('examinedOn', { date: formatDate(outline.study_date) }) : t('examinedUndated');
  const date = isDated && `${examined} · `;
  const warnings = [
    arrival?.state === 'arriving' && 'lightArriving',
    arrival?.state === 'interrupted' && 'lightInterrupted',
    arrival?.deleted_in_pacs && 'lightDeleted',
    arrival?.lacks_images && 'lightLacking',
    arrival?.outgrown && 'lightOutgrown',
    arrival?.unconfirmed_since && 'lightUnconfirmed',
    !!error && 'lightUnchecked',
    !outline.series.some(it => it.images) && 'lightNoImages',
  ] as const;
  const since = arrival?.unconfirmed_since ? formatTime(arrival.unconfirmed_since) : '';
  const values = { done: arrival?.objects_here ?? 0, total: arrival?.objects_total ?? 0, since };
  const others = outline.series.flatMap(it => it.others.map(({ kind }) => ({ kind, series: it.uid })));
  return (
    <>
      {warnings.map(key => key && <p key={key} role="status" className={`light-notice ${key === 'lightInterrupted' ? 'broken' : ''}`}>{date}{t(key, values)}</p>)}
      {others.length > 0 && (
        <p className="light-others">
          {date}{t('lightOthers')}
          {[...new Set(others.map(it => it.kind))].map(kind => (
            <button key={kind} type="button" onClick={() => openFullViewer([study], others.find(it => it.kind === kind))}>
              {t(`light-${kind}`, { count: others.filter(it => it.kind === kind).length })}
            </button>
          ))}
        </p>
      )}
    </>
  );
}
