// Puts a meeting's attendance, minutes and key images into the report.
import { useQueryClient } from '@tanstack/react-query';
import { Button } from 'antd';
import { useEffect } from 'react';
import type { Case } from '../../../api/consultation';
import { useText } from '../../../i18n';
import type { Draft } from '../draft';
import { marksOf } from '../marks';
import { useMeetingRecord } from './state';

/** A report that nobody has begun is prefilled when the meeting is over. Any other takes a click. */
export function FromMeeting({ of, draft }: { of: Case; draft: Draft }) {
  const [{ t, language }, client, { data: record }] = [useText(), useQueryClient(), useMeetingRecord(of)];
  const hasContent = !!record && record.minutes.length + record.marks.length > 0;

  function add() {
    if (!record) return;
    const [{ impression, advice }, marks] = [draft.state.text, marksOf(client, of.summary.id)];
    const names = new Set(record.attendance.map(({ person }) => t('meetingAttendee', { name: person.name, site: person.site_name })));
    const attendance = names.size ? [t('meetingAttendedBy', { names: [...names].join(language === 'zh' ? '、' : ', ') })] : [];
    const extended = (text: string, lines: string[]) => [text, ...lines.filter(it => !`\n${text}\n`.includes(`\n${it}\n`))].filter(Boolean).join('\n');
    draft.edit({ impression: extended(impression, record.minutes.map(it => it.text)), advice: extended(advice ?? '', attendance) });
    for (const { mark } of record.marks) if (marks.all.every(it => it.id !== mark.id)) marks.save(mark);
  }

  const isOver = hasContent && !record.open;
  useEffect(() => {
    if (isOver && !draft.state.revision && !Object.values(draft.state.text).some(Boolean)) add();
  }, [isOver]);
  return hasContent && <div><Button size="small" onClick={add}>{t('meetingToReport')}</Button></div>;
}
