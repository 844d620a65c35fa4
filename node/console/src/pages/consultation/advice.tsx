// Shows a signer what becomes of the report's advice. A click dates or dismisses it, by writing a note into the report.
import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Button } from 'antd';
import { useEffect, useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { useFateText } from '../../components/signed_advice';
import { useText } from '../../i18n';
import type { Draft, Text } from './draft';

type Advice = Schema['ReviewedAdvice'];

const TYPING_PAUSE_MS = 300;

/** The list of advice says more than these warnings, which are for programs. */
export const isAboutAdvice = ({ kind }: Schema['ReportWarning']) => kind === 'follow-up' || kind === 'untracked';

export const reviewAdvice = (id: string, text: Text) =>
  call(api.POST('/consultations/{id}/advice-checks', { params: { path: { id } }, body: { text }, ...BACKGROUND }));

function useAfterPause(text: Text) {
  const [paused, setPaused] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setPaused(text), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [text]);
  return paused;
}

/** The node counts Unicode characters, and a string's own positions would not. */
function withNote(text: Text, { section, note_start: start, note_end: end }: Advice, note: string): Partial<Text> {
  const characters = [...(text[section] ?? '')];
  return { [section]: characters.slice(0, start).join('') + note + characters.slice(end).join('') };
}

export function AdviceList({ id, draft, text, disabled }: { id: string; draft: Draft; text: Text; disabled: boolean }) {
  const { t } = useText();
  const asked = useAfterPause(text);
  const { data: review, isPlaceholderData } = useQuery({
    queryKey: ['advice', id, asked],
    queryFn: () => reviewAdvice(id, asked),
    placeholderData: keepPreviousData,
    gcTime: 0,
  });
  if (!review?.items.length) return null;
  // A note's position holds only for the text that was reviewed.
  const isOutdated = asked !== text || isPlaceholderData;
  return (
    <ul className="advice-list" aria-label={t('adviceList')} tabIndex={0}>
      {review.items.map((advice, index) => (
        <AdviceRow key={index} advice={advice} disabled={disabled || isOutdated} onNote={note => draft.amend(withNote(review.text, advice, note))} />
      ))}
    </ul>
  );
}

function AdviceRow({ advice, disabled, onNote }: { advice: Advice; disabled: boolean; onNote: (note: string) => void }) {
  const { t, language } = useText();
  const fateText = useFateText();
  const { quote, clause } = advice;
  const start = quote.indexOf(clause);
  return (
    <li data-fate={advice.fate}>
      <div>{start < 0 ? quote : <>{quote.slice(0, start)}<strong>{clause}</strong>{quote.slice(start + clause.length)}</>}</div>
      <div className="row">
        <span className="muted">{fateText(advice)}</span>
        {advice.choices.map(choice => (
          <Button key={choice.note} size="small" type={choice.is_chosen ? 'primary' : 'default'} aria-pressed={choice.is_chosen} disabled={disabled}
            onClick={() => onNote(choice.is_chosen ? '' : choice.note)}>
            {(language === 'zh' ? choice.interval_zh : choice.interval) ?? t('adviceDismiss')}
          </Button>
        ))}
      </div>
    </li>
  );
}
