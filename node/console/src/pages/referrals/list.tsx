// The site's referrals in both directions.
import { useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { RowFindings } from '../../components/row_findings';
import { type Search, SearchBox } from '../../components/search_box';
import { type Column, PagedTable, usePages } from '../../components/table';
import { formatDate, formatMinute, formatName } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { PatientLabel } from '../patients/person';
import { appointmentOf, hasCriticalNews, hasResult, POLL_MS, REFERRALS, Tags } from './parts';
import { Refer } from './request';

type Row = Schema['Page_ReferralRow']['items'][number];

export function Referrals() {
  const { t, term } = useText();
  const [search, setSearch] = useState<Search>();
  const pages = usePages(
    [REFERRALS, 'list', search],
    params => call(api.POST('/patient-referrals/search/pages', { params, body: { patient: search?.text }, ...BACKGROUND })),
    { refetchInterval: search ? false : POLL_MS, enabled: !useSession().isLocked },
  );
  const columns: Column<Row>[] = [
    ['patient', row => <a href={`#/referral/${row.id}`}><PatientLabel of={row} /></a>],
    ['referralDirection', row => (
      <>
        {row.outgoing ? t('referralOut', { site: row.to_name }) : t('referralIn', { site: row.by.site_name })}
        <p className="muted small">{formatMinute(row.sent)}</p>
      </>
    )],
    ['referralWanted', row => <>{row.wanted}<p className="muted small">{term('referralKind', row.kind)}</p></>],
    ['rowResult', row => (
      <>
        <RowFindings findings={row.findings} hasReport={hasResult(row)} />
        {row.completed && <p className="muted small">{t('rowReturned', { time: formatMinute(row.completed) })}</p>}
      </>
    )],
    ['referralAppointment', row => (row.appointment ? appointmentOf(row.appointment) : row.state === 'waiting' && `${t('referralDate')} ${formatDate(row.date)}`)],
    ['state', row => <Tags of={row} />],
  ];
  const alarmOf = (row: Row) => (row.needs_attention && hasCriticalNews(row) ? `${t('criticalFinding')} · ${formatName(row.person.name)}` : undefined);
  return (
    <>
      <Refer />
      <SearchBox label="referralSearch" onSearch={setSearch} />
      <PagedTable pages={pages} keyOf={row => row.id} columns={columns} alarmOf={alarmOf} />
    </>
  );
}
