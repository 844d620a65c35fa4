// Everything that happened in a case, oldest first.
import { Card } from 'antd';
import type { Schema } from '../../api/client';
import { type Case, readingStateOf } from '../../api/consultation';
import { isUid } from '../../components/studies';
import { formatDate, formatMinute, formatTime } from '../../format';
import { useText } from '../../i18n';
import { studyOf, usePersonName } from './summary';

/** A call's detail is who was told, and then its time in UTC. */
const CALL_TIME = /[\d-]+T[\d:.]+Z(?=\)$)/;

/** The node's note that a critical finding was withdrawn has the report's version as its detail. */
export const hasWithdrawnFinding = ({ timeline }: Case, version?: number | null) =>
  timeline.some(({ kind, detail }) => kind === 'note' && detail === String(version));

export function CaseTimeline({ of }: { of: Case }) {
  const { t, term } = useText();
  const nameOf = usePersonName();

  /** A reservation that a colleague takes is logged as an automatic decline. */
  function worded(event: Schema['CaseEvent']): Schema['CaseEvent'] {
    const isReleased = event.kind === 'declined' && of.assignments.some(it => it.number === event.assignment && it.released);
    return isReleased ? { ...event, kind: 'assignment-ended', detail: null } : event;
  }

  function particulars({ kind, detail, assignment: number, by }: Schema['CaseEvent']) {
    const assignment = of.assignments.find(it => it.number === number);
    const study = of.studies.find(it => it.study_uid === detail);
    const group = kind === 'reported' ? 'reportStatus' : kind === 'declined' ? 'exclusion' : undefined;
    if (kind === 'report-withdrawn') return [t('versionNumber', { version: detail ?? '' })];
    if (kind === 'note') return [];
    if (kind === 'declined' && detail === 'images-missing') return [t('declinedImagesMissing')];
    if (kind === 'declined' && detail === 'images-resent') return [t('declinedImagesResent')];
    if (kind === 'phoned') return [detail?.replace(CALL_TIME, time => formatMinute(time))];
    return [
      assignment && !by && nameOf(assignment.expert),
      assignment && kind === 'assigned' && term('duty', assignment.duty),
      assignment && kind === 'assignment-ended' && term('readingState', readingStateOf(assignment)),
      study ? `${formatDate(study.study_date)} ${studyOf(study)}` : detail && group ? term(group, detail) : !isUid(detail ?? '') && detail,
    ];
  }

  return (
    <Card size="small" role="region" aria-label={t('caseTimeline')} title={t('caseTimeline')}>
      <ol className="entries events">
        {of.timeline.map(worded).map((it, index) => (
          <li key={index}>
            <time className="muted">{formatTime(it.time)}</time>
            <div>
              <p><strong>{it.kind === 'note' && it.recorded ? t('noteRecorded') : term('caseEvent', it.kind)}</strong> {particulars(it).filter(Boolean).join(' · ')}</p>
              {it.text && <p className="written">{it.text}</p>}
              <p className="muted small">{it.by ? nameOf(it.by) : t('automatic')}</p>
            </div>
          </li>
        ))}
      </ol>
    </Card>
  );
}
