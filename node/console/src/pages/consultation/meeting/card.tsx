// A case's meeting: its plan, its participants and its minutes.
import { useMutation } from '@tanstack/react-query';
import { Button, Card, Form, Input, Popconfirm, Select } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../../abilities';
import { api, call, type Schema } from '../../../api/client';
import { type Case, isOpen } from '../../../api/consultation';
import { useSites } from '../../../api/sites';
import { Failure, Notice } from '../../../components/feedback';
import { ActionForm, Field, FormDialog, TextField } from '../../../components/form';
import { PartnerPicker } from '../../../components/partner_picker';
import { DOCTORS } from '../../../components/people';
import { formatMinute } from '../../../format';
import { type TextKey, useText } from '../../../i18n';
import { type Show, useIsViewable } from '../images';
import { patientOf, usePersonName } from '../summary';
import { isSame, type Who } from './live';
import type { Meeting, MeetingRecord } from './state';

const CHARS_MAX = 2000;
/** A meeting's number or password in an invitation: its label, and its value. */
const DIAL_IN = /((?:会议|入会|参会)?密码|会议号|会议 ?ID|腾讯会议|Meeting (?:ID|number|password)|Passcode|Password) *[:：] *(\d{3,4}(?:[ -]\d{3,4}){2}|(?!https?:)[!-~]+)/gi;
const STATES: { [state: string]: TextKey } = { declined: 'meetingDeclined', 'access-ended': 'meetingRemoved' };

interface Props {
  meeting: Meeting;
  record: MeetingRecord;
  isHost: boolean;
}

/** Meeting services copy a whole invitation. A text with no address, or with several, is left for the node to refuse. */
function addressIn(text: string) {
  const found = text.match(/https?:\/\/[^\s，。；）]+/g);
  return found?.length === 1 ? found[0] : text;
}

/** The link keeps only the address, so the agenda takes the number and the password, in place of earlier ones. */
function withDialIn(agenda: string, invitation: string) {
  const found = [...invitation.replace(/https?:\/\/[!-~]+/g, ' ').matchAll(DIAL_IN)];
  const isReplaced = (line: string) => [...line.matchAll(DIAL_IN)].some(([whole, label]) => whole === line && found.some(it => it[1] === label));
  return [...agenda.split('\n').filter(it => !isReplaced(it)), ...new Set(found.map(it => it[0]))].join('\n');
}

const useIsHost = (of: Case) => useAbilities().may('readings') && of.outgoing;

/** A button whose failure appears beside it. With a question, it asks first. */
function Step({ label, question, primary, run }: { label: TextKey; question?: TextKey; primary?: boolean; run: () => Promise<unknown> }) {
  const { t } = useText();
  const { mutate, error, isPending } = useMutation({ mutationFn: run });
  const button = <Button size="small" type={primary ? 'primary' : 'default'} disabled={isPending} onClick={() => question || mutate()}>{t(label)}</Button>;
  return <>{question ? <Popconfirm title={t(question)} okText={t('confirm')} onConfirm={() => mutate()}>{button}</Popconfirm> : button}<Failure error={error} /></>;
}

export function PlanMeeting({ of, meeting: { record, act } }: { of: Case; meeting: Meeting }) {
  const { t } = useText();
  const [isAsking, setAsking] = useState(false);
  if (!useIsHost(of) || !isOpen(of.summary)) return null;
  const [title, time] = record?.open ? [t('meetingChange'), record.time] : [t('meetingPlan'), new Date().toISOString()];
  const initial = { time: formatMinute(time).replace(' ', 'T'), agenda: record?.agenda ?? of.question, link: record?.link ?? '' };
  const send = ({ time, agenda, link }: typeof initial) =>
    act({ action: 'plan', agenda: withDialIn(agenda, link), link: addressIn(link), time: new Date(time).toISOString() }).then(() => setAsking(false));
  return (
    <div>
      <Button size="small" onClick={() => setAsking(true)}>{title}</Button>
      {isAsking && (
        <FormDialog title={title} submit="confirm" initial={initial} action={send} onCancel={() => setAsking(false)}>
          <Field name="time" label="meetingTime" required><Input type="datetime-local" /></Field>
          <TextField name="agenda" label="meetingAgenda" charsMax={CHARS_MAX} required />
          <Field name="link" label="meetingLink" extra={t('meetingLinkHelp')}><Input /></Field>
        </FormDialog>
      )}
    </div>
  );
}

