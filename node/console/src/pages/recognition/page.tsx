// One prompt, opened by its link, above the patient's history.
import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useNames } from '../../api/catalogue';
import { api, call, type Schema } from '../../api/client';
import { Loaded } from '../../components/feedback';
import { newSearch } from '../../components/search_box';
import { formatId, formatMinute } from '../../format';
import { useText } from '../../i18n';
import { useRoute } from '../../route';
import { BreakGlassDialog, type Step } from '../break_glass/dialog';
import { History } from '../patients/history';
import { OrderCheck } from './order_check';

export function PromptPage() {
  const id = useRoute().split('/')[1] ?? '';
  const query = useQuery({
    queryKey: ['linked-prompt', id],
    queryFn: () => call(api.GET('/recognition/prompts/{id}', { params: { path: { id } } })),
  });
  return <Loaded query={query}>{prompt => <LinkedPrompt key={prompt.id} prompt={prompt} />}</Loaded>;
}

function LinkedPrompt({ prompt }: { prompt: Schema['Prompt'] }) {
  const { t } = useText();
  const { nameOf } = useNames();
  const patient = formatId(prompt.patient);
  const [search] = useState(() => newSearch(prompt.patient));
  const [emergency, setEmergency] = useState<Step>();
  return (
    <>
      <div className="messages">
        <h2>{t('patient')} {patient}</h2>
        <p className="muted">{t('orderedBy', { item: nameOf(prompt.item), user: prompt.user || '—', time: formatMinute(prompt.time) })}</p>
      </div>
      <History search={search} onBreakGlass={holder => setEmergency({ request: { patient, holder } })}>
        <OrderCheck linked={prompt} />
      </History>
      {emergency && <BreakGlassDialog first={emergency} onClose={() => setEmergency(undefined)} />}
    </>
  );
}
