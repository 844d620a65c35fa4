// The form of a new referral, for a patient or from a consultation.
import { Button, Input, Radio, Select } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, type Schema } from '../../api/client';
import type { Case } from '../../api/consultation';
import { useContacts, useSites } from '../../api/sites';
import { Loaded, Notice } from '../../components/feedback';
import { ActionForm, Dialog, Field, TextField } from '../../components/form';
import { type Search, SearchBox } from '../../components/search_box';
import { formatDate } from '../../format';
import { useText } from '../../i18n';
import { useFindingLine } from '../consultation/critical';
import { useOutsideFindings } from '../consultation/outside_findings';
import { AgreementField } from '../consultation/request';
import { PatientLabel } from '../patients/person';
import { ReferralQuestions, saveForReferral, splitReplies } from '../screening/booking';
import { ContrastReactions } from '../screening/panels';
import { LINE_CHARS_MAX, StudiesField, TEXT_CHARS_MAX, useReferralForm } from './parts';
import { choiceOf, LetterSlot, type SlotValues } from './slots';

type Values = Schema['NewReferral'] & SlotValues;

interface Props {
  subject: Schema['ReferralSubject'];
  initial?: Values;
}

/** Without a subject, it asks for the patient. */
export function Refer({ subject, initial }: Partial<Props>) {
  const { t } = useText();
  const [opened, setOpened] = useState<{ search?: Search }>();
  const chosen = subject ?? (opened?.search && { patient: opened.search.text });
  if (!useAbilities().may('readings')) return null;
  return (
    <div>
      <Button type={subject ? 'default' : 'primary'} onClick={() => setOpened({})}>{t('referralNew')}</Button>
      {opened && (
        <Dialog title={t('referralNew')} width={720} onClose={() => setOpened(undefined)}>
          <div className="stack referral-letter">
            {!subject && <SearchBox label="referralPatient" onSearch={search => setOpened({ search })} />}
            {chosen && <Letter key={opened.search?.id} subject={chosen} initial={initial} />}
          </div>
        </Dialog>
      )}
    </div>
  );
}

export function ReferFromCase({ of }: { of: Case }) {
  const { t } = useText();
  const findingLine = useFindingLine();
  const outside = useOutsideFindings(of).data ?? [];
  if (!of.outgoing || of.studies[0]?.withdrawn) return null;
  const report = of.reports.find(it => it.signer && !it.superseded && !it.withdrawn);
  const date = formatDate(of.studies[0]!.study_date);
  const critical = [...outside, ...of.critical].map(finding => t('rowCritical', { names: findingLine(finding) }));
  const lines = [...critical, report?.text.impression, report?.text.advice].filter(Boolean);
  const reason = lines.length ? [`${t('examinedOn', { date })} ${of.studies[0]!.holder_name}`, ...lines].join('\n') : '';
  const urgency = critical.length ? 'emergency' : 'routine';
  return <Refer subject={{ consultation: of.summary.id }} initial={{ to: report?.signer?.site, reason, urgency, studies: of.studies.map(it => it.study_uid) }} />;
}

function Letter({ subject, initial }: Props) {
  const { contactOf } = useContacts();
  const { t, options } = useText();
  const [query, { nameOf }] = [useReferralForm(subject), useSites()];
  // The link to a referral that was sent without its answers.
  const [unanswered, setUnanswered] = useState<string>();

  async function send(entered: Values) {
    const { replies, rest: { item, slot, patient_phone, ...values } } = splitReplies<Values>(entered);
    const body = { ...values, patient: query.data?.patient, consultation: subject.consultation ?? '' };
    const booked = { referral: body, slot: choiceOf({ item, slot, patient_phone, date: values.date }) };
    const sent = await (item ? call(api.POST('/slots/bookings', { body: booked })) : call(api.POST('/patient-referrals', { body })));
    const link = `#/referral/${sent.summary.id}`;
    if (await saveForReferral(sent.summary.id, replies)) window.location.hash = link;
    else setUnanswered(link);
  }

  if (unanswered) return <><Notice type="warning" title={t('screeningNotSaved')} /><div><Button type="primary" href={unanswered}>{t('screeningOpenReferral')}</Button></div></>;

  const defaults = ({ hospitals, studies }: Schema['ReferralForm']): Values => ({
    kind: 'treatment',
    urgency: initial?.urgency ?? 'routine',
    reason: initial?.reason,
    to: hospitals.find(id => id === initial?.to || hospitals.length === 1),
    studies: studies.map(it => it.study_uid).filter(uid => initial?.studies?.includes(uid)),
  });
  return (
    <Loaded query={query}>
      {form => (!form.hospitals.length ? <Notice type="warning" title={t('referralNoHospital')} /> : (
        <>
          <PatientLabel of={form} />
          <ContrastReactions patient={form.patient}>
            <ActionForm<Values> submit="referralSend" action={send} initial={defaults(form)}>
              <Field name="kind" label="referralKind"><Radio.Group options={options('referralKind')} /></Field>
              <Field name="to" label="referralTo" required><Select options={form.hospitals.map(value => ({ value, label: contactOf(value, nameOf(value)) }))} /></Field>
              <LetterSlot patient={form.patient}>
                <Field name="wanted" label="referralWanted" required><Input maxLength={LINE_CHARS_MAX} /></Field>
                <Field name="date" label="referralDate" required><Input type="date" /></Field>
              </LetterSlot>
              <TextField name="reason" label="referralReason" charsMax={TEXT_CHARS_MAX} required />
              <Field name="urgency" label="urgency" extra={t('referralUrgencyHelp')}><Radio.Group options={options('urgency')} /></Field>
              <Field name="phone" label="referralPhone"><Input maxLength={LINE_CHARS_MAX} /></Field>
              <ReferralQuestions patient={form.patient} person={form.person} />
              <StudiesField studies={form.studies} />
              <AgreementField />
            </ActionForm>
          </ContrastReactions>
        </>
      ))}
    </Loaded>
  );
}
