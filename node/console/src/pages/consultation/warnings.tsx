// The dialog between a report and its submission: what may be wrong with it, or advice that lacks a date.
import { Button } from 'antd';
import { type MouseEvent, type ReactNode, useState } from 'react';
import type { Schema } from '../../api/client';
import type { Case } from '../../api/consultation';
import { Failure, Notice } from '../../components/feedback';
import { Dialog } from '../../components/form';
import { useText } from '../../i18n';
import { RaiseDialog } from './critical';
import type { Text } from './draft';
import { ReportSections } from './reports';
import { patientOf } from './summary';

/** A half of the screen. */
export type Side = 'left' | 'right';

/** A key makes a click with a count of 0, which has no place. */
export const sideOf = (click: MouseEvent): Side | undefined => (click.detail ? (click.clientX < window.innerWidth / 2 ? 'left' : 'right') : undefined);

interface Props {
  of: Case;
  text: Text;
  /** Empty if only advice without a date has opened the dialog. */
  warnings: Schema['ReportWarning'][];
  advice: ReactNode;
  /** One of them arose while the dialog was open. */
  areNew: boolean;
  /** Of the click that drew these warnings. The confirming button stands on the other side, so that a second click misses it. */
  clickedSide?: Side;
  error: unknown;
  isPending: boolean;
  onConfirm: (side?: Side) => void;
  onBack: () => void;
}

export function Warnings({ of, text, warnings, advice, areNew, clickedSide, error, isPending, onConfirm, onBack }: Props) {
  const { t, language } = useText();
  const [isRaising, setRaising] = useState(false);
  const mayRaise = of.actions.includes('critical') && warnings.some(warning => warning.kind === 'critical');
  const hasWarnings = warnings.length > 0;
  const lines = warnings.map(warning => (language === 'zh' ? warning.message_zh : warning.message));
  // Back to the report, because raising a finding outdates these warnings.
  if (isRaising) return <RaiseDialog of={of} onClose={onBack} />;
  const back = <Button key="back" type={hasWarnings ? 'primary' : 'default'} onClick={onBack}>{t('backToReport')}</Button>;
  // New warnings replace the button, so that it loses the focus and a repeated Enter does not confirm them.
  const confirm = (
    <Button key={`confirm ${lines.join()}`} type={hasWarnings ? 'default' : 'primary'} danger={hasWarnings} loading={isPending} onClick={click => onConfirm(sideOf(click))}>
      {t('submitAnyway')}
    </Button>
  );
  return (
    <Dialog title={patientOf(of.summary)} width={640} onClose={onBack}>
      <div className="stack">
        {hasWarnings ? <Notice type="warning" title={t(areNew ? 'checkReportAgain' : 'checkReport')} lines={lines} /> : <Notice type="info" title={t('adviceAsk')} />}
        {mayRaise && <div><Button type="primary" danger disabled={isPending} onClick={() => setRaising(true)}>{t('directRaise')}</Button></div>}
        {advice}
        <ReportSections text={text} />
        <Failure error={error} />
        <div className="warning-choices">{clickedSide === 'left' ? [back, confirm] : [confirm, back]}</div>
      </div>
    </Dialog>
  );
}
