// The display check, the warning before signing, and what a report has recorded.
import { useQueryClient } from '@tanstack/react-query';
import { Button, Checkbox, Input } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { ActionForm, Dialog, Field } from '../../components/form';
import { useText } from '../../i18n';
import { drawPattern, randomDigits } from './pattern';
import { DISPLAYS, useStanding, workstationOf } from './workstation';

const PATTERN = { width: '100%', aspectRatio: '3', border: '8px solid #808080', imageRendering: 'pixelated' } as const;

export function CheckDialog({ name, hint, onClose }: { name?: string; hint?: string; onClose: () => void }) {
  const [{ t }, client] = [useText(), useQueryClient()];
  const [attempt, setAttempt] = useState(() => ({ name, shown: randomDigits(), isRepeated: false }));

  async function send(values: { name: string; seen?: string; clear?: boolean }) {
    // An input method may type full-width digits.
    const seen = (values.seen ?? '').normalize('NFKC').replace(/\D/g, '');
    const body = { workstation: workstationOf(window), name: values.name, shown: attempt.shown, seen, clear: !!values.clear };
    const { state } = await call(api.POST('/displays', { body }));
    await client.invalidateQueries({ queryKey: [DISPLAYS] });
    if (state === 'passed') onClose();
    else setAttempt({ name: values.name, shown: randomDigits(), isRepeated: true });
  }

  function draw(canvas: HTMLCanvasElement) {
    const observer = new ResizeObserver(() => drawPattern(canvas, attempt.shown));
    observer.observe(canvas);
    return () => observer.disconnect();
  }

  return (
    <Dialog title={t('displays')} width={840} onClose={onClose}>
      <div className="stack">
        {attempt.isRepeated ? <Notice type="warning" title={t('displayFailed')} /> : <p className="muted">{t('displayHelp')} {hint}</p>}
        <canvas ref={draw} role="img" aria-label={t('displayPattern')} style={PATTERN} />
        <ActionForm key={attempt.shown} action={send} submit="displayRecord" initial={{ name: attempt.name }} onCancel={onClose}>
          <div className="pair">
            <Field name="seen" label="displayDigits" extra={t('displayDigitsHelp')}><Input inputMode="numeric" maxLength={16} /></Field>
            <Field name="name" label="workstationName" required rules={[{ whitespace: true }]}><Input maxLength={64} placeholder={t('workstationNameExample')} /></Field>
          </div>
          <Field name="clear" valuePropName="checked"><Checkbox>{t('displayClear')}</Checkbox></Field>
        </ActionForm>
      </div>
    </Dialog>
  );
}

/** `view` is the window that shows the case's images. */
export function DisplayWarning({ id, view }: { id: string; view: Window }) {
  const [{ t, term }, { data }, [isOpen, setOpen]] = [useText(), useStanding(view, id), useState(false)];
  const isUnchecked = !!data && data.state !== 'passed';
  const faults = [data?.small && t('displaySmall'), isUnchecked && term('displayState', data.state)].filter(Boolean).join(' · ');
  return (
    <>
      {faults && (
        <p className="muted small display-warning">
          {t('displayWillRecord', { faults })}
          {isUnchecked && <Button size="small" type="link" onClick={() => setOpen(true)}>{t('displayBegin')}</Button>}
        </p>
      )}
      {isOpen && <CheckDialog name={data?.check?.name} hint={view === window ? '' : t('displayOtherScreen')} onClose={() => setOpen(false)} />}
    </>
  );
}

export function SignedOn({ display: { checked, small } }: { display: Schema['SigningDisplay'] }) {
  const { t } = useText();
  return (
    <div className="row">
      {small && <span className="tag plain">{t('signedOnSmall')}</span>}
      <span className="tag plain">{t(checked ? 'signedOnChecked' : 'signedOnUnchecked')}</span>
    </div>
  );
}
