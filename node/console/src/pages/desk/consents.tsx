// A patient's consents and denials. Clinicians list them and enter codes; the desk does the rest.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Popconfirm, Tabs, Tag } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, problemOf, type Schema } from '../../api/client';
import { useLastingNames } from '../../api/sites';
import { Failure, Loaded, Notice } from '../../components/feedback';
import { type Search, SearchBox } from '../../components/search_box';
import { StudyName } from '../../components/studies';
import { DataTable } from '../../components/table';
import { formatTime } from '../../format';
import { useText } from '../../i18n';
import { PatientStudies } from '../sensitivity/studies';
import { ConsentDialog, type ConsentTask } from './consent_dialog';
import { CustodyDialog } from './custody';
import { EncounterList } from './encounters';
import { OptOutDialog } from './opt_out';

type Consent = Schema['Consent'];

const COLOURS: Record<string, string> = { 'in-force': 'green', unverified: 'blue', pending: 'gold', denial: 'red' };

const hasEnded = (consent: Consent) => ['revoked', 'expired', 'rejected'].includes(consent.state_code ?? '');

const isLifted = (consent: Consent) => consent.decision === 'deny' && consent.state_code === 'revoked';

/** A hospital that records a consent for another thereby opens its own images. */
const opensAuthorsImages = (consent: Consent) => consent.state_code === 'in-force' && consent.recorded_by !== consent.to_site;

export function Consents() {
  const [search, setSearch] = useState<Search>();
  return (
    <>
      <SearchBox label="patientId" onSearch={setSearch} />
      {search && <PatientFile key={search.id} search={search} />}
    </>
  );
}

/** The desk handles one patient's consents, encounters and studies without typing the ID again. */
function PatientFile({ search }: { search: Search }) {
  const { t } = useText();
  const consents = <div className="stack"><PatientConsents search={search} /></div>;
  if (!useAbilities().may('desk')) return consents;
  const tabs = [
    { key: 'consents', label: t('consents'), children: consents },
    { key: 'encounters', label: t('encounters'), children: <EncounterList search={search} /> },
    { key: 'studies', label: t('ownStudies'), children: <PatientStudies search={search} /> },
  ];
  return <Tabs items={tabs} />;
}

function PatientConsents({ search }: { search: Search }) {
  const { t, term, terms } = useText();
  const nameOf = useLastingNames();
  const isDesk = useAbilities().may('desk');
  const [task, setTask] = useState<ConsentTask | 'optOut'>();
  const [outcome, setOutcome] = useState<Schema['ConsentOutcome']>();
  const body = { patient: search.text };
  const query = useQuery({ queryKey: ['consents', search], queryFn: () => call(api.POST('/consents/search', { body })) });
  const revoke = useMutation({
    mutationFn: (id: string) => call(api.POST('/consents/{id}/revocation', { params: { path: { id } }, body })),
    onMutate: () => setOutcome(undefined),
    onSuccess: setOutcome,
    onSettled: () => query.refetch(),
  });

  function recorded(result: Schema['ConsentOutcome']) {
    setTask(undefined);
    revoke.reset();
    setOutcome(result);
    void query.refetch();
  }

  function revocation(row: Consent) {
    if (!isDesk || hasEnded(row)) return null;
    const { consent, decision } = row;
    const isDenial = decision === 'deny';
    return (
      <Popconfirm title={t(isDenial ? 'askLift' : 'askRevoke')} okText={t('confirm')} okButtonProps={{ danger: true }} onConfirm={() => revoke.mutate(consent)}>
        <Button size="small" loading={revoke.isPending && revoke.variables === consent}>{t(isDenial ? 'lift' : 'revoke')}</Button>
      </Popconfirm>
    );
  }

  const dialog = { patient: search.text, onRecorded: recorded, onClose: () => setTask(undefined) };
  const tasks: ConsentTask[] = isDesk ? ['issueCode', 'enterCode', 'attest', 'signedForm'] : ['enterCode'];
  return (
    <Loaded query={query}>
      {consents => (
        <>
          <div className="row spread">
            <h2>{search.text}</h2>
            <div className="row">
              {tasks.map((it, index) => <Button key={it} type={index ? 'default' : 'primary'} onClick={() => setTask(it)}>{t(it)}</Button>)}
              {isDesk && <Button onClick={() => setTask('optOut')}>{t('optOut')}</Button>}
            </div>
          </div>
          {revoke.isError && problemOf(revoke.error).code === 'input.form_required'
            ? <CustodyDialog {...dialog} id={revoke.variables} onClose={revoke.reset} />
            : <Failure error={revoke.error} />}
          {outcome && <Outcome outcome={outcome} isRevocation={outcome === revoke.data} />}
          <DataTable
            rows={[...consents.filter(it => !hasEnded(it)), ...consents.filter(hasEnded)]}
            keyOf={row => row.consent}
            columns={[
              ['state', row => (
                <>
                  <Tag color={COLOURS[row.state_code ?? '']}>{isLifted(row) ? t('denialLifted') : term('consentState', row.state_code ?? '', row.state)}</Tag>
                  {opensAuthorsImages(row) && <p className="muted note">{t('coversImagesOf', { site: nameOf(row.recorded_by) })}</p>}
                  {row.effective_at_latest && <p className="muted note">{t('deadline', { time: formatTime(row.effective_at_latest) })}</p>}
                </>
              )],
              ['appliesToSite', row => (row.to_site === 'all treating sites' ? t('allSites') : nameOf(row.to_site))],
              ['purpose', row => terms('purpose', row.purposes)],
              ['study', row => (row.studies.length ? row.studies.map((uid, index) => <p key={index} className="prose"><StudyName uid={uid} /></p>) : t('allStudies'))],
              ['recordedBy', row => nameOf(row.recorded_by)],
              ['until', row => formatTime(row.until)],
              ['actions', revocation],
            ]}
          />
          {task === 'optOut' ? <OptOutDialog {...dialog} /> : task && <ConsentDialog task={task} {...dialog} />}
        </>
      )}
    </Loaded>
  );
}

function Outcome({ outcome, isRevocation }: { outcome: Schema['ConsentOutcome']; isRevocation: boolean }) {
  const { t } = useText();
  const { coded_undone: undone = [], certified, denial, coded_access: access, effective_at_latest: deadline } = outcome;
  const lines = [...undone, denial && t('denialRecorded'), access, deadline && t('deadline', { time: formatTime(deadline) })];
  if (deadline) lines.push(t('copiesRemain'));
  const done = isRevocation ? 'revocationRecorded' : 'recorded';
  const title = t(undone.length ? 'partlyDone' : certified ? done : 'queued');
  const type = undone.length || !certified ? 'warning' : 'success';
  return <Notice type={type} title={title} lines={lines.flatMap(line => line || [])} />;
}