function Invite(props: Props & { id: string }) {
  const { t } = useText();
  const [isAsking, setAsking] = useState(false);
  return (
    <>
      <Button size="small" onClick={() => setAsking(true)}>{t('meetingInvite')}</Button>
      {isAsking && <InviteDialog {...props} close={() => setAsking(false)} />}
    </>
  );
}

function InviteDialog({ id, meeting: { act }, record, close }: Props & { id: string; close: () => void }) {
  const { t } = useText();
  const initial = { site: record.hospitals.length === 1 ? record.hospitals[0] : undefined };
  const send = ({ site, user }: Who) => act({ action: 'invite', site, user: user.slice(0, user.lastIndexOf('@')) }).then(close);
  return (
    <FormDialog<Who> title={t('meetingInvite')} submit="meetingSend" initial={initial} action={send} onCancel={close}>
      <GuestFields id={id} hospitals={record.hospitals} />
    </FormDialog>
  );
}

function GuestFields({ id, hospitals }: { id: string; hospitals: string[] }) {
  const [{ t }, { nameOf }, form] = [useText(), useSites(), Form.useFormInstance<Who>()];
  const [site, params] = [Form.useWatch('site', form), { path: { id } }];
  const find = (body: Schema['NamesakeSearch']) => call(api.POST('/consultations/{id}/meeting/doctors', { params, body }));
  const nameOfUser = async (body: Who) => (await call(api.POST('/consultations/{id}/meeting/guest', { params, body }))).name;
  return (
    <>
      <Field name="site" label="meetingHospital" extra={t('meetingHospitalHelp')} required>
        <Select showSearch={{ optionFilterProp: 'label' }} options={hospitals.map(value => ({ value, label: nameOf(value) }))} onChange={() => form.resetFields(['user'])} />
      </Field>
      <Field name="user" label="meetingUser" extra={t('meetingGuestHelp')} required><PartnerPicker roles={DOCTORS} {...{ site, find, nameOfUser }} /></Field>
    </>
  );
}

