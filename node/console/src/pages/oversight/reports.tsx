// Previews, issues and lists the monthly reports.
import { useMutation } from '@tanstack/react-query';
import { Button, Card } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { FormDialog } from '../../components/form';
import { Person } from '../../components/people';
import { PagedTable, usePages } from '../../components/table';
import { download } from '../../download';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { formatMonth } from './figures';
import { Basis, Checkpoint } from './provenance';
import { Selected, Selection, useOverview } from './selection';

type Report = Schema['MonthlyReport'];

const FORMATS = [['pdf', 'PDF'], ['xlsx', 'Excel']] as const;

interface DownloadProps {
  read: (format: (typeof FORMATS)[number][0]) => Promise<Schema['MonthlyReportFile']>;
  label?: (format: string) => string;
}

function Downloads({ read, label = format => format }: DownloadProps) {
  const save = useMutation({
    mutationFn: read,
    onSuccess: ({ name, file, media_type }) => download(name, new Blob([Uint8Array.from(atob(file), it => it.charCodeAt(0))], { type: media_type })),
  });
  return (
    <div className="row">
      {FORMATS.map(([format, name]) => (
        <Button key={format} disabled={save.isPending} loading={save.isPending && save.variables === format} onClick={() => save.mutate(format)}>{label(name)}</Button>
      ))}
      <Failure error={save.error} />
    </div>
  );
}

export function Previews() {
  const { t } = useText();
  const { month, total: { area } } = useOverview().overview;
  return (
    <Downloads
      label={format => t('monthlyPreview', { format })}
      read={format => call(api.GET('/oversight/report-preview', { params: { query: { area, month, format } } }))}
    />
  );
}

function NewReport({ onIssued }: { onIssued: () => Promise<unknown> }) {
  const { t, language } = useText();
  const { month, last_month, total: { area, name } } = useOverview().overview;
  const [isOpen, setOpen] = useState(false);
  const [issued, setIssued] = useState<Report>();

  async function issue() {
    setIssued(await call(api.POST('/oversight/reports', { body: { area, month } })));
    await onIssued();
    setOpen(false);
  }

  return (
    <div className="stack">
      <Selection />
      <Basis />
      <div className="row"><Previews /><Button type="primary" onClick={() => setOpen(true)}>{t('monthlyIssue')}</Button></div>
      <p className="muted">{t('monthlyHelp')}</p>
      {issued && <Notice type="success" title={t('monthlyDone', { number: issued.number })} />}
      {isOpen && (
        <FormDialog title={t('monthlyIssue')} submit="confirm" action={issue} onCancel={() => setOpen(false)}>
          <div className="stack form-note">
            <p>{t('monthlyConfirm', { area: name[language], month: formatMonth(month, language) })}</p>
            {month === last_month && <Notice type="info" title={t('oversightRunning')} />}
          </div>
        </FormDialog>
      )}
    </div>
  );
}

export function MonthlyReports() {
  const { t, language } = useText();
  const pages = usePages<Report>(['monthly-reports'], params => call(api.GET('/oversight/reports', { params })));
  const basis = ({ number, ledger_size, ledger_root }: Report) => (
    <Checkpoint size={ledger_size} root={ledger_root}><p>{t('monthlyVerify')}</p><code>tessera oversight verify {number}</code></Checkpoint>
  );
  const files = ({ number }: Report) => (
    <Downloads read={format => call(api.GET('/oversight/reports/{number}/file', { params: { path: { number: String(number) }, query: { format } } }))} />
  );
  return (
    <div className="oversight stack">
      <Card size="small" title={<h2>{t('monthlyNew')}</h2>}>
        <Selected page="monthly-reports"><NewReport onIssued={pages.query.refetch} /></Selected>
      </Card>
      <h2>{t('monthlyIssued')}</h2>
      <PagedTable
        pages={pages}
        keyOf={row => String(row.number)}
        columns={[
          ['monthlyNumber', row => row.number],
          ['month', row => <>{formatMonth(row.month, language)} {row.provisional && <span className="tag plain">{t('monthlyProvisional')}</span>}</>],
          ['oversightArea', row => <p className="narrow">{row.area_name}<span className="muted terms">{t('oversightSites', { count: row.sites })}</span></p>],
          ['oversightFindings', row => row.findings],
          ['monthlyRestatements', row => row.restatements],
          ['monthlyIssuedAt', row => <>{formatMinute(row.issued)}<span className="muted terms"><Person login={row.issued_by} /></span></>],
          ['monthlyBasis', basis],
          ['monthlyFiles', files],
        ]}
      />
    </div>
  );
}
