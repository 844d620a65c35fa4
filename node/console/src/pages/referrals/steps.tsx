// The buttons and forms of a referral's steps.
import { useMutation, useQueryClient } from '@tanstack/react-query';
import { Button, Form, Input, Spin } from 'antd';
import { useEffect, useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Failure } from '../../components/feedback';
import { Field, FormDialog, TextField } from '../../components/form';
import { formatDate, formatName, halfWidth } from '../../format';
import { useText } from '../../i18n';
import { AgreementField } from '../consultation/request';
import { PatientLabel } from '../patients/person';
import { LINE_CHARS_MAX, type Referral, REFERRALS, StudiesField, TEXT_CHARS_MAX, useReferralForm } from './parts';

type Values = Schema['ReferralAction'];

function initialOf({ summary, steps, studies }: Referral): Values {
  const returned = steps.find(it => it.state === 'completed');
  return {
    ...summary.appointment,
    date: formatDate(summary.appointment?.date ?? summary.date),
    result: returned?.text,
    advice: returned?.advice,
    studies: studies.filter(it => !it.prior).map(it => it.study_uid),
  };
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
              <ResultStudies referral={id} patient={chosen.patient} />
            </>
          )}
        </FormDialog>
      )}
    </>
  );
}

/** A result can go back without studies, so a patient whom this hospital cannot find is no obstacle. */
function ResultStudies(subject: { referral: string; patient?: string }) {
  const { t } = useText();
  const { data, error } = useReferralForm(subject);
  const form = Form.useFormInstance<Values>();
  const ticked = Form.useWatch('studies', form);
  useEffect(() => {
    const offered = ticked?.filter(uid => data?.studies.some(it => it.study_uid === uid));
    if (data && offered?.length !== ticked?.length) form.setFieldValue('studies', offered);
  }, [data, ticked]);
  if (error) return <Form.Item>{subject.patient ? <Failure error={error} /> : t('referralNoStudies')}</Form.Item>;
  if (!data) return <Spin />;
  return (
    <>
      <Form.Item><PatientLabel of={data} /></Form.Item>
      <StudiesField studies={data.studies} />
      {!!ticked?.length && <AgreementField />}
    </>
  );
}
