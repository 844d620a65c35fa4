// The technologist's list of examinations, with their warnings.
import { useQuery } from '@tanstack/react-query';
import { Button } from 'antd';
import { useState } from 'react';
import { api, BACKGROUND, call } from '../../api/client';
import { Loaded } from '../../components/feedback';
import { Dialog } from '../../components/form';
import { type Search, SearchBox } from '../../components/search_box';
import { type Column, DataTable, PAGINATION } from '../../components/table';
import { formatDate, formatName } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { PatientLabel } from '../patients/person';
import { AlertTags, hasDanger } from './alert';
import { ContrastHistory, POLL_MS, SCREENING, type Sheet } from './contrast';
import { gapsIn } from './questions';
import { SheetAlert, SheetView } from './sheet';

export function Screening() {
  const { t, term } = useText();
  const [search, setSearch] = useState<Search>();
  const [opened, setOpened] = useState<string>();
  const query = useQuery({
    queryKey: [SCREENING, 'list', search],
    queryFn: () => call(api.POST('/screenings/search', { body: { text: search?.text }, ...BACKGROUND })),
    refetchInterval: POLL_MS,
    enabled: !useSession().isLocked && !opened,
  });
  const alarmOf = (row: Sheet) => (hasDanger(row.alert) ? `${t('screeningWarnings')} · ${formatName(row.person.name)}` : undefined);
  const columns: Column<Sheet>[] = [
    ['patient', row => <PatientLabel of={row} />],
    ['bookingItem', row => (
      <>
        {row.examination} {row.urgency !== 'routine' && <span className="tag alarm">{term('urgency', row.urgency)}</span>}
        <p className="muted small">{formatDate(row.date)} · {row.accession} · {term('orderState', row.state ?? '')}</p>
      </>
    )],
    ['screening', row => <Tags of={row} />],
    ['actions', row => <Button size="small" onClick={() => setOpened(row.id)}>{t('screeningOpen')}</Button>],
  ];
  return (
    <>
      <SearchBox label="screeningSearch" onSearch={setSearch} />
      {!search && <p className="muted">{t('screeningToday')}</p>}
      <Loaded query={query}>{({ items }) => <DataTable rows={items} keyOf={row => row.id} columns={columns} alarmOf={alarmOf} pagination={PAGINATION} />}</Loaded>
      {query.data?.truncated && <p className="muted">{t('screeningMore')}</p>}
      {opened && <SheetDialog id={opened} onClose={() => setOpened(undefined)} />}
    </>
  );
}

function Tags({ of }: { of: Sheet }) {
  const { t, term } = useText();
  const { warnings, given } = of;
  const gaps = gapsIn(of);
  return (
    <div className="row">
      <AlertTags of={of.alert} />
      {!!gaps.length && <span className="tag plain">{t('screeningIncomplete')}</span>}
      {!warnings.length && !gaps.length && <span className="tag good">{t('screeningClear')}</span>}
      {given && <span className={given.dose.reaction ? 'tag alarm' : 'tag'}>{t('contrastGiven')} · {term('contrastReaction', given.dose.reaction ?? 'none')}</span>}
    </div>
  );
}

export function SheetDialog({ id, onClose }: { id: string; onClose: () => void }) {
  const { t } = useText();
  return <Dialog title={t('screening')} width={760} onClose={onClose}><Opened id={id} /></Dialog>;
}

function Opened({ id }: { id: string }) {
  const query = useQuery({
    queryKey: [SCREENING, 'order', id],
    queryFn: () => call(api.GET('/screenings/{id}', { params: { path: { id } }, ...BACKGROUND })),
    refetchInterval: POLL_MS,
    enabled: !useSession().isLocked,
  });
  return (
    <Loaded query={query}>
      {of => (
        <div className="stack">
          <PatientLabel of={of} />
          <ContrastHistory of={of.history.filter(it => it.id !== of.given?.id)} patient={of.patient} />
          <SheetAlert of={of} />
          <SheetView of={of} />
        </div>
      )}
    </Loaded>
  );
}
