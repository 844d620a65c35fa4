// One request's warnings and answers, their form, and the consent sheet.
import { Button } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, type Schema } from '../../api/client';
import { useSites } from '../../api/sites';
import { Loaded, Notice } from '../../components/feedback';
import { Dialog, FormDialog, TextField } from '../../components/form';
import { Results } from '../../components/laboratory';
import { formatDate, formatMinute } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { PatientLabel, plainId, usePersonText } from '../patients/person';
import { useAdvice } from './advice';
import { AlertNotice, withoutReaction } from './alert';
import { ContrastForm, ContrastLine, NOTE_CHARS_MAX, type Sheet, useRefresh } from './contrast';
import { askedIn, formOf, gapsIn, initialOf, presentReplies, QuestionField, QUESTIONS, type Replies, repliesOf, useReplyText } from './questions';
import { useVersions } from './versions';

interface DialogProps {
  of: Sheet;
  /** The hospital to which a referral goes. */
  performer?: string | null;
  onClose: () => void;
}

const BLANK = '______________';

/** An answer stays in view when the examination no longer needs it. */
const questionsOf = (of: Sheet, replies: Replies) => QUESTIONS.filter(question => askedIn(of).includes(question) || replies[question] !== null);

/** Its place shows the recorded reactions, so they are not repeated. */
export function SheetAlert({ of, subject }: { of: Sheet; subject?: string }) {
  const advice = useAdvice(of);
  const hasRecord = of.history.some(record => record.dose.reaction && record.id !== of.given?.id);
  return <AlertNotice of={hasRecord ? withoutReaction(of.alert) : of.alert} subject={subject} advice={advice} />;
}

/** The answers and the steps. A `SheetAlert` belongs above it. */
export function SheetView({ of, performer }: Omit<DialogProps, 'onClose'>) {
  const [{ t, terms }, { may, isClinician }] = [useText(), useAbilities()];
  const [opened, setOpened] = useState<'answers' | 'contrast' | 'consent' | 'versions'>();
  const gaps = gapsIn(of);
  const dialog = { of, performer, onClose: () => setOpened(undefined) };
  return (
    <section className="stack tight" aria-label={`${t('screening')} · ${of.examination}`}>
      <strong>{[t('screening'), of.examination, formatDate(of.date), of.accession].filter(Boolean).join(' · ')}</strong>
      {!!gaps.length && (
        <Notice type="info" title={t('screeningGaps', { questions: terms('screeningQuestion', gaps) })} lines={of.urgency === 'emergency' ? [t('screeningEmergency')] : []} />
      )}
      {of.contrast === 'unknown' && <p className="muted">{t('screeningNotUnderstood')}</p>}
      {of.awaits_upgrade && <Notice type="warning" title={t('screeningUpgrade')} />}
      {of.answered && <Entry of={of} entry={of.answered} conditions={of.conditions.answered} />}
      {of.referred.map((it, index) => <Entry key={index} of={of} entry={it} conditions={of.conditions.referred[index]} label={t('screeningReferred')} />)}
      {!!of.kidney.length && <Results results={of.kidney} title="labKidney" />}
      {of.given && <div><strong>{t('contrastGiven')}</strong><ContrastLine of={of.given} patient={of.patient} /></div>}
      {!isClinician && <p className="muted small">{t('screeningNotesHidden')}</p>}
      {of.questions.includes('reaction') && <p className="muted small">{t('screeningScope')}</p>}
      <div className="row">
        {of.may_answer && <Button type={gaps.length ? 'primary' : 'default'} onClick={() => setOpened('answers')}>{t('screeningEdit')}</Button>}
        {of.state && may('consultations') && <Button onClick={() => setOpened('contrast')}>{t('contrastRecord')}</Button>}
        <Button onClick={() => setOpened('consent')}>{t('screeningConsent')}</Button>
        {isClinician && (of.state || of.answered) && <Button onClick={() => setOpened('versions')}>{t('screeningVersions')}</Button>}
      </div>
      {opened === 'answers' && (isClinician ? <AnswersForm {...dialog} limits={[]} /> : <DeskForm {...dialog} />)}
      {opened === 'versions' && <Versions {...dialog} />}
      {opened === 'contrast' && <ContrastForm {...dialog} />}
      {opened === 'consent' && <ConsentSheet {...dialog} />}
    </section>
  );
}

interface EntryProps {
  of: Sheet;
  entry: Schema['ScreeningEntry'];
  conditions?: Schema['ConditionAnswers'] | null;
  label?: string;
}

function Entry({ of, entry: { answers, by, site_name, time }, conditions, label }: EntryProps) {
  const { term } = useText();
  const replyText = useReplyText();
  const replies = repliesOf(answers, conditions);
  const lines = questionsOf(of, replies).map(it => `${term('screeningQuestion', it)}: ${replyText(replies[it] ?? '—')}`);
  return (
    <div>
      <p className="written">{[...lines, answers.note].filter(Boolean).join(' · ')}</p>
      <p className="muted small">{[label, site_name, by, formatMinute(time)].filter(Boolean).join(' · ')}</p>
    </div>
  );
}

