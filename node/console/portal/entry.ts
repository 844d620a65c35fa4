// The screens before a session: the access code, and the expert's invitation.
import { codeOf, Problem } from './api';
import { actionButton, card, el, fill, IS_WECHAT, muted, show, warning } from './dom';
import { explain, t, type TextKey } from './text';

/** No further code helps after these. */
const FINAL = ['not_found', 'locked'];

/** Chinese input methods produce full-width characters, and a printed 0 or 1 is easily read as a letter. */
function parseCode(typed: string): string {
  const code = typed.normalize('NFKC').replace(/[\s\u2010-\u2015\u2212-]/g, '').replace(/o/gi, '0').replace(/[il]/gi, '1');
  if (!/^\d{8}$/.test(code)) throw new Problem('code_format');
  return code;
}

export function showMessage(title: TextKey, message: () => string): void {
  show(() => ({ title, content: [card(warning(message()))] }));
}

/** `reason` says why the code is needed again. */
export function askCode(title: 'film' | 'consent', open: (code: string) => Promise<void>, reason?: unknown): void {
  const input = el('input', { id: 'code', class: 'code', inputmode: 'numeric', autocomplete: 'off', maxlength: '32' });
  let failure = reason;
  show(() => {
    const submit = el('button', 'primary', t('enter'));
    const message = el('div', '', !!failure && warning(explain(failure)));
    const form = el('form', 'stack', el('label', { for: 'code' }, t('code')), input, message, submit);
    form.addEventListener('submit', async event => {
      event.preventDefault();
      submit.disabled = true;
      fill(message);
      try {
        await open(parseCode(input.value));
      } catch (error) {
        failure = error;
        if (FINAL.includes(codeOf(error))) showMessage(title, () => explain(error));
        else fill(message, warning(explain(error)));
      }
      submit.disabled = false;
    });
    const help = title === 'film' ? [el('h2', '', t('filmEntry')), el('p', '', t('filmEntryHelp'))] : [el('p', '', t('consentEntryHelp'))];
    return { title, content: [card(...help, form), muted(t('lostCode'))] };
  });
}

export const showExpertClosed = (): void => showMessage('film', () => t('expertClosed'));

/** Opening uses the link up, so it takes a tap, which a chat program's link preview does not make. */
export function inviteExpert(open: () => Promise<void>): void {
  const attempt = (): Promise<void> => open().catch((error: unknown) => (codeOf(error) === 'not_found' ? showExpertClosed() : Promise.reject(error)));
  show(() => {
    const help = [el('p', '', t('expertEntryHelp')), IS_WECHAT && el('p', 'note', t('expertWeChat'))];
    return { title: 'film', content: [card(el('h2', '', t('expertEntry')), ...help, actionButton(t('openStudy'), attempt))] };
  });
}
