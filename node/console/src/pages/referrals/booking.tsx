// A referral's slot: its state, rescheduling, the no-show, and the patient's sheet.
import { useQueryClient } from '@tanstack/react-query';
import { Button } from 'antd';
import { useState } from 'react';
import { api, call } from '../../api/client';
import { Notice } from '../../components/feedback';
import { Dialog, FormDialog } from '../../components/form';
import { formatName } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { ReferralQuestions, saveForReferral, splitReplies } from '../screening/booking';
import { SCREENING } from '../screening/contrast';
import { useReferralSheet } from '../screening/panels';
import { initialOf, presentReplies, type Replies } from '../screening/questions';
import { appointmentOf, type Referral, REFERRALS } from './parts';
import { choiceOf, ItemField, SlotFields, type SlotValues, useItemChoices } from './slots';

export function Booking({ of }: { of: Referral }) {
  const { t, term } = useText();
  const client = useQueryClient();
  const [dialog, setDialog] = useState<'slot' | 'no-show' | 'sheet'>();
  const [areAnswersLost, setAnswersLost] = useState(false);
  const { booking, summary } = of;
  if (!booking || !(summary.slot || booking.may_request)) return null;
  const params = { path: { id: summary.id } };
  const close = () => setDialog(undefined);
  const [isConfirmed, chooseLabel] = [summary.slot === 'confirmed', t(booking.accession ? 'slotMove' : 'slotChoose')];
  const titled = (label: string) => `${label} · ${formatName(summary.person.name)}`;

  async function done() {
    close();
    await Promise.all([REFERRALS, SCREENING].map(key => client.invalidateQueries({ queryKey: [key] })));
  }

  function requested(areAnswersSaved: boolean) {
    setAnswersLost(!areAnswersSaved);
    return done();
  }

  const markNoShow = () => call(api.POST('/patient-referrals/{id}/no-show', { params })).then(done);
  return (
    <>
      {booking.requested && <Notice type="info" title={t('slotRequested', { slot: appointmentOf(booking.requested) })} />}
      {booking.refusal && <Notice type="error" title={term('slotRefusal', booking.refusal)} lines={isConfirmed ? [t('slotKept')] : []} />}
      {areAnswersLost && <Notice type="warning" title={t('screeningNotSaved')} />}
      {booking.double_booked && <Notice type="warning" title={t('slotDoubleBooked')} />}
      {summary.slot === 'lapsed' && <Notice type="warning" title={t('slotLapsed')} />}
      <div className="row">
        {isConfirmed && <Button type="primary" onClick={() => setDialog('sheet')}>{t('slotSheet')}</Button>}
        {booking.may_request && <Button onClick={() => setDialog('slot')}>{chooseLabel}</Button>}
        {booking.may_mark_no_show && <Button onClick={() => setDialog('no-show')}>{t('slotNoShow')}</Button>}
        {isConfirmed && <span className="muted">{booking.patient_phone} {t(booking.reminded ? 'slotReminded' : 'slotNotReminded')}</span>}
      </div>
      {dialog === 'slot' && <SlotDialog of={of} title={titled(chooseLabel)} onRequested={requested} onCancel={close} />}
      {dialog === 'no-show' && (
        <FormDialog title={titled(t('slotNoShow'))} submit="confirm" action={markNoShow} onCancel={close}><p className="form-note">{t('slotNoShowAsk')}</p></FormDialog>
      )}
      {dialog === 'sheet' && isConfirmed && <Dialog title={t('slotSheet')} onClose={close}><Sheet of={of} /></Dialog>}
    </>
  );
}

interface SlotProps {
  of: Referral;
  title: string;
  onRequested: (areAnswersSaved: boolean) => Promise<void>;
  onCancel: () => void;
}

function SlotDialog({ of: { summary, booking }, title, onRequested, onCancel }: SlotProps) {
  // The version that the form shows, whatever is read later.
  const [screening] = useState(useReferralSheet(summary.id).data);
  const to = summary.to ?? '';
  const item = booking?.item;
  const initial = { patient_phone: booking?.patient_phone, ...(screening && initialOf(presentReplies(screening))) };

  async function request(values: SlotValues & Replies) {
    const { replies, rest } = splitReplies<SlotValues>(values);
    await call(api.POST('/patient-referrals/{id}/slot', { params: { path: { id: summary.id } }, body: choiceOf({ item, ...rest }) }));
    await onRequested(await saveForReferral(summary.id, replies, screening));
  }

  return (
    <FormDialog<SlotValues & Replies> title={title} submit="confirm" initial={initial} action={request} onCancel={onCancel}>
      {!item && <ItemField to={to} required />}
      <SlotFields to={to} item={item} />
      {screening?.may_answer && <ReferralQuestions patient={screening.patient} person={summary.person} fixed={{ to, item }} />}
    </FormDialog>
  );
}

function Sheet({ of: { summary, booking, phone } }: { of: Referral }) {
  const { t } = useText();
  const [item] = useItemChoices([booking?.item ?? '']).options;
  const facts: [TextKey, string | null | undefined][] = [
    ['patient', formatName(summary.person.name)],
    ['timetableItems', item?.label ?? summary.wanted],
    ['referralAppointment', summary.appointment && appointmentOf(summary.appointment)],
    ['accession', booking?.accession],
    ['referralFrom', `${summary.by.site_name} ${phone}`],
  ];
  return (
    <div className="stack">
      <section className="slip sheet stack tight">
        <h2>{summary.to_name} · {t('slotSheet')}</h2>
        <dl>{facts.map(([key, value]) => <div key={key}><dt>{t(key)}</dt><dd>{value}</dd></div>)}</dl>
        {booking?.preparation && <><strong>{t('slotPreparation')}</strong><p className="written">{booking.preparation}</p></>}
        <p>{t('slotBring')}</p>
      </section>
      <div><Button type="primary" onClick={() => window.print()}>{t('print')}</Button></div>
    </div>
  );
}