function Versions({ of, onClose }: DialogProps) {
  const { t } = useText();
  const query = useVersions(of);
  return (
    <Dialog title={t('screeningVersions')} width={760} onClose={onClose}>
      <div className="stack">
        <Loaded query={query}>
          {({ items, carried, carried_conditions, doses }) => (
            <>
              {items.map(({ entry, conditions, is_addition }) => (
                <Entry key={entry.answers.version} of={of} entry={entry} conditions={conditions} label={is_addition ? t('screeningAdded') : undefined} />
              ))}
              {carried && <Entry of={of} entry={carried} conditions={carried_conditions} label={t('screeningCarried')} />}
              {!!doses.length && <div><strong>{t('contrastEarlier')}</strong>{doses.map(dose => <ContrastLine key={dose.dose.version} of={dose} />)}</div>}
              {!items.length && !carried && !doses.length && <p className="muted">{t('screeningNoVersions')}</p>}
            </>
          )}
        </Loaded>
      </div>
    </Dialog>
  );
}

/** A registrar's form opens once it is known which answers are a clinician's. */
function DeskForm({ of: latest, onClose }: DialogProps) {
  const { t } = useText();
  const [of] = useState(latest);
  const query = useVersions(of);
  if (query.data) return <AnswersForm of={of} onClose={onClose} limits={query.data.limits} />;
  return query.error && <Dialog title={t('screening')} onClose={onClose}><Loaded query={query}>{() => null}</Loaded></Dialog>;
}

function AnswersForm({ of: latest, limits, onClose }: DialogProps & { limits: Schema['ScreeningLimit'][] }) {
  const [{ t }, refresh] = [useText(), useRefresh()];
  const { isClinician } = useAbilities();
  // The version that the form shows, whatever is read later.
  const [of] = useState(latest);
  const allowed = (question: string) => limits.find(limit => limit.question === question)?.choices;
  const before = presentReplies(of);

  async function save(replies: Replies) {
    const request = { params: { path: { id: of.id } }, body: { ...formOf(replies), patient: of.patient, version: of.answered?.answers.version } };
    await (of.state ? call(api.PUT('/screenings/{id}/answers', request)) : call(api.PUT('/patient-referrals/{id}/screening', request))).finally(refresh);
    onClose();
  }

  return (
    <FormDialog<Replies> title={`${t('screening')} · ${of.examination}`} submit="save" action={save} initial={initialOf(before)} onCancel={onClose}>
      <div className="form-note"><PatientLabel of={of} /></div>
      {questionsOf(of, before).map(name => <QuestionField key={name} name={name} allowed={allowed(name)} />)}
      <TextField name="note" label="screeningNote" extra={!isClinician && t('screeningDeskNote')} charsMax={NOTE_CHARS_MAX} />
    </FormDialog>
  );
}

function ConsentSheet({ of, performer, onClose }: DialogProps) {
  const [{ t, term, terms }, { inFull }, { nameOf }, { site }] = [useText(), usePersonText(), useSites(), useSession().session.user];
  const { isClinician } = useAbilities();
  const replyText = useReplyText();
  const replies = presentReplies(of);
  const resultText = ({ name, value, unit, flag, range, observed }: Schema['LabResult']) =>
    [name, value, unit, flag, range && t('labRange', { range }), `(${observed})`].filter(Boolean).join(' ');
  const rows = [
    [t('patient'), `${inFull(of.person)} · ${plainId(of.patient)}`],
    [t('screeningPerformer'), performer],
    [t('bookingItem'), [of.examination, formatDate(of.date), of.accession].filter(Boolean).join(' · ')],
    ...questionsOf(of, replies).map(it => [term('screeningQuestion', it), replyText(replies[it] ?? BLANK)]),
    [t('labKidney'), of.kidney.map(resultText).join(' · ')],
    [t('screeningNote'), replies.note],
    [t('screeningWarnings'), terms('screeningWarning', of.warnings)],
  ];
  return (
    <Dialog title={t('screeningConsent')} width={760} onClose={onClose}>
      <section className="slip quarterly stack">
        <h2>{nameOf(site)} · {t('screeningConsentTitle')}</h2>
        <table><tbody>{rows.filter(([, value]) => value).map(([label, value]) => <tr key={label}><th scope="row">{label}</th><td>{value}</td></tr>)}</tbody></table>
        {!isClinician && <p>{t('screeningNotesHidden')}</p>}
        {of.questions.map(it => term('screeningRisk', it, '')).filter(Boolean).map(it => <p key={it}>{it}</p>)}
        <p><strong>{t('screeningConsentText')}</strong></p>
        {(['screeningSignPatient', 'screeningSignStaff', 'screeningSignDate'] as const).map(it => <p key={it}>{t(it)} {BLANK}</p>)}
      </section>
      <Button type="primary" onClick={() => window.print()}>{t('print')}</Button>
    </Dialog>
  );
}
