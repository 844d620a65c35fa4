// One request's warnings and answers, their form, and the consent sheet.
import { Button, Radio } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call, type Schema } from '../../api/client';
import { useSites } from '../../api/sites';
import { Loaded, Notice } from '../../components/feedback';
import { Dialog, Field, FormDialog, TextField } from '../../components/form';
import { Results } from '../../components/laboratory';
import { NumberInput } from '../../components/number_input';
import { formatDate, formatMinute } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { PatientLabel, plainId, usePersonText } from '../patients/person';
import { ContrastForm, ContrastLine, NOTE_CHARS_MAX, type Sheet, useRefresh } from './contrast';
import { useVersions } from './versions';

type Answers = Schema['ScreeningAnswers'];

interface DialogProps {
  of: Sheet;
  /** The hospital to which a referral goes. */
  performer?: string | null;
  onClose: () => void;
}

const QUESTIONS = ['severity', 'infection', 'pregnancy', 'implants', 'reaction', 'egfr'] as const;
const BLANK = '______________';

/** An order does not take over a referral's denial of a reaction that is on record. */
function answersOf(of: Sheet): Answers {
  const referred: Answers = of.referred[0]?.answers ?? {};
  const isOutdated = referred.reaction === false && of.history.some(it => it.dose.reaction && it.id !== of.id);
  return of.answered?.answers ?? (isOutdated ? { ...referred, reaction: null } : referred);
}

const answerTo = (answers: Answers, question: (typeof QUESTIONS)[number]) => answers[question] ?? (answers.unknown?.includes(question) ? 'unknown' : null);
/** An answer stays in view when the examination no longer needs it. */
const questionsOf = (of: Sheet, answers: Answers) => QUESTIONS.filter(it => of.questions.includes(it) || answerTo(answers, it) !== null);

export function SheetView({ of, performer }: Omit<DialogProps, 'onClose'>) {
  const [{ t, term, terms }, { may, isClinician }] = [useText(), useAbilities()];
  const [opened, setOpened] = useState<'answers' | 'contrast' | 'consent' | 'versions'>();
  const dialog = { of, performer, onClose: () => setOpened(undefined) };
  return (
    <section className="stack tight" aria-label={`${t('screening')} · ${of.examination}`}>
      <strong>{[t('screening'), of.examination, formatDate(of.date), of.accession].filter(Boolean).join(' · ')}</strong>
      {!!of.warnings.length && <Notice type="error" title={t('screeningWarnings')} lines={of.warnings.map(it => term('screeningWarning', it))} />}
      {!!of.gaps.length && (
        <Notice type="warning" title={t('screeningGaps', { questions: terms('screeningQuestion', of.gaps) })} lines={of.urgency === 'emergency' ? [t('screeningEmergency')] : []} />
      )}
      {of.awaits_upgrade && <Notice type="warning" title={t('screeningUpgrade')} />}
      {of.answered && <Entry of={of} entry={of.answered} />}
      {of.referred.map((it, index) => <Entry key={index} of={of} entry={it} label={t('screeningReferred')} />)}
      {!!of.kidney.length && <Results results={of.kidney} title="labKidney" />}
      {of.given && <div><strong>{t('contrastGiven')}</strong><ContrastLine of={of.given} patient={of.patient} /></div>}
      {!isClinician && <p className="muted small">{t('screeningNotesHidden')}</p>}
      {of.questions.includes('reaction') && <p className="muted small">{t('screeningScope')}</p>}
      <div className="row">
        {of.may_answer && <Button type={of.gaps.length ? 'primary' : 'default'} onClick={() => setOpened('answers')}>{t('screeningEdit')}</Button>}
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

function Entry({ of, entry: { answers, by, site_name, time }, label }: { of: Sheet; entry: Schema['ScreeningEntry']; label?: string }) {
  const { term } = useText();
  const lines = questionsOf(of, answers).map(it => `${term('screeningQuestion', it)}: ${term('screeningAnswer', String(answerTo(answers, it) ?? '—'))}`);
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
          {({ items, carried, doses }) => (
            <>
              {items.map(({ entry, is_addition }) => <Entry key={entry.answers.version} of={of} entry={entry} label={is_addition ? t('screeningAdded') : undefined} />)}
              {carried && <Entry of={of} entry={carried} label={t('screeningCarried')} />}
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
  const [{ t, term }, refresh] = [useText(), useRefresh()];
  const { isClinician } = useAbilities();
  // The version that the form shows, whatever is read later.
  const [of] = useState(latest);
  const allowed = (question: string) => limits.find(limit => limit.question === question)?.choices;
  const choices = (question: string) =>
    [...(question === 'severity' ? ['stable', 'serious', 'critical'] : [false, true]), 'unknown'].map(value => ({
      value,
      label: term('screeningAnswer', String(value)),
      disabled: allowed(question)?.includes(String(value)) === false,
    }));

  function help(question: string) {
    const open = allowed(question);
    if (open) return t(open.length > 1 ? 'screeningRaiseOnly' : 'screeningLocked');
    return question === 'egfr' && t('screeningEgfrHelp');
  }

  const before = answersOf(of);
  const initial: Answers = { ...before, ...Object.fromEntries(QUESTIONS.filter(it => it !== 'egfr').map(it => [it, answerTo(before, it)])) };

  async function save(values: Answers) {
    const stated = Object.fromEntries(Object.entries(values).filter(([name, value]) => name === 'note' || value !== 'unknown'));
    const [unknown, egfr] = [QUESTIONS.filter(it => values[it] === 'unknown'), values.egfr && Math.floor(values.egfr)];
    const request = { params: { path: { id: of.id } }, body: { ...stated, unknown, egfr, patient: of.patient, version: of.answered?.answers.version } };
    await (of.state ? call(api.PUT('/screenings/{id}/answers', request)) : call(api.PUT('/patient-referrals/{id}/screening', request))).finally(refresh);
    onClose();
  }

  return (
    <FormDialog<Answers> title={`${t('screening')} · ${of.examination}`} submit="save" action={save} initial={initial} onCancel={onClose}>
      <div className="form-note"><PatientLabel of={of} /></div>
      {questionsOf(of, before).map(name => (
        <Field key={name} name={name} caption={term('screeningQuestion', name)} extra={help(name)}>
          {name === 'egfr' ? <NumberInput min={0} max={300} precision={3} disabled={!!allowed(name)} /> : <Radio.Group name={name} options={choices(name)} />}
        </Field>
      ))}
      <TextField name="note" label="screeningNote" extra={!isClinician && t('screeningDeskNote')} charsMax={NOTE_CHARS_MAX} />
    </FormDialog>
  );
}

function ConsentSheet({ of, performer, onClose }: DialogProps) {
  const [{ t, term, terms }, { inFull }, { nameOf }, { site }] = [useText(), usePersonText(), useSites(), useSession().session.user];
  const { isClinician } = useAbilities();
  const answers = answersOf(of);
  const rows = [
    [t('patient'), `${inFull(of.person)} · ${plainId(of.patient)}`],
    [t('screeningPerformer'), performer],
    [t('bookingItem'), [of.examination, formatDate(of.date), of.accession].filter(Boolean).join(' · ')],
    ...questionsOf(of, answers).map(it => [term('screeningQuestion', it), term('screeningAnswer', String(answerTo(answers, it) ?? BLANK))]),
    [t('labKidney'), of.kidney.map(it => `${it.name} ${it.value} ${it.unit} (${it.observed})`).join(' · ')],
    [t('screeningNote'), answers.note],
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
