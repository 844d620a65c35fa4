// Decides whether a patient ID is an adult's or her child's, beside all the studies that the decision covers.
import { useQuery } from '@tanstack/react-query';
import { Input, Radio } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Loaded, Notice } from '../../components/feedback';
import { ActionForm, Dialog, Field } from '../../components/form';
import { StudyName } from '../../components/studies';
import { DataTable } from '../../components/table';
import { formatDate, halfWidth } from '../../format';
import { shownId, useText } from '../../i18n';
import { AboutPatients } from './about_patients';

export type NewbornDecision = 'confirmName' | 'removeParentsNumber';

type NewbornCase = Schema['NewbornCase'];

interface Handlers {
  onDecided: (outcome: Schema['IdentityOutcome']) => void;
  onClose: () => void;
}

export function NewbornDialog({ decision, patient: given, ...handlers }: Handlers & { decision: NewbornDecision; patient?: string }) {
  const { t } = useText();
  const [patient, setPatient] = useState(given ?? '');
  const query = useQuery({
    queryKey: ['newborn-case', patient],
    queryFn: () => call(api.POST('/identity/newborns/search', { body: { patient } })),
    enabled: !!patient,
  });
  return (
    <Dialog title={given ? `${t(decision)} · ${shownId(given)}` : t(decision)} width={800} onClose={handlers.onClose}>
      <div className="stack">
        {!given && <Input.Search aria-label={t('localId')} placeholder={t('localId')} enterButton={t('search')} onSearch={text => setPatient(halfWidth(text))} />}
        <Loaded query={query}>
          {found => (
            <>
              <Evidence found={found} />
              {decision === 'confirmName'
                ? <ConfirmName key={found.patient} found={found} onRefused={query.refetch} {...handlers} />
                : <RemoveNumber found={found} {...handlers} />}
            </>
          )}
        </Loaded>
      </div>
    </Dialog>
  );
}

function Evidence({ found }: { found: NewbornCase }) {
  const { t } = useText();
  const heldElsewhere = found.numbers.filter(number => number.other_patient_ids.length);
  return (
    <>
      {heldElsewhere.map(({ id, other_patient_ids: others }) => (
        <Notice key={id} type="warning" title={t('holderHasOtherId', { number: shownId(id), others: others.map(shownId).join(', ') })} />
      ))}
      {!!found.studies.length && (
        <DataTable
          // A mounted table may hold new rows back, and the confirmation says that all were shown.
          key={found.studies.map(study => study.study_uid).join()}
          rows={found.studies}
          columns={[
            ['date', row => formatDate(row.study_date)],
            ['patient', row => <AboutPatients text={row.patient} />],
            ['study', row => <p className="prose"><StudyName uid={row.study_uid} /></p>],
          ]}
        />
      )}
    </>
  );
}

function ConfirmName({ found, onRefused, onDecided, onClose }: Handlers & { found: NewbornCase; onRefused: () => unknown }) {
  const { t } = useText();
  const studies = found.studies.map(study => study.study_uid);
  async function confirm({ id, name, reason }: { id: string; name: string; reason: string }) {
    try {
      onDecided(await call(api.POST('/identity/real-names', { body: { patient: found.patient, id: halfWidth(id), name, reason, studies } })));
    } catch (error) {
      // A study may have arrived since the list was read.
      onRefused();
      throw error;
    }
  }
  return (
    <>
      {!!studies.length && <Notice type="warning" title={t('releasesStudies', { count: studies.length })} />}
      <ActionForm submit="confirm" action={confirm} onCancel={onClose}>
        <Field name="id" label="documentId" required><Input placeholder="resident:…" /></Field>
        <Field name="name" label="documentName" extra={t('documentNameHelp')} required><Input /></Field>
        <Field name="reason" label="reason" required><Input /></Field>
      </ActionForm>
    </>
  );
}

function RemoveNumber({ found, onDecided, onClose }: Handlers & { found: NewbornCase }) {
  const { t } = useText();
  const options = found.numbers.filter(number => number.may_remove).map(({ id }) => ({ value: id, label: shownId(id) }));
  async function remove({ id, reason }: { id: string; reason: string }) {
    onDecided(await call(api.POST('/identity/newborns/number-removals', { body: { patient: found.patient, id, reason } })));
  }
  if (!options.length) return <Notice type="info" title={t('patientIdIsAdults')} />;
  return (
    <ActionForm submit="confirm" action={remove} initial={{ id: options[0]?.value }} onCancel={onClose}>
      <Field name="id" label="parentsNumber" extra={t('parentsNumberHelp')} required><Radio.Group options={options} /></Field>
      <Field name="reason" label="reason" required><Input /></Field>
    </ActionForm>
  );
}
