// Every version of a case's report, and the opinions, newest first.
import { Button, Card } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import type { Schema } from '../../api/client';
import { type Case, caseAddress } from '../../api/consultation';
import { Failure, Notice } from '../../components/feedback';
import { ReportView, sectionsFrom } from '../../components/report';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { SignedOn } from '../displays/check';
import { FilmDialog } from '../films/film_dialog';
import { useFindingLine } from './critical';
import { useOutsideFindings } from './outside_findings';
import { Signature } from './signature';
import { patientOf, usePersonName } from './summary';
import { hasWithdrawnFinding } from './timeline';

type Report = Schema['CaseReport'];

export const SECTIONS = [['findings', 'reportFindings'], ['impression', 'impression'], ['advice', 'advice']] as const;

/** A text that is not issued yet. */
export function ReportSections({ text }: { text: Schema['ReportText'] }) {
  return <ReportView sections={sectionsFrom(text)} />;
}

export function Reports({ of }: { of: Case }) {
  const { t } = useText();
  if (!of.reports.length) return null;
  return (
    <Card size="small" role="region" aria-label={t('caseReports')} title={t('caseReports')} extra={<Handout of={of} />}>
      {of.reports.some(it => (it.version ?? 0) > of.reports.length) && <p className="muted">{t('caseVersionsSkipped')}</p>}
      <ol className="entries">
        {of.reports.map((it, index) => (
          <li key={index}>
            {it.superseded
              ? <details><summary><Tags of={it} /> <span className="muted">{t('reportedAt', { time: formatMinute(it.time) })}</span></summary><Version of={of} report={it} /></details>
              : <Version of={of} report={it} />}
          </li>
        )).reverse()}
      </ol>
    </Card>
  );
}

/** The case's number, and at the requesting site the patient's printout, which comes with a new film. */
function Handout({ of: { summary, reports, studies: [study] } }: { of: Case }) {
  const [{ t }, { may }, [isOpen, setOpen]] = [useText(), useAbilities(), useState(false)];
  const isRequester = useSession().session.user.site === summary.requester.site;
  const isOffered = isRequester && may('films') && !study?.withdrawn && reports.some(it => it.filed && !it.superseded);
  return (
    <div className="row">
      {summary.number && <span className="muted">{t('reportNumber', { number: summary.number })}</span>}
      {isOffered && <Button size="small" onClick={() => setOpen(true)}>{t('patientPrintout')}</Button>}
      {isOpen && study && <FilmDialog study={study.study_uid} title={patientOf(summary)} onClose={() => setOpen(false)} />}
    </div>
  );
}

function Tags({ of: { version, status, signer, superseded, withdrawn } }: { of: Report }) {
  const { t, term } = useText();
  return (
    <span>
      {!!version && <strong>{t('versionNumber', { version })} </strong>}
      <span className={`tag ${superseded || withdrawn || signer ? 'plain' : 'caution'}`}>{term('reportStatus', status)}</span>{' '}
      {withdrawn && <span className="tag alarm">{term('caseAlert', 'report-withdrawn')}</span>}{' '}
      {superseded && <span className={`tag ${signer ? 'alarm' : 'plain'}`}>{t('reportSuperseded')}</span>}
    </span>
  );
}

function Version({ of, report }: { of: Case; report: Report }) {
  const { summary, studies: [study], critical } = of;
  const outside = useOutsideFindings(of);
  const { t } = useText();
  const nameOf = usePersonName();
  const findingLine = useFindingLine();
  const isRequester = useSession().session.user.site === summary.requester.site;
  // A file cannot warn of a withdrawn finding, so the node withholds that version's and the earlier ones.
  const isWithheld = of.reports.some(other => (other.version ?? 0) >= (report.version ?? 0) && hasWithdrawnFinding(of, other.version));
  const hasDicom = !!report.filed && isRequester && !study?.withdrawn && !isWithheld;
  const address = (form: string) => caseAddress(summary.id, `reports/${report.version}/${form}`);
  const isEarlier = (finding: { raised: string }) => Date.parse(finding.raised) <= Date.parse(report.time);
  // The case has a notice for each of its own later findings, but none for those from outside.
  const raised = [...(outside.data ?? []).filter(finding => !report.superseded || isEarlier(finding)), ...critical.filter(isEarlier)];
  const sections = sectionsFrom({
    ...report.text,
    critical: raised.map(findingLine).join('\n'),
    correction: report.reason,
  });
  // A superseded version has these in the line that unfolds it.
  const heading = report.superseded ? {} : { time: formatMinute(report.time), tags: <Tags of={report} /> };
  return (
    <div className="stack tight report-version">
      <Failure error={outside.error} />
      {report.withdrawn && <Notice type="warning" title={t('caseReportWithdrawn')} />}
      {!report.superseded && hasWithdrawnFinding(of, report.version) && <Notice type="warning" title={t('caseFindingWithdrawn')} />}
      {report.study_changed && <Notice type="warning" title={t('studyChangedSince')} />}
      <ReportView examination={study && { date: study.study_date, hospital: study.holder_name }} sections={sections} {...heading}>
        <div className="muted">
          <p>{t('writtenBy', { name: nameOf(report.author) })}</p>
          {report.signer && <p>{t('signedBy', { name: nameOf(report.signer) })}</p>}
          {report.filed && <p>{t('reportFiled')}</p>}
        </div>
        {report.display && <SignedOn display={report.display} />}
        {!!report.version && report.signature && <Signature id={summary.id} version={report.version} of={report.signature} />}
        {!!report.version && (
          <p className="report-links">
            <a href={address('pdf')} download>{t('reportPdf')}</a>
            <a href={address('page')} target="_blank">{t('print')}</a>
            <a href={address('fhir')} download>FHIR</a>
            {hasDicom && <a href={address('dicom')} download>DICOM SR</a>}
          </p>
        )}
      </ReportView>
    </div>
  );
}
