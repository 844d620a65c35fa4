// What follows a prompt: its examination is performed after all, or its decision is corrected.
import { Button } from 'antd';
import { type ReactNode, useState } from 'react';
import { useAbilities } from '../../abilities';
import { REASON_NOT_STATED, useNames } from '../../api/catalogue';
import { api, call, type Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { useText } from '../../i18n';
import { RepeatDialog } from './deciding';
import { Decision, useParticulars } from './decision';
import type { Standing } from './standing';

interface Props {
  prompt: Schema['Prompt'];
  standing: Standing;
  onChange: (prompt: Schema['Prompt']) => void;
  /** The studies on offer and the buttons, for a correction. */
  children: ReactNode;
}

export function Outcome({ prompt, standing, onChange, children }: Props) {
  const { t } = useText();
  const item = useNames().nameOf(prompt.item);
  const particulars = useParticulars();
  const mayDecide = useAbilities().may('decisions');
  const [isCorrecting, setCorrecting] = useState(false);
  const { decision, performed, corrected = [] } = prompt;
  const lacksReason = !!performed && (decision?.reason ?? REASON_NOT_STATED) === REASON_NOT_STATED;
  const advice = lacksReason ? [t(decision?.accepted ? 'performedAfterAcceptance' : 'performedWithoutReason')] : [];
  const mayAccept = !performed && prompt.candidates.length > (decision?.accepted ? 1 : 0);
  const close = () => setCorrecting(false);
  async function toggle() {
    // Reading the prompt looks for a newer study. If that fails, the offer says that this is unknown.
    if (!isCorrecting && mayAccept) await call(api.GET('/recognition/prompts/{id}', { params: { path: { id: prompt.id } } })).then(onChange, () => {});
    setCorrecting(!isCorrecting);
  }
  function onDecided(decided: Schema['Prompt']) {
    close();
    onChange(decided);
  }
  return (
    <>
      {performed && <Notice type={lacksReason ? 'warning' : 'info'} title={t('performedHere', { day: performed, item })} lines={advice} />}
      {decision && <Decision decision={decision} standing={standing} hasAlert={!!prompt.alerts.length} />}
      {corrected.map((it, index) => (
        <p key={index} className="muted small">{[t(it.accepted ? 'correctedAcceptance' : 'correctedRepeat'), ...particulars(it)].join(' · ')}</p>
      ))}
      {!!corrected.length && !performed && <p className="muted small">{t('afterCorrection')}</p>}
      {isCorrecting && (mayAccept ? children : <RepeatDialog prompt={prompt} onDecided={onDecided} onClose={close} />)}
      {mayDecide && (
        <div className="row">
          <Button type={lacksReason ? 'primary' : 'default'} onClick={toggle}>
            {t(lacksReason ? 'giveLateReason' : isCorrecting && mayAccept ? 'keepDecision' : 'correctDecision')}
          </Button>
        </div>
      )}
    </>
  );
}