export function MeetingCard({ of, meeting, show }: { of: Case; meeting: Meeting; show: Show }) {
  const [{ t }, isHost, isViewable] = [useText(), useIsHost(of), useIsViewable(of)];
  const { record, error, act, own, mode, setMode } = meeting;
  if (!record) return <Failure error={error} />;
  const [props, study] = [{ meeting, record, isHost }, of.studies[0]!.study_uid];

  function enter(as: typeof mode) {
    setMode(as);
    show([study]);
  }

  const join = () => act({ action: 'join' }).then(() => enter('joined'));
  const isHostOutside = record.open && isHost && !record.may_join;
  const hasLostSeat = isHostOutside && record.members.some(it => isSame(it.person, own) && it.state === 'access-ended');
  return (
    <Card size="small" className={record.open ? undefined : 'meeting-over'} role="region" aria-label={t('meeting')} title={`${t('meeting')} · ${patientOf(of.summary)}`}
      extra={record.open ? formatMinute(record.time) : t('meetingOver')}>
      <div className="stack tight">
        <p className="written">{record.agenda}</p>
        {hasLostSeat && <Notice type="warning" title={t('meetingLostSeat')} />}
        <div className="row">
          {record.may_join && mode !== 'joined' && <Step primary label="meetingJoin" run={join} />}
          {isHostOutside && <Step primary label="meetingJoinAsHost" run={() => act({ action: 'invite', ...own }).then(join)} />}
          {!mode && !!record.marks.length && isViewable(study) && <Button size="small" onClick={() => enter('review')}>{t('meetingReview')}</Button>}
          {mode && <Button size="small" onClick={() => setMode(undefined)}>{t(mode === 'joined' ? 'meetingLeave' : 'meetingEndReview')}</Button>}
          {record.open && /^https?:\/\//.test(record.link) && <Button size="small" href={record.link} title={record.link} target="_blank" rel="noreferrer">{t('meetingVideo')}</Button>}
          {record.open && isHost && <Invite {...props} id={of.summary.id} />}
          <PlanMeeting of={of} meeting={meeting} />
          {record.open && isHost && <Step label="meetingEnd" question="meetingAskEnd" run={() => act({ action: 'end' })} />}
        </div>
        {mode === 'joined' && <Following {...props} />}
        {!mode && <Failure error={meeting.marks.error} />}
        {record.open && record.members.map(it => <Member key={`${it.person.site}/${it.person.user}`} {...props} member={it} />)}
        <Minutes {...props} />
      </div>
    </Card>
  );
}

function Following({ meeting: { live } }: Props) {
  const { t } = useText();
  if (!live.scene.connected) return <Notice type="warning" title={t('meetingConnecting')} />;
  if (live.isPresenting) return <Notice type="info" title={t('meetingYouPresent')} />;
  const hasPresenter = live.scene.present.some(it => it.presents);
  return (
    <div className="row">
      {hasPresenter && <Button size="small" type={live.isAway ? 'primary' : 'default'} onClick={() => live.lookAway(!live.isAway)}>{t(live.isAway ? 'meetingFollow' : 'meetingLookAway')}</Button>}
      <Step label={hasPresenter ? 'meetingAsk' : 'meetingPresent'} run={() => live.steer({ command: 'ask' })} />
      {live.isBehind && <Notice type="warning" title={t('meetingBehind')} />}
    </div>
  );
}

function Member({ meeting: { live, act, own }, isHost, member: { person, state } }: Props & { member: Schema['MeetingMember'] }) {
  const [{ t }, nameOf, who] = [useText(), usePersonName(), { site: person.site, user: person.user }];
  const [here, ending] = [live.scene.present.find(it => isSame(it, who)), STATES[state]];
  if (state === 'closed') return null;
  return (
    <div className="row" role="group" aria-label={person.name} data-user={person.user}>
      <span>{nameOf(person)}</span>
      {ending && <span className="tag plain">{t(ending)}</span>}
      {here && <span className="tag good">{t(here.presents ? 'meetingPresenter' : 'meetingHere')}</span>}
      {here && !here.has_images && <span className="tag caution">{t('meetingNoImages')}</span>}
      {here?.asks && <span className="tag own">{t('meetingAsks')}</span>}
      {here && !here.presents && (isHost || live.isPresenting) && <Step label="meetingHandOver" run={() => live.steer({ command: 'hand-over', ...who })} />}
      {state === 'declined' && isHost && <Step label="meetingRemove" run={() => act({ action: 'remove', ...who })} />}
      {state === 'invited' && isHost !== isSame(who, own) && (
        <Step label={isHost ? 'meetingRemove' : 'meetingDecline'} question="meetingAskRemove" run={() => act({ action: 'remove', ...who })} />
      )}
    </div>
  );
}

function Minutes({ meeting: { act, own }, record, isHost }: Props) {
  const [{ t }, nameOf] = [useText(), usePersonName()];
  const [sent, setSent] = useState(0);
  // What was typed stays on the page when the meeting ends.
  const [isTyping, setTyping] = useState(false);

  async function send({ text }: { text: string }) {
    await act({ action: 'minute', text });
    setSent(sent + 1);
    setTyping(false);
  }

  return (
    <>
      <details>
        <summary>{t('meetingAttendance', { count: record.attendance.length })}</summary>
        {record.attendance.map((it, at) => <p key={at} className="small">{nameOf(it.person)} · {formatMinute(it.joined)}</p>)}
      </details>
      <ol className="entries">
        {record.minutes.map(({ id, by, time, text, struck }) => (
          <li key={id}>
            <div className="row">
              <span className="muted small">{nameOf(by)} · {formatMinute(time)}</span>
              {record.may_strike && !struck && (isHost || isSame(by, own)) && <Step label="meetingStrike" question="meetingAskStrike" run={() => act({ action: 'strike', id })} />}
            </div>
            <p className="written">{struck ? <del>{text}</del> : text}</p>
            {struck && <p className="muted small">{t('meetingStruckBy', { name: nameOf(struck.by), time: formatMinute(struck.time) })}</p>}
          </li>
        ))}
      </ol>
      {(record.may_minute || isTyping) && (
        <ActionForm key={sent} submit="meetingAddMinute" action={send} onChange={({ text }) => setTyping(!!text)}>
          <TextField name="text" label="meetingMinutes" charsMax={CHARS_MAX} required />
        </ActionForm>
      )}
    </>
  );
}
