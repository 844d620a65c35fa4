// Keeps a stray click or key from sending a report that the user has only been shown.
//
// The report waits for a tick in a box of its own. No gesture can both tick and sign, however often or late it is repeated.
import { Checkbox, type CheckboxRef } from 'antd';
import { useRef, useState } from 'react';
import type { Summary } from '../../api/consultation';
import { useText } from '../../i18n';
import type { Draft } from './draft';
import { wasChosenByNode } from './next';
import { patientOf } from './summary';

/** Writing in the report takes the tick's place. So does returning by hand to one's own draft. */
export function useReview(summary: Summary, draft: Draft, isApplicable: boolean) {
  const { t } = useText();
  const [editsAtOpening] = useState(draft.edits);
  const [isResumed] = useState(() => (draft.state.revision > 0 || draft.isUnsaved) && !wasChosenByNode(summary.id));
  const [isTicked, setTicked] = useState(false);
  const boxRef = useRef<CheckboxRef>(null);
  // Without an impression, nothing can be sent.
  const isAsked = isApplicable && !isResumed && draft.edits === editsAtOpening && !!draft.state.text.impression.trim();
  const box = isAsked && (
    <Checkbox ref={boxRef} className="review-box" checked={isTicked} onChange={event => setTicked(event.target.checked)}>
      {t('reportReviewed', { name: patientOf(summary) })}
    </Checkbox>
  );
  return { box, isAwaited: isAsked && !isTicked, focus: () => boxRef.current?.focus() };
}
