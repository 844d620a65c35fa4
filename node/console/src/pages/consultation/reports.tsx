// Every version of a case's report, and the opinions, newest first.
import { Button, Card } from 'antd';
import type { Schema } from '../../api/client';
import { type Case, caseAddress } from '../../api/consultation';
import { Notice } from '../../components/feedback';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { usePersonName } from './summary';

type Report = Schema['CaseReport'];

export const SECTIONS = [['findings', 'reportFindings'], ['impression', 'impression'], ['advice', 'advice']] as const;

export function ReportSections({ text }: { text: Schema['ReportText'] }) {
  const { t } = useText();
  return SECTIONS.map(([name, label]) => text[name] && <div key={name}><h3>{t(label)}</h3><p className="written">{text[name]}</p></div>);
}

export function Reports({ of }: { of: Case }) {
  const { t } = useText();
  if (!of.reports.length) return null;
  return (
    <Card size="small" role="region" aria-label={t('caseReports')} title={t('caseReports')}>
      <ol className="entries">
        {of.reports.map((it, index) => (
          <li key={index}>
            {it.superseded
              ? <details><summary><Heading of={it} /></summary><Content id={of.summary.id} of={it} /></details>
              : <><Heading of={it} /><Content id={of.summary.id} of={it} /></>}
          </li>
        )).reverse()}
      </ol>
    </Card>
  );
}

function Heading({ of: { version, status, signer, superseded, withdrawn, time } }: { of: Report }) {
  const { t, term } = useText();
  return (
    <>
      {!!version && <strong>{t('versionNumber', { version })} </strong>}
      <span className={`tag ${superseded || withdrawn ? 'plain' : signer ? 'good' : 'caution'}`}>{term('reportStatus', status)}</span>{' '}
      {withdrawn && <span className="tag alarm">{term('caseAlert', 'report-withdrawn')}</span>}{' '}
      {superseded && <span className="tag alarm">{t('reportSuperseded')}</span>} <span className="muted">{formatMinute(time)}</span>
    </>
  );
}

function Content({ id, of }: { id: string; of: Report }) {
  const { t } = useText();
  const nameOf = usePersonName();
  const address = (form: string) => caseAddress(id, `reports/${of.version}/${form}`);
  return (
    <div className="stack tight report-version">
      {of.withdrawn && <Notice type="warning" title={t('caseReportWithdrawn')} />}
      {of.study_changed && <Notice type="warning" title={t('studyChangedSince')} />}
      {of.reason && <div><h3>{t('correctionReason')}</h3><p className="written">{of.reason}</p></div>}
      <ReportSections text={of.text} />
      <div className="muted">
        <p>{t('writtenBy', { name: nameOf(of.author) })}</p>
        {of.signer && <p>{t('signedBy', { name: nameOf(of.signer) })}</p>}
        {of.filed && <p>{t('reportFiled')}</p>}
      </div>
      {!!of.version && (
        <div className="row">
          <Button size="small" href={address('page')} target="_blank">{t('print')}</Button>
          <Button size="small" href={address('fhir')} download>FHIR</Button>
          {of.filed && <Button size="small" href={address('dicom')} download>DICOM SR</Button>}
        </div>
      )}
    </div>
  );
}
