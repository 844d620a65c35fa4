// Builds elements and draws screens. A string only ever becomes a text node.
import { explain, language, switchLanguage, t, type TextKey } from './text';

export type Child = Node | string | false | null | undefined;
type Tags = HTMLElementTagNameMap;

export const IS_WECHAT = /MicroMessenger/i.test(navigator.userAgent);

export function fill(parent: Element, ...children: Child[]): void {
  parent.textContent = '';
  parent.append(...children.filter((child): child is Node | string => !!child));
}

/** `attributes` may be just the class. */
export function el<Tag extends keyof Tags>(tag: Tag, attributes: string | Record<string, string>, ...children: Child[]): Tags[Tag] {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(typeof attributes === 'string' ? { class: attributes } : attributes)) {
    element.setAttribute(name, value);
  }
  fill(element, ...children);
  return element;
}

export function button(label: string, onClick: () => unknown, attributes: Record<string, string> = {}): HTMLButtonElement {
  const element = el('button', { type: 'button', ...attributes }, label);
  element.addEventListener('click', onClick);
  return element;
}

export const card = (...children: Child[]): HTMLElement => el('section', 'card', ...children);
export const muted = (text: string): HTMLElement => el('p', 'muted', text);
export const warning = (text: string): HTMLElement => el('p', { class: 'warning', role: 'alert' }, text);

/** A button that waits for its request, and shows a failure under itself. */
export function actionButton(label: string, action: () => Promise<unknown>, style = 'primary'): HTMLElement {
  const control = button(label, run, { class: style });
  const box = el('div', 'stack', control);
  async function run(): Promise<void> {
    control.disabled = true;
    while (control.nextSibling) control.nextSibling.remove();
    await action().catch((error: unknown) => box.append(warning(explain(error))));
    control.disabled = false;
  }
  return box;
}

/** Shows what `load` returns, or its failure with a button to retry. */
export function loaded<T>(load: () => Promise<T>, draw: (value: T) => Child[]): HTMLElement {
  const box = el('div', 'stack');
  function run(): void {
    fill(box, el('p', { class: 'muted', role: 'status' }, t('loading')));
    load().then(
      value => box.isConnected && fill(box, ...draw(value)),
      (error: unknown) => fill(box, warning(explain(error)), button(t('retry'), run)),
    );
  }
  run();
  return box;
}

export interface Screen {
  title: TextKey;
  content: Child[];
  /** Fills the display, without scrolling. */
  isFixed?: boolean;
  leave?: () => unknown;
  /** The screen must have been opened by a `forwardButton`. */
  back?: () => unknown;
  tabs?: HTMLElement;
}

let goBack: Screen['back'];
window.addEventListener('popstate', () => goBack?.());

/** Opens a screen from which the phone's own back key returns. That key would otherwise close the page. */
export function forwardButton(label: string, open: () => void): HTMLElement {
  return button(label, () => {
    history.pushState(null, '');
    open();
  }, { class: 'entry' });
}

/** Replaces the page. `draw` runs again when the language changes. */
export function show(draw: () => Screen): void {
  const { title, content, isFixed, leave, back, tabs } = draw();
  goBack = back;
  const switcher = button(t('otherLanguage'), () => {
    switchLanguage();
    show(draw);
  });
  document.documentElement.lang = language();
  document.title = t(title);
  document.body.className = isFixed ? 'fixed' : '';
  const header = el('header', '', el('h1', '', t(title)), switcher, leave && button(t('leave'), leave), back && button(t('back'), () => history.back()));
  fill(document.body, header, el('main', '', ...content), tabs);
  window.scrollTo(0, 0);
}
