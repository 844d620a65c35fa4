// A prompt: the recognisable studies, and the doctor's decision to accept one or to repeat the examination.
import { useQuery, useQueryClient } from '@tanstack/react-query';
import { Button } from 'antd';
import { useEffect, useState } from 'react';
import { useAbilities } from '../../abilities';
import { useNames } from '../../api/catalogue';
import { api, ApiError, BACKGROUND, call, problemOf, type Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { useCare } from '../patients/care';
import type { Errand } from '../patients/opening';
import { PromptAlerts } from './alerts';
import { type Candidate, Candidates } from './candidates';
import { AcceptDialog, RepeatDialog } from './deciding';
import { Decision } from './decision';
import { promptRoute } from './link';

type Prompt = Schema['Prompt'];

/** Each read is audited, so the pauses grow and then the polling ends. */
const POLL_PAUSES_MS = [1000, 1000, 2000, 4000, 8000, 16_000, 32_000, 64_000];

/** This node has no open copy of the revision that the prompt offers. */
const lacksRevision = (error: unknown) => problemOf(error).code === 'recognition.not_viewed';

/** A copy is refreshed only if it is outdated, so that a current one opens while its holder is unreachable. */
async function recordView(id: string, study: string, refresh: () => Promise<unknown>): Promise<Prompt> {
  const record = () => call(api.POST('/recognition/prompts/{id}/views', { params: { path: { id } }, body: { study } }));
  try {
    return await record();
  } catch (error) {
    if (!lacksRevision(error)) throw error;
  }
  await refresh();
  return record().catch((error: unknown) => {
    throw lacksRevision(error) ? new ApiError({ code: 'recognition.outdated', message: 'the copy is newer than the prompt' }) : error;
  });
}

/** Starts from an answer, and follows the node until a decision is certified. */
function usePrompt(first: Prompt) {
  const client = useQueryClient();
  const { showDecision } = useCare();
  const mayDecide = useAbilities().may('decisions');
  const { isLocked } = useSession();
  const queryKey = ['prompt', first];
  const { data: prompt } = useQuery({
    queryKey,
    queryFn: () => call(api.GET('/recognition/prompts/{id}', { params: { path: { id: first.id } }, ...BACKGROUND })),
    initialData: first,
    staleTime: Infinity,
    enabled: mayDecide && !isLocked,
    refetchInterval: ({ state }) => state.data?.decision?.certified === false && (POLL_PAUSES_MS[state.dataUpdateCount] ?? false),
  });
  const { decision } = prompt;
  useEffect(() => {
    if (decision) showDecision(decision);
  }, [decision]);
  return { prompt, mayDecide, setPrompt: (changed: Prompt) => void client.setQueryData(queryKey, changed) };
}

export function PromptView({ first }: { first: Prompt }) {
  const { t } = useText();
  const { nameOf } = useNames();
  const { prompt, mayDecide, setPrompt } = usePrompt(first);
  const [deciding, setDeciding] = useState<Candidate | 'repeat'>();
  const isOpen = mayDecide && !prompt.decision && prompt.candidates.length > 0;
  const close = () => setDeciding(undefined);

  function decided(changed: Prompt) {
    setPrompt(changed);
    close();
  }

  const errand = ({ study_uid }: Candidate): Errand => ({
    returnRoute: promptRoute(prompt.id),
    afterFetch: refresh => recordView(prompt.id, study_uid, refresh).then(setPrompt),
  });
  const accept = (candidate: Candidate, isArriving: boolean) => (
    <Button type="primary" disabled={!prompt.viewed || isArriving} onClick={() => setDeciding(candidate)}>{t('acceptStudy')}</Button>
  );
  return (
    <div className="stack">
      <PromptAlerts prompt={prompt} onAcknowledged={setPrompt} />
      {prompt.decision ? <Decision decision={prompt.decision} /> : !prompt.candidates.length ? <Notice type="info" title={t('promptOutdated')} /> : (
        <Notice type="warning" title={t('promptTitle', { item: nameOf(prompt.item) })} lines={[t(prompt.viewed ? 'promptDecide' : 'promptView')]} />
      )}
      <Candidates candidates={prompt.candidates} {...(isOpen && { errand, actions: accept, urgesOpening: !prompt.viewed })} />
      {isOpen && <div><Button onClick={() => setDeciding('repeat')}>{t('repeatExamination')}</Button></div>}
      {deciding === 'repeat' ? <RepeatDialog prompt={prompt} onDecided={decided} onClose={close} />
        : deciding && <AcceptDialog prompt={prompt} candidate={deciding} onDecided={decided} onClose={close} />}
    </div>
  );
}
