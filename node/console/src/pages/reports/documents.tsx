// A study's stored reports, each once, with its PDF as a link.
import { Button } from 'antd';
import { useEffect, useMemo, useState } from 'react';
import { isSignedBy, sectionsOf, withFiles } from '../../../portal/sections';
import type { Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { ActionForm, TextField } from '../../components/form';
import { type Examination, ReportView } from '../../components/report';
import { useText } from '../../i18n';
import { NoReport } from './missing';

type Report = Schema['Report'];
type Withdraw = (report: string, reason: string) => Promise<void>;

interface Props {
  study: string;
  reports: Report[];
  /** Left out where it stands right above. */
  examination?: Examination;
  withdraw?: Withdraw;
}

/** The fixed type keeps a browser from treating another hospital's file as a page of this origin. */
export const pdfOf = (base64: string) => new Blob([Uint8Array.from(atob(base64), it => it.charCodeAt(0))], { type: 'application/pdf' });

export function StudyReports({ study, reports, examination, withdraw }: Props) {
  const { t } = useText();
  const issues = new Set(reports.filter(report => report.standing === 'current').map(report => report.title + report.time));
  return (
    <div className="stack tight">
      {!reports.length && <NoReport study={study} />}
      {issues.size > 1 && <Notice type="info" title={t('severalReports')} />}
      {withFiles(reports).map(({ report, files }) => <StoredReport key={report.sop_instance_uid} {...{ report, files, examination, withdraw }} />)}
    </div>
  );
}

/** Marks a document that is not the study's current report. */
export function Standing({ of: { standing } }: { of: Report }) {
  const { t } = useText();
  if (!standing || standing === 'current' || standing === 'unreadable') return null;
  const labels = { preliminary: 'standingPreliminary', replaced: 'standingReplaced', 'not-a-report': 'standingNotAReport' } as const;
  return <span className="tag alarm">{t(labels[standing])}</span>;
}

function StoredReport({ report, files, examination, withdraw }: Omit<Props, 'study' | 'reports'> & { report: Report; files: Report[] }) {
  const { t } = useText();
  const text = report.format === 'text' ? report.text ?? '' : '';
  const sections = useMemo(() => sectionsOf(text), [text]);
  const author = report.author ? t('writtenBy', { name: report.author }) : report.standing === 'current' && t('reportWithoutAuthor');
  // The title stays above, because it may say that the report is a correction, or that its study was deleted.
  const tags = <><span className="muted">{report.title}</span><Standing of={report} /></>;
  return (
    <ReportView examination={examination} time={report.time} tags={tags} sections={sections}>
      {report.format === 'unreadable' && <Notice type="warning" title={t('reportUnreadable')} lines={[report.text ?? '']} />}
      {author && !isSignedBy(text, report.author) && <p className="muted">{author}</p>}
      {files.map(file => <Pdf key={file.sop_instance_uid} of={file} isEmbedded={!sections.length} />)}
      {withdraw && <Withdrawal report={report} withdraw={withdraw} />}
    </ReportView>
  );
}

function Pdf({ of: { sop_instance_uid: uid, pdf }, isEmbedded }: { of: Report; isEmbedded: boolean }) {
  const { t } = useText();
  const [address, setAddress] = useState<string>();
  useEffect(() => {
    const created = URL.createObjectURL(pdfOf(pdf ?? ''));
    setAddress(created);
    return () => URL.revokeObjectURL(created);
  }, [pdf]);
  if (!address) return null;
  return (
    <>
      <p><a href={address} download={`report-${uid}.pdf`}>{t('savePdf')}</a></p>
      {isEmbedded && navigator.pdfViewerEnabled && <object key={address} type="application/pdf" data={`${address}#navpanes=0&view=FitH`} aria-label={t('report')} />}
    </>
  );
}

function Withdrawal({ report, withdraw }: { report: Report; withdraw: Withdraw }) {
  const { t } = useText();
  const [isAsking, setAsking] = useState(false);
  if (!isAsking) return <div><Button size="small" onClick={() => setAsking(true)}>{t('withdrawReport')}</Button></div>;
  return (
    <ActionForm<{ reason: string }> danger submit="confirm" action={({ reason }) => withdraw(report.sop_instance_uid, reason)} onCancel={() => setAsking(false)}>
      <TextField name="reason" label="reason" extra={t('withdrawReportHelp')} charsMax={500} required />
    </ActionForm>
  );
}
