// Puts a meeting's minutes and key images into the report. The node adds the attendance when it issues the report.
import { keepPreviousData, useQuery, useQueryClient } from '@tanstack/react-query';
import { Button } from 'antd';
import { useEffect } from 'react';
import { api, BACKGROUND, call } from '../../../api/client';
import type { Case } from '../../../api/consultation';
import { Notice } from '../../../components/feedback';
import { useText } from '../../../i18n';
import type { Draft } from '../draft';
import { marksOf } from '../marks';
import { type MeetingRecord, useMeetingRecord } from './state';

/** What signing the saved draft would warn of. */
function useChangedMinutes(id: string, { state: { saved: text } }: Draft, record?: MeetingRecord) {
  const { language } = useText();
  const { data = [] } = useQuery({
    queryKey: ['changed-minutes', id, text, record?.minutes.map(it => [it.id, !it.struck])],
    queryFn: () => call(api.POST('/consultations/{id}/report-checks', { params: { path: { id } }, body: { text, viewed: true }, ...BACKGROUND })),
    enabled: !!record?.minutes.length,
    placeholderData: keepPreviousData,
    gcTime: 0,
  });
  return data.filter(it => it.kind === 'minutes').map(it => (language === 'zh' ? it.message_zh : it.message));
}

export function MinutesAfterSigning({ record }: { record?: MeetingRecord }) {
  const { t } = useText();
  const lines = record?.minutes.filter(it => it.after_signing).map(({ by, text }) => t('meetingMinuteBy', { name: by.name, text }));
  return !!lines?.length && <Notice type="warning" title={t('meetingAfterSigning')} lines={lines} />;
}

/** A report that nobody has begun is prefilled when the meeting is over. Any other takes a click. */
export function FromMeeting({ of, draft }: { of: Case; draft: Draft }) {
  const { t } = useText();
  const client = useQueryClient();
  const { data: record } = useMeetingRecord(of);
  const [minutes, changes] = [record?.minutes.filter(it => !it.struck) ?? [], useChangedMinutes(of.summary.id, draft, record)];
  const hasContent = !!record && minutes.length + record.marks.length > 0;

  function add(write: 'edit' | 'amend') {
    if (!record) return;
    const marks = marksOf(client, of.summary.id);
    const extended = (text: string, lines: string[]) => [text, ...lines.filter(it => !`\n${text}\n`.includes(`\n${it}\n`))].filter(Boolean).join('\n');
    const items = minutes.map(({ by, text }) => t('meetingMinuteBy', { name: by.name, text }));
    draft[write]({ impression: extended(draft.state.text.impression, items) });
    for (const { mark } of record.marks) if (marks.all.every(it => it.id !== mark.id)) marks.save(mark);
  }

  const isOver = hasContent && !record.open;
  useEffect(() => {
    if (isOver && !draft.state.revision && !Object.values(draft.state.text).some(Boolean)) add('amend');
  }, [isOver]);
  return (
    <div className="stack tight">
      {!!changes.length && <Notice type="warning" title={t('meetingMinutesChanged')} lines={changes} />}
      {hasContent && <div><Button size="small" onClick={() => add('edit')}>{t('meetingToReport')}</Button></div>}
    </div>
  );
}
