// A prompt: the recognisable studies, and the doctor's decision to accept one or to repeat the examination.
import { useMutation } from '@tanstack/react-query';
import { Button, Spin } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { useNames } from '../../api/catalogue';
import type { Schema } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { useText } from '../../i18n';
import { isSameStudy } from '../patients/studies';
import { PromptAlerts } from './alerts';
import { Candidates, hasUnseenNewer, NewerThanOffered, type Showing } from './candidates';
import { AcceptDialog, RepeatDialog, useAccept } from './deciding';
import { OtherMeanings, useMeaning } from './meaning';
import type { Orders } from './orders';
import { Outcome } from './outcome';
import { decisionCount, useStanding } from './standing';

interface Props extends Showing {
  prompt: Schema['Prompt'];
  onChange: (prompt: Schema['Prompt']) => void;
}

export function PromptView({ orders, ...props }: Props & { orders: Orders }) {
  const { t } = useText();
  const { prompt, preview, onShow, onChange } = props;
  const item = useNames().nameOf(prompt.item);
  const standing = useStanding(prompt, orders.setPrompt);
  const meaningQuery = useMeaning(prompt, orders.checkedAt);
  const meaning = meaningQuery.data;
  const order = meaning?.assumed_from;
  const offered = Math.min(prompt.candidates.length, standing.data?.candidates ?? Infinity);
  const hasOutcome = !!(prompt.decision ?? prompt.performed);
  const isOutdated = !hasOutcome && (!offered || offered < prompt.candidates.length);
  const isOpen = useAbilities().may('decisions') && !hasOutcome && offered > 0;
  // Without its assumption, the offer would read as that of an exact order.
  if (isOpen && !meaning) return meaningQuery.error ? <Failure error={meaningQuery.error} retry={meaningQuery.refetch} /> : <Spin />;
  return (
    <div className="stack tight prompt" role="group" aria-label={item}>
      <PromptAlerts prompt={prompt} onAcknowledged={onChange} />
      {isOutdated && <Notice type="warning" title={t('promptOutdated')} lines={[item]} />}
      {isOutdated && <Button type="primary" loading={orders.again.isPending} onClick={preview.renew}>{t('checkOrderAgain')}</Button>}
      {hasOutcome ? (
        <Outcome key={decisionCount(prompt)} prompt={prompt} standing={standing} onChange={onChange}>
          <NewerThanOffered candidates={prompt.candidates} preview={preview} onShow={onShow} />
          <Candidates candidates={prompt.candidates} preview={preview} onShow={onShow} />
          <Choices {...props} />
        </Outcome>
      ) : offered > 0 && (
        <>
          <Notice type="warning" title={t('promptTitle', { item })} lines={order ? [t('assumedMeaning', { order, item })] : []} />
          <NewerThanOffered candidates={prompt.candidates} preview={preview} onShow={onShow} />
          <Candidates candidates={prompt.candidates} preview={preview} onShow={onShow} />
        </>
      )}
      {isOpen && <Choices {...props} assumedItem={order ? item : undefined} />}
      {isOpen && meaning && order && <OtherMeanings prompt={prompt} meaning={meaning} onRejected={meant => orders.replace(prompt, meant?.code)} />}
    </div>
  );
}

/** Only the study on the screen can be accepted: in one click, unless it may be another person's. */
function Choices({ prompt, preview, onChange, assumedItem }: Props & { assumedItem?: string }) {
  const { t } = useText();
  const [dialog, setDialog] = useState<'accept' | 'repeat'>();
  const send = useAccept(prompt);
  const accept = useMutation({ mutationFn: (candidate: Schema['Candidate']) => send(candidate), onSuccess: onChange });
  const candidate = preview.isReady ? prompt.candidates.find(it => isSameStudy(it, preview.study)) : undefined;
  const differs = preview.persons.some(it => it.differs);
  const type = hasUnseenNewer(prompt.candidates, preview) ? 'default' : 'primary';
  const shared = { prompt, onDecided: onChange, onClose: () => setDialog(undefined) };
  const acceptShown = () => (differs ? setDialog('accept') : candidate && accept.mutate(candidate));
  return (
    <>
      <div className="choices">
        <Button type={type} size="large" disabled={!candidate} loading={accept.isPending} className="wrapping" onClick={acceptShown}>
          {assumedItem ? t('acceptAs', { item: assumedItem }) : t('acceptStudy')}
        </Button>
        <Button size="large" disabled={accept.isPending} onClick={() => setDialog('repeat')}>{t('repeatExamination')}</Button>
      </div>
      <div className="row spread muted small">
        {t(accept.isPending ? 'acceptWaiting' : candidate ? 'acceptFinal' : 'promptView')}
        {candidate && !accept.isPending && <Button type="link" size="small" onClick={() => setDialog('accept')}>{t('acceptWithNote')}</Button>}
      </div>
      <Failure error={accept.error} />
      {dialog === 'repeat' && <RepeatDialog {...shared} shown={candidate} assumedItem={assumedItem} />}
      {dialog === 'accept' && candidate && <AcceptDialog {...shared} candidate={candidate} differs={differs} />}
    </>
  );
}
