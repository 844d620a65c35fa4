// The patient's expert links, and the list of who accessed the study.
import { call, msUntil } from './api';
import { actionButton, button, card, type Child, el, fill, loaded, muted } from './dom';
import { formatTime, joined, twoDigits } from './format';
import { t, term } from './text';

const TICK_MS = 1000;

interface NewLink {
  id: string;
  url: string;
  qr_svg: string;
}

interface Link {
  id: string;
  created: string;
  expires: string;
  state: 'waiting' | 'opened' | 'expired' | 'revoked';
}

interface Accesses {
  entries: { time: string; who: string; hospital: string | null; role: string | null; purpose: string | null; grounds: string | null; action: string }[];
  truncated: boolean;
  unconfirmed_hospitals: string[];
}

export class ExpertLinks {
  /** The node tells a link's address only once. */
  private readonly created = new Map<string, NewLink>();
  private readonly list = el('div', '');
  private readonly phone = el('input', { id: 'phone', type: 'tel', autocomplete: 'off', maxlength: '24' });
  private readonly path: string;

  constructor(studyPath: string, private readonly sendsCodes: boolean) {
    this.path = `${studyPath}/expert-links`;
  }

  draw(): HTMLElement {
    const create = actionButton(t('createLink'), async () => {
      const link = await call<NewLink>('POST', this.path, { phone: this.phone.value });
      this.created.set(link.id, link);
      this.refresh();
    });
    this.refresh();
    const fields = this.sendsCodes ? [el('label', { for: 'phone' }, t('expertPhone')), this.phone, muted(t('expertPhoneHelp'))] : [];
    return el('div', 'stack', card(el('h2', '', t('shareTitle')), muted(t('shareHelp')), ...fields, create), this.list);
  }

  private refresh(): void {
    fill(this.list, loaded(() => call<Link[]>('GET', this.path), links => links.map(link => this.entry(link))));
  }

  private entry({ id, created, expires, state }: Link): HTMLElement {
    const isLive = state === 'waiting' || state === 'opened';
    const address = state === 'waiting' && this.created.get(id);
    const revoke = (): Promise<void> => call('DELETE', `${this.path}/${id}`).then(() => this.refresh());
    return card(
      el('div', 'spread', el('span', isLive ? 'tag live' : 'tag', term('link', state)), isLive && countdown(expires, () => this.refresh())),
      ...(address ? handOver(address) : []),
      muted(t('created', { time: formatTime(created) })),
      isLive && actionButton(t('revoke'), revoke, 'danger'),
    );
  }
}

/** Stops when it leaves the page. */
function countdown(expires: string, onOver: () => void): HTMLElement {
  const clock = el('strong', { role: 'timer' });
  function draw(): void {
    const seconds = Math.max(Math.ceil(msUntil(expires) / 1000), 0);
    clock.textContent = `${Math.floor(seconds / 60)}:${twoDigits(seconds % 60)}`;
  }
  const timer = setInterval(() => {
    const isOver = msUntil(expires) <= 0;
    if (isOver || !clock.isConnected) clearInterval(timer);
    if (isOver && clock.isConnected) onOver();
    draw();
  }, TICK_MS);
  draw();
  return el('span', '', t('timeLeft'), clock);
}

function handOver({ url, qr_svg }: NewLink): Child[] {
  const address = el('p', 'address', url);
  const outcome = el('p', { class: 'muted', role: 'status' });
  async function copy(): Promise<void> {
    try {
      await navigator.clipboard.writeText(url);
      fill(outcome, t('copied'));
    } catch {
      // WeChat on Android refuses the clipboard API.
      getSelection()?.selectAllChildren(address);
      fill(outcome, t(document.execCommand('copy') ? 'copied' : 'copyByHand'));
    }
  }
  const qr = el('img', { class: 'qr', alt: t('expertLink'), src: `data:image/svg+xml,${encodeURIComponent(qr_svg)}` });
  return [el('p', '', t('scanOrCopy')), qr, address, button(t('copy'), copy, { class: 'primary' }), outcome];
}

export function accessLog(studyPath: string): HTMLElement {
  const entry = ({ time, who, hospital, role, purpose, grounds, action }: Accesses['entries'][number]): HTMLElement => {
    const details = joined([term('action', action), term('role', role), (who === 'staff' || who === 'hospital') && term('purpose', purpose), term('grounds', grounds)]);
    return el('li', '', el('strong', '', (who === 'hospital' && hospital) || term('who', who)), muted(joined([formatTime(time), details])));
  };
  const list = loaded(
    () => call<Accesses>('GET', `${studyPath}/accesses`),
    ({ entries, truncated, unconfirmed_hospitals }) => [
      ...unconfirmed_hospitals.map(hospital => el('p', 'note', t('accessesUnconfirmed', { hospital }))),
      entries.length ? el('ul', '', ...entries.map(entry)) : muted(t('noAccesses')),
      truncated && el('p', 'note', t('accessesCut')),
    ],
  );
  return card(el('h2', '', t('accesses')), muted(t('accessesHelp')), list);
}
