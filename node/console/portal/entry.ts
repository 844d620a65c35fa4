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

const codeInput = (): HTMLInputElement => el('input', { id: 'code', class: 'code', inputmode: 'numeric', autocomplete: 'off', maxlength: '32' });

export function showMessage(title: TextKey, message: () => string): void {
  show(() => ({ title, content: [card(warning(message()))] }));
}

/** `reason` says why the code is needed again. */
export function askCode(title: 'film' | 'consent' | 'archive', open: (code: string) => Promise<void>, reason?: unknown): void {
  const input = codeInput();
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
    const help = title !== 'consent' ? [el('h2', '', t('filmEntry')), el('p', '', t('filmEntryHelp'))] : [el('p', '', t('consentEntryHelp'))];
    return { title, content: [card(...help, form), muted(t('lostCode'))] };
  });
}

export const showExpertClosed = (): void => showMessage('film', () => t('expertClosed'));

/** Opening uses the link up, so it takes a tap, which a chat program's link preview does not make. */
export function inviteExpert(open: (code?: string) => Promise<void>, needsCode = false): void {
  const input = codeInput();
  async function attempt(): Promise<void> {
    try {
      await open(needsCode ? parseCode(input.value) : undefined);
    } catch (error) {
      if (codeOf(error) === 'not_found') showExpertClosed();
      else if (codeOf(error) === 'code_required') inviteExpert(open, true);
      else throw error instanceof Problem && error.code === 'wrong_code' ? new Problem('wrong_sms_code', error.attemptsLeft) : error;
    }
  }
  show(() => {
    const help = [el('p', '', t(needsCode ? 'smsCodeHelp' : 'expertEntryHelp')), IS_WECHAT && el('p', 'note', t('expertWeChat'))];
    const fields = needsCode ? [el('label', { for: 'code' }, t('smsCode')), input] : [];
    return { title: 'film', content: [card(el('h2', '', t('expertEntry')), ...help, ...fields, actionButton(t('openStudy'), attempt))] };
  });
}
