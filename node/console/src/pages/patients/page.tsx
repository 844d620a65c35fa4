// One patient's page: who it is, the most relevant report, the decisions to take, and all studies.
import { useQuery, useQueryClient, type UseQueryResult } from '@tanstack/react-query';
import { Card, Spin } from 'antd';
import { type ReactNode, useEffect, useId, useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, isAmbiguousPatient, problemOf, type Schema } from '../../api/client';
import { DEFAULT_TERMS } from '../../components/consent_fields';
import { Footnotes } from '../../components/doubts';
import { Failure, Notice } from '../../components/feedback';
import { useEnabled } from '../../enabled';
import { formatId } from '../../format';
import { useText } from '../../i18n';
import { BreakGlassDialog, type Step } from '../break_glass/dialog';
import { Decisions } from '../recognition/decision';
import { OrderCheck } from '../recognition/order_check';
import { type Orders, useOrders } from '../recognition/orders';
import { PatientAlerts, PatientSheets } from '../screening/panels';
import { type Care, CareContext, useCare } from './care';
import { useOpenPatient } from './current';
import { EncounterStatement, OpenEncounter } from './encounter';
import { PatientFindings } from './findings';
import { HeldStudies } from './held';
import { MovedStudies, useHistoryChanges, useMovedStudies } from './moved';
import './page.css';
import { PatientBanner } from './person';
import { StudyPreview } from './preview';
import { usePreview } from './preview_state';
import { absentSites, mostRelevant } from './relevant';
import { SELF_DECLARED } from './remedies';
import { SelfDeclaredRefusal } from './self_declared';
import { asOffered, isSameStudy, mayOpenUnasked, type Study, studyOf } from './studies';
import { Timeline } from './timeline';
import { usePreloadedViewer } from './viewer';
import { isTold, Warnings } from './warnings';

type History = Schema['HistoryView'];

const SLOW_MS = 3000;

interface Props {
  patient: string;
  /** Orders to check, as codes or texts. */
  orders?: string[];
  /** The IDs of prompts to show. Without orders and prompts, the page shows the user's recent prompts. */
  prompts?: string[];
  /** The study that the user has clicked. It stands in until the history lists it. */
  study?: Study;
  /** The HIS has opened the page, so it offers only viewing and deciding. */
  isLaunch?: boolean;
  /** Replaces the page if several patients have the ID. */
  choices?: ReactNode;
  /** Shows another identifier's page in place of this one. Without it, the console goes to the patient search. */
  onPick?: (patient: string) => void;
}

/** Nothing of one patient's page is kept for the next. */
export function PatientPage(props: Props) {
  return <CareProvider key={props.patient} {...props} />;
}

function CareProvider(props: Props) {
  const { patient, isLaunch = false } = props;
  const { isTreating } = useAbilities();
  const client = useQueryClient();
  const visit = useId();
  const [purpose, setPurpose] = useState(DEFAULT_TERMS.purpose);
  const [reliesOnConsent, setReliesOnConsent] = useState(false);
  const [emergency, setEmergency] = useState<Step>();
  const queryKey = ['history', visit, patient];
  const query = useQuery({
    queryKey,
    queryFn: async () => ({ readAt: performance.now(), ...(await call(api.POST('/patients/history', { body: { patient } }))) }),
  });
  const changes = useHistoryChanges(patient, query.data);
  useEffect(() => {
    if (changes?.added) void query.refetch();
  }, [changes?.added]);
  const moved = useMovedStudies(query.data?.studies ?? [], query.data?.readAt ?? 0, changes?.removed);
  const care: Care = {
    patient,
    visit,
    isLaunch,
    studies: query.data?.studies.filter(it => !moved.includes(it)) ?? [],
    absentSites: absentSites(query.data),
    purpose,
    setPurpose,
    hasEncounterAccess: isTreating && !!query.data?.encounter_access,
    encounter: query.data?.encounter,
    setEncounter: encounter => void client.setQueryData<History>(queryKey, old => old && { ...old, encounter }),
    reliesOnConsent,
    relyOnConsent: () => setReliesOnConsent(true),
    breakGlass: holder => setEmergency({ request: { patient: formatId(patient), holder } }),
    refreshHistory: () => query.refetch({ throwOnError: true }),
  };
  usePreloadedViewer();
  if (props.choices && isAmbiguousPatient(query.error)) return props.choices;
  return (
    <CareContext value={care}>
      <Workbench {...props} query={query} moved={moved} isRevised={!!changes?.revised.length} isPartlyWatched={!!changes?.partial} onEncounterClosed={() => client.resetQueries({ queryKey })} />
      {emergency && <BreakGlassDialog first={emergency} onClose={() => setEmergency(undefined)} />}
    </CareContext>
  );
}

