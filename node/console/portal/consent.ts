// The consent credential's page: lists, grants and withdraws consents. It opens no study.
import { call } from './api';
import { actionButton, button, card, type Child, el, fill, loaded, muted, show } from './dom';
import { formatTime, joined } from './format';
import { t, term, type TextKey } from './text';

const PURPOSES = ['treatment', 'recognition', 'consultation'];
const DAYS = [7, 30, 90, 365];

export interface ConsentSession {
  hospital: string;
  patient: string;
  expires: string;
  hospitals: { id: string; name: string }[];
  days_max: number;
}

interface Consent {
  id: string;
  hospital: string | null;
  hospital_name: string | null;
  purposes: string[];
  all_studies: boolean;
  until: string | null;
  state: string;
  can_withdraw: boolean;
}

interface Outcome {
  certified: boolean;
}

type Changed = (outcome: Outcome, done: TextKey) => void;

export function showConsents(session: ConsentSession, leave: () => void, notice?: TextKey): void {
  show(() => {
    const heading = muted(t('consentOf', { hospital: session.hospital, patient: session.patient.replace(/^[^*]*\*+/, '****') }));
    // The answer may arrive after the patient has signed out.
    const changed: Changed = ({ certified }, done) => heading.isConnected && showConsents(session, leave, certified ? done : 'queued');
    const list = loaded(
      () => call<Consent[]>('GET', 'consents'),
      consents => [consents.length ? el('ul', '', ...liveFirst(consents).map(it => entry(it, changed))) : muted(t('noConsents'))],
    );
    const content = [
      heading,
      notice && el('p', { class: 'note', role: 'status' }, t(notice)),
      card(el('h2', '', t('consents')), list),
      card(el('h2', '', t('grant')), session.hospitals.length ? grantForm(session, changed) : muted(t('noHospitals'))),
    ];
    return { title: 'consent', leave, content };
  });
}

const liveFirst = (consents: Consent[]): Consent[] => [...consents.filter(it => it.can_withdraw), ...consents.filter(it => !it.can_withdraw)];

/** Replaces the contents of `box` with a question, until it is cancelled. */
function confirmIn(box: HTMLElement, question: string, answer: HTMLElement): void {
  const before = [...box.childNodes];
  fill(box, el('p', 'note', question), answer, button(t('cancel'), () => fill(box, ...before)));
}

function entry(consent: Consent, changed: Changed): HTMLElement {
  const { id, purposes, all_studies, until, state, can_withdraw } = consent;
  const hospital = consent.hospital_name ?? consent.hospital ?? t('allHospitals');
  const withdraw = async (): Promise<void> => changed(await call('DELETE', `consents/${id}`), 'withdrawn');
  const ask = (): void => confirmIn(actions, t('askWithdraw', { hospital }), actionButton(t('confirmWithdraw'), withdraw, 'danger'));
  const actions = el('div', 'stack', button(t('withdraw'), ask, { class: 'danger' }));
  const terms = [
    purposes.map(it => term('purpose', it)).join(' / ') || t('anyPurpose'),
    t(all_studies ? 'allStudies' : 'someStudies'),
    until && t('until', { time: formatTime(until) }),
  ];
  const title = el('div', 'spread', el('strong', '', hospital), el('span', state === 'active' ? 'tag live' : 'tag', term('consent', state)));
  return el('li', 'stack', title, muted(joined(terms)), can_withdraw && actions);
}

function grantForm(session: ConsentSession, changed: Changed): HTMLElement {
  const select = (id: string, options: [value: string, label: string][]): HTMLSelectElement =>
    el('select', { id, required: '' }, ...options.map(([value, label]) => el('option', { value }, label)));
  const hospital = select('hospital', [['', t('chooseHospital')], ...session.hospitals.map(({ id, name }): [string, string] => [id, name])]);
  const purpose = select('purpose', PURPOSES.map(it => [it, term('purpose', it)]));
  const choices = [...DAYS.filter(it => it < session.days_max), session.days_max];
  const days = select('days', choices.map(count => [String(count), t('days', { count })]));
  const field = (label: TextKey, control: HTMLElement): Child => el('div', '', el('label', { for: control.id }, t(label)), control);
  const form = el('form', 'stack', field('hospital', hospital), field('purpose', purpose), field('duration', days), el('button', 'primary', t('proceed')));
  form.addEventListener('submit', event => {
    event.preventDefault();
    const body = { hospital: hospital.value, purpose: purpose.value, days: Number(days.value) };
    const names = { hospital: hospital.selectedOptions[0]?.text ?? '', holder: session.hospital, purpose: term('purpose', body.purpose) };
    const grant = async (): Promise<void> => changed(await call('POST', 'consents', body), 'granted');
    confirmIn(form, t('askGrant', { ...names, count: body.days }), actionButton(t('confirmGrant'), grant));
  });
  return form;
}
