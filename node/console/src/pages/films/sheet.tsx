// The printed sheet of a cloud film or a credential.
import { Button } from 'antd';
import type { ReactNode } from 'react';
import type { Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { formatDate, formatMinute, formatName } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { Printout } from './printout';

const LABELS = {
  film: ['films', 'filmUse', 'filmKeep'],
  consent: ['credential', 'credentialUse', 'credentialKeep'],
  archive: ['patientArchive', 'patientArchiveUse', 'patientArchiveKeep'],
} as const;

interface Props {
  issued: Schema['IssuedLink'];
  /** The identifier on a credential. Whoever finds the sheet sees only its end. */
  patient?: string;
  onDone: () => void;
}

export function Sheet({ issued, patient = '', onDone }: Props): ReactNode {
  const { t } = useText();
  const [title, use, keep] = LABELS[issued.link.kind];
  const facts: [TextKey, string][] = [
    ['patient', issued.link.kind !== 'consent' ? formatName(issued.patient_name) : `****${patient.slice(-4)}`],
    ['study', issued.description],
    ['studyDate', issued.study_date && formatDate(issued.study_date)],
    ['accession', issued.accession],
    ['until', formatMinute(issued.link.expires)],
  ];
  const steps: TextKey[] = ['filmScan', 'filmEnter', use];
  return (
    <div className="stack">
      <Notice type="info" title={t('sheetOnce')} />
      <section className="slip sheet stack tight">
        <h2>{issued.hospital} · {t(title)}</h2>
        <img alt={t('qrCode')} src={`data:image/svg+xml,${encodeURIComponent(issued.qr_svg)}`} />
        <p>{t('accessCode')} <span className="secret">{issued.code}</span></p>
        <dl>{facts.filter(([, value]) => value).map(([key, value]) => <div key={key}><dt>{t(key)}</dt><dd>{value}</dd></div>)}</dl>
        <ol>{steps.map(step => <li key={step}>{t(step)}</li>)}</ol>
        <p><strong>{t(keep)}</strong> {t('sheetHelp')}</p>
      </section>
      <div className="row">
        {issued.has_printout && <Printout of={issued} />}
        <Button type="primary" onClick={() => window.print()}>{t('print')}</Button>
        <Button onClick={onDone}>{t('done')}</Button>
      </div>
    </div>
  );
}
