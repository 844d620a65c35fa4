// The buttons and forms of a referral's steps.
import { useMutation, useQueryClient } from '@tanstack/react-query';
import { Button, Form, Input, Spin } from 'antd';
import { useEffect, useRef, useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { Field, FormDialog, FormWarning, TextField } from '../../components/form';
import { formatDate, formatName, halfWidth } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { useIsVisible } from '../consultation/changes';
import { AgreementField } from '../consultation/request';
import { PatientLabel } from '../patients/person';
import { hasResult, LINE_CHARS_MAX, type Referral, REFERRALS, StudiesField, type Study, TelephonePatient, TEXT_CHARS_MAX, useReferralForm } from './parts';

type Values = Schema['ReferralAction'];

function initialOf({ summary, steps, studies, result_agreement }: Referral): Values {
  const returned = steps.find(it => it.state === 'completed');
  return {
    ...summary.appointment,
    date: formatDate(summary.appointment?.date ?? summary.date),
    result: returned?.text,
    advice: returned?.advice,
    studies: studies.filter(it => !it.prior).map(it => it.study_uid),
    agreement: result_agreement ?? undefined,
  };
}

/** Opening a referral reads its result. One that arrives later waits for a click, because the page may be unattended. */
function useReadOnOpening({ summary, known }: Referral, take: (step: Values) => void) {
  const isVisible = useIsVisible();
  const { isLocked } = useSession();
  const wasShown = useRef(false);
  useEffect(() => {
    if (wasShown.current || !isVisible || isLocked) return;
    wasShown.current = true;
    if (summary.needs_attention && hasResult(summary)) take({ action: 'read', known });
  }, [isVisible, isLocked]);
}

export function Steps({ of }: { of: Referral }) {
  const { t, term } = useText();
  const client = useQueryClient();
  const { id, state, person } = of.summary;
  // What arrives behind an open dialog remains news.
  const [chosen, setChosen] = useState<{ action: string; known: number; patient?: string }>();

  async function take(body: Values) {
    await call(api.POST('/patient-referrals/{id}/actions', { params: { path: { id } }, body }));
    setChosen(undefined);
    await client.invalidateQueries({ queryKey: [REFERRALS] });
  }

  const seen = useMutation({ mutationFn: take });
  useReadOnOpening(of, seen.mutate);
  const nameOf = (action: string) => term('referralAction', `${action}-${state}`, term('referralAction', action));
  const start = (action: string) => (action === 'seen' ? seen.mutate({ action, known: of.known }) : setChosen({ action, known: of.known }));
  return (
    <>
      <div className="row">{of.actions.map(action => <Button key={action} onClick={() => start(action)}>{nameOf(action)}</Button>)}</div>
      <Failure error={seen.error} />
      {chosen && (
        <FormDialog<Values>
          title={`${nameOf(chosen.action)} · ${formatName(person.name)}`}
          submit="confirm"
          initial={initialOf(of)}
          action={values => take({ ...values, ...chosen })}
          onCancel={() => setChosen(undefined)}
        >
          {chosen.action !== 'complete' && of.summary.slot === 'confirmed' && <div className="form-note"><TelephonePatient of={of} /></div>}
          {chosen.action === 'accept' && (
            <>
              <Field name="date" label="referralDay" required><Input type="date" /></Field>
              <Field name="time" label="referralTime" required><Input type="time" /></Field>
              <TextField name="place" label="referralPlace" charsMax={LINE_CHARS_MAX} required />
            </>
          )}
          {['decline', 'cancel'].includes(chosen.action) && <TextField name="reason" label="reason" charsMax={LINE_CHARS_MAX} required />}
          {chosen.action === 'complete' && (
            <>
              <TextField name="result" label="referralResult" charsMax={TEXT_CHARS_MAX} required />
              <TextField name="advice" label="referralAdvice" charsMax={TEXT_CHARS_MAX} />
              <Form.Item label={t('referralOwnId')} extra={t('referralOwnIdHelp')}>
                <Input.Search
                  aria-label={t('referralOwnId')}
                  onPressEnter={event => event.preventDefault()}
                  onSearch={text => setChosen({ ...chosen, patient: halfWidth(text) })}
                />
              </Form.Item>
              <ResultStudies referral={id} patient={chosen.patient} sent={of.studies.filter(it => !it.prior)} />
            </>
          )}
        </FormDialog>
      )}
    </>
  );
}

/**
 * A result can go back without studies, so a patient whom this hospital cannot find is no obstacle.
 * A form submits only the fields that it shows, so the studies already `sent` stay listed whatever the search does.
 */
function ResultStudies({ sent, ...subject }: { referral: string; patient?: string; sent: Study[] }) {
  const { t } = useText();
  const { data, error, isPending } = useReferralForm(subject);
  const form = Form.useFormInstance<Values>();
  const ticked = Form.useWatch('studies', form);
  const found = error ? undefined : data;
  const studies = [...sent, ...(found?.studies ?? []).filter(it => !sent.some(({ study_uid }) => study_uid === it.study_uid))];
  useEffect(() => {
    const offered = ticked?.filter(uid => studies.some(it => it.study_uid === uid));
    if (!isPending && offered?.length !== ticked?.length) form.setFieldValue('studies', offered);
  });
  if (isPending && !sent.length) return <Spin />;
  return (
    <>
      {error && !!(subject.patient || sent.length) && <Form.Item><Failure error={error} /></Form.Item>}
      {found && <Form.Item><PatientLabel of={found} /></Form.Item>}
      <StudiesField studies={studies} />
      {ticked && sent.some(it => !ticked.includes(it.study_uid)) && <FormWarning><Notice type="warning" title={t('referralUnticked')} /></FormWarning>}
      {!!ticked?.length && <AgreementField />}
    </>
  );
}
