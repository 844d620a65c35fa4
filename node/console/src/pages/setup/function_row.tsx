// One function of a hospital: its name, what it does, and its control.
import type { ReactNode } from 'react';
import { useText } from '../../i18n';
import './function_row.css';

export function FunctionRow({ name, help, control, children }: { name: string; help: string; control: ReactNode; children?: ReactNode }) {
  return (
    <section className="function-row" aria-label={name}>
      <h3>{name}</h3>
      <p className="muted">{help}</p>
      <div className="row">{control}</div>
      {children && <div className="function-details">{children}</div>}
    </section>
  );
}

export function StateTag({ isOn }: { isOn: boolean }) {
  const { t } = useText();
  return <span className={isOn ? 'tag good' : 'tag plain'}>{t(isOn ? 'switchedOn' : 'switchedOff')}</span>;
}
