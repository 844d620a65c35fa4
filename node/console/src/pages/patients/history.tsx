// Looks up one patient, and says how far the answer can be relied on.
import { useQuery, useQueryClient } from '@tanstack/react-query';
import { Card, Spin } from 'antd';
import { type ReactNode, useEffect, useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, problemOf, type Schema } from '../../api/client';
import { DEFAULT_TERMS } from '../../components/consent_fields';
import { Failure, Notice } from '../../components/feedback';
import type { Search } from '../../components/search_box';
import { formatTime } from '../../format';
import { useText } from '../../i18n';
import { Decisions } from '../recognition/decision';
import { OrderCheck } from '../recognition/order_check';
import { type Care, CareContext } from './care';
import { EncounterStatement, OpenEncounter } from './encounter';
import { Timeline } from './timeline';

/** An idle core certifies every few seconds. The node's own status warns at the same age. */
const OUTDATED_MS = 15_000;
const SLOW_MS = 3000;

interface Props {
  search: Search;
  onBreakGlass: Care['breakGlass'];
  /** Takes the place of the order check, and is shown even if the lookup fails. */
  children?: ReactNode;
}

export function History({ search, onBreakGlass, children }: Props) {
  const { t } = useText();
  const { may, isTreating } = useAbilities();
  const client = useQueryClient();
  const [purpose, setPurpose] = useState(DEFAULT_TERMS.purpose);
  const [reliesOnConsent, setReliesOnConsent] = useState(false);
  const [decided, setDecided] = useState<Schema['RecognitionDecision'][]>([]);
  const [queryKey, patient] = [['history', search], search.text];
  const query = useQuery({ queryKey, queryFn: () => call(api.POST('/patients/history', { body: { patient } })) });
  const history = query.data;
  const care: Care = {
    patient,
    purpose,
    setPurpose,
    hasEncounterAccess: isTreating && !!history?.encounter_access,
    encounter: history?.encounter,
    setEncounter: encounter => void client.setQueryData<Schema['History']>(queryKey, old => old && { ...old, encounter }),
    reliesOnConsent,
    relyOnConsent: () => setReliesOnConsent(true),
    breakGlass: onBreakGlass,
    showDecision: decision => setDecided(old => [decision, ...old.filter(({ id }) => id !== decision.id)]),
  };
  const listed = history?.decisions?.filter(({ id }) => !decided.some(it => it.id === id)) ?? [];
  const decisions = [...decided, ...listed].sort((one, other) => other.time.localeCompare(one.time));
  const hints = history?.hints?.map(hint => (hint.includes('looks like a placeholder') ? t('placeholderHint') : hint));
  const orderCheck = !children && may('order-checks') && <OrderCheck />;
  return (
    <CareContext value={care}>
      {children}
      {query.error ? <LookupFailure error={query.error} retry={query.refetch} orderCheck={orderCheck} /> : !history ? <Waiting /> : (
        <>
          {history.names_disagree && <Notice type="error" title={t('namesDisagree')} />}
          {(history.freshness_ms ?? Infinity) > OUTDATED_MS && (
            <Notice type="warning" title={t('outdated')} lines={[t('outdatedHelp', { time: formatTime(history.as_of) })]} />
          )}
          {history.partial && <Notice type="warning" title={t('partialHistory')} lines={[t('partialHistoryHelp')]} />}
          {!history.partial && !!history.missing.length && <Notice type="warning" title={t('missing')} lines={history.missing} />}
          {history.encounter && <OpenEncounter encounter={history.encounter} onClosed={() => client.resetQueries({ queryKey })} />}
          {orderCheck}
          <Timeline history={history} />
          <Decisions decisions={decisions} />
          {!!hints?.length && <Notice type="info" title={t('hints')} lines={hints} />}
        </>
      )}
    </CareContext>
  );
}

function Waiting() {
  const { t } = useText();
  const { may } = useAbilities();
  const [isSlow, setSlow] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setSlow(true), SLOW_MS);
    return () => clearTimeout(timer);
  }, []);
  return (
    <>
      <Spin />
      {isSlow && <Notice type="info" title={t('slowLookup')} lines={may('break-glass') ? [t('breakGlassHint')] : []} />}
    </>
  );
}

function LookupFailure({ error, retry, orderCheck }: { error: unknown; retry: () => unknown; orderCheck: ReactNode }) {
  const { t } = useText();
  const { may, isTreating } = useAbilities();
  const { code, field } = problemOf(error);
  const isDenied = code === 'policy.lookup_denied';
  return (
    <>
      <Failure error={error} retry={retry} />
      {isDenied && isTreating && <Card><EncounterStatement withNotice={false} onOpened={retry} /></Card>}
      {isDenied && !isTreating && <p className="muted">{t('askTreating')}</p>}
      {!field && may('break-glass') && <p className="muted">{t('breakGlassHint')}</p>}
      {!field && !isDenied && orderCheck}
    </>
  );
}