/** Opens the study that the user chose, or else the most relevant one. A decision moves on to the next prompt's. */
function useShownStudy(history: History | undefined, { prompts, answers, isLoading, setPrompt, typed, again }: Orders, clicked?: Study) {
  const { may } = useAbilities();
  const studies = asOffered(history?.studies ?? [], prompts);
  const [chosen, setChosen] = useState(clicked);
  const [hasLoaded, setLoaded] = useState(false);
  if (!hasLoaded && !isLoading && studies.length) setLoaded(true);
  useEffect(() => {
    if (typed.data) setChosen(undefined);
  }, [typed.data]);
  const relevant = hasLoaded ? mostRelevant(studies.filter(mayOpenUnasked), prompts, answers.flatMap(it => it.check.candidates), absentSites(history)) : undefined;
  const study = may('images') ? studies.find(it => isSameStudy(it, chosen)) ?? chosen ?? relevant : undefined;
  const offering = may('decisions') ? prompts.filter(prompt => prompt.candidates.some(it => isSameStudy(it, study))) : [];
  return {
    preview: usePreview(study, offering, onSettled => again.mutate(undefined, { onSettled })),
    choose: setChosen,
    onShow: (candidate: Schema['Candidate']) => setChosen(studyOf(candidate)),
    onChange(prompt: Schema['Prompt']) {
      setChosen(prompts.some(it => it.id !== prompt.id && !it.decision) ? undefined : study);
      setPrompt(prompt);
    },
  };
}

function Workbench(props: Props & { query: UseQueryResult<History>; moved: Study[]; isRevised: boolean; isPartlyWatched: boolean; onEncounterClosed: () => unknown }) {
  const { patient, orders: given = [], prompts: linked = [], query, onEncounterClosed } = props;
  const { may } = useAbilities();
  const openPatient = useOpenPatient();
  const history = query.data;
  // The preview stays on a study that has moved, to show its warning.
  const { studies } = useCare();
  const orders = useOrders(given.length ? given : history?.unchecked_orders ?? [], given.length || linked.length ? linked : history?.prompts ?? []);
  const { choose, ...showing } = useShownStudy(history, orders, props.study);
  const { study, persons } = showing.preview;
  const statements = [
    ...persons.map(person => ({ siteName: study?.site_name ?? '', person })),
    ...studies.flatMap(({ site_name, person }) => (person ? [{ siteName: site_name, person }] : [])),
  ];
  const decided = orders.prompts.flatMap(it => it.decision ?? []);
  const listed = history?.decisions?.filter(({ id }) => !decided.some(it => it.id === id)) ?? [];
  const problem = query.error && problemOf(query.error);
  const isSelfDeclared = SELF_DECLARED.includes(problem?.code ?? '');
  // Kept here, because the refusal is unmounted while the lookup is repeated.
  const [hasTriedCode, setTriedCode] = useState(false);
  const checksOrders = useEnabled()('recognition') || !!given.length;
  const hasOrders = may('order-checks') && (!!orders.prompts.length || (checksOrders && !problem?.field && !isSelfDeclared && problem?.code !== 'policy.lookup_denied'));
  return (
    <>
      <PatientBanner patient={patient} own={history?.person} statements={statements}>
        {history?.encounter && <OpenEncounter encounter={history.encounter} onClosed={onEncounterClosed} />}
      </PatientBanner>
      <div className={hasOrders ? 'workbench with-orders' : 'workbench'}>
        <div className="stack tight notices">
          {history && <Warnings history={history} isIdentityTold={!!history.person && statements.some(({ person }) => person.differs)} />}
          {history && <HeldStudies history={history} onOpen={props.isLaunch ? undefined : props.onPick ?? openPatient} />}
          {history && <PatientFindings patient={patient} />}
          <PatientAlerts patient={patient} />
        </div>
        {hasOrders && <OrderCheck orders={orders} isTold={line => isTold(history, line)} {...showing} />}
        <div className="stack">
          {isSelfDeclared && <SelfDeclaredRefusal error={query.error} retry={query.refetch} hasTriedCode={hasTriedCode} onCodeTried={() => setTriedCode(true)} />}
          {query.error ? !isSelfDeclared && <LookupFailure error={query.error} retry={query.refetch} /> : !history && <Waiting />}
          {study && <StudyPreview key={study.record} study={study} preview={showing.preview} onShow={choose} />}
          <MovedStudies studies={props.moved} isRevised={props.isRevised} isPartlyWatched={props.isPartlyWatched} onRefresh={query.refetch} />
          <PatientSheets patient={patient} />
          {history && <Timeline history={{ ...history, studies }} previewed={study} />}
          <Footnotes lines={history?.coded_missing} />
          <Decisions decisions={[...decided, ...listed].sort((one, other) => other.time.localeCompare(one.time))} />
        </div>
      </div>
    </>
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

function LookupFailure({ error, retry }: { error: unknown; retry: () => unknown }) {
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
    </>
  );
}
