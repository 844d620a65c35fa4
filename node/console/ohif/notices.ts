// The two ways to tell a reader that something is wrong: a cover over the whole viewer, and banners at its foot.
import { create, frame, say } from './page';

export interface Notice {
  heading: string;
  text: string;
  /** The node's own message. */
  detail?: string;
  /** What a reload opens in a window of its own. */
  address: string;
}

const COVER_STYLE = `position: fixed; inset: 0; z-index: 2147483647; width: 100vw; height: 100vh; max-width: none;
  max-height: none; margin: 0; padding: 24px; box-sizing: border-box; border: 8px solid #c62828; display: grid; gap: 28px;
  place-content: center; justify-items: center; background: #111; color: #fff; text-align: center;
  white-space: pre-line; font: 20px/1.6 sans-serif`;
const BANNERS_STYLE = `position: fixed; inset: auto 5vw 40px; z-index: 2147483647; display: grid; gap: 6px; justify-items: center;
  pointer-events: none; text-align: center; white-space: pre-line; font: 600 14px/1.4 sans-serif`;

function styled<Tag extends keyof HTMLElementTagNameMap>(tag: Tag, style: string, properties: Partial<HTMLElementTagNameMap[Tag]> = {}) {
  const element = create(tag, properties);
  element.style.cssText = style;
  return element;
}

export const reloadLink = (address: string) =>
  styled('a', 'padding: 0.3em 1em; border: 1px solid; border-radius: 6px; pointer-events: auto', {
    href: frame?.getAttribute('src') ?? address,
    textContent: say('重新加载', 'Reload'),
  });

export const detailLine = (textContent = '') =>
  styled('samp', 'max-width: 760px; overflow-wrap: anywhere; opacity: 0.8; font: 12px/1.4 sans-serif', { textContent, lang: 'en', hidden: !textContent });

const cover = styled('dialog', COVER_STYLE, { id: 'tessera-closed' });
cover.setAttribute('role', 'alertdialog');
const covering: { closure?: Notice; failure?: Notice } = {};
let drawn = '';

/** Covers the whole viewer and says why, or withdraws that kind of notice. A closure goes before a failure, which it may explain. */
export function setCover(kind: keyof typeof covering, notice?: Notice) {
  covering[kind] = notice;
  const shown = covering.closure ?? covering.failure;
  if (!shown) {
    cover.close();
    return cover.remove();
  }
  if (drawn !== JSON.stringify(shown)) {
    drawn = JSON.stringify(shown);
    const title = styled('h1', 'font-size: 28px; font-weight: 600; color: #ff8a80', { textContent: shown.heading });
    // The alarm's banner lives in the cover while that is shown.
    const alarm = cover.querySelector('#tessera-alarm') ?? '';
    cover.replaceChildren(title, create('p', { textContent: shown.text }), reloadLink(shown.address), detailLine(shown.detail), alarm);
  }
  if (cover.open) return;
  document.documentElement.append(cover);
  cover.showModal();
}

const banners = styled('div', BANNERS_STYLE);

export function createBanner(id: string, role: 'status' | 'alert') {
  const banner = styled('div', 'display: grid; gap: 6px; justify-items: center; padding: 6px 14px; border-radius: 6px', { id });
  banner.setAttribute('role', role);
  return banner;
}

/** Banners are stacked, so that none hides another. */
export function showBanner(banner: HTMLElement, tone: 'warning' | 'error') {
  Object.assign(banner.style, tone === 'error' ? { background: '#c62828', color: '#fff' } : { background: '#ffd54a', color: '#000' });
  if (!banner.isConnected) banners.append(banner);
  if (!banners.isConnected) document.documentElement.append(banners);
}
