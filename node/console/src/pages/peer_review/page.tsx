// Peer review: the studies that the user reviews for other hospitals, and this hospital's studies under review.
import { Button, Spin, Tabs } from 'antd';
import { useEffect, useState } from 'react';
import { api, BACKGROUND, call } from '../../api/client';
import { PageControls, usePages } from '../../components/table';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { type Assignment, needsRectification } from './assignment';
import { DrawDialog } from './draw';
import { Incoming } from './incoming';
import { Outgoing } from './outgoing';

const POLL_MS = 5000;

const isWork = (it: Assignment) => it.state === 'open' || needsRectification(it);

export function PeerReview() {
  const { t } = useText();
  const [tab, setTab] = useState('incoming');
  const [isDrawing, setDrawing] = useState(false);
  const pages = usePages(
    ['assignments'],
    params => call(api.GET('/peer-review/assignments/pages', { params, ...BACKGROUND })),
    { refetchInterval: POLL_MS, enabled: !useSession().isLocked },
  );
  const { query, rows } = pages;
  // Open work comes first, and the tabs count all of it.
  const lacksWork = query.hasNextPage && !query.isFetching && !query.isError && rows.slice(-1).some(isWork);
  useEffect(() => {
    if (lacksWork) void query.fetchNextPage();
  }, [lacksWork, rows.length]);

  async function assigned() {
    await query.refetch();
    setDrawing(false);
    setTab('outgoing');
  }

  function tabs(all: Assignment[]) {
    const [incoming, outgoing] = [all.filter(it => it.incoming), all.filter(it => !it.incoming)];
    return [
      {
        key: 'incoming',
        label: t('assignedToMe', { count: incoming.filter(it => it.state === 'open').length }),
        children: <Incoming rows={incoming} onChanged={query.refetch} />,
      },
      {
        key: 'outgoing',
        label: t('ourStudies', { count: outgoing.filter(isWork).length }),
        children: <Outgoing rows={outgoing} onChanged={query.refetch} />,
      },
    ];
  }

  return (
    <>
      <div className="row spread">
        <p className="muted">{t('peerReviewHelp')}</p>
        <Button type="primary" onClick={() => setDrawing(true)}>{t('drawStudies')}</Button>
      </div>
      {query.isLoading && <Spin />}
      {query.data && <Tabs activeKey={tab} onChange={setTab} items={tabs(rows)} />}
      <PageControls pages={pages} />
      {isDrawing && <DrawDialog onAssigned={assigned} onClose={() => setDrawing(false)} />}
    </>
  );
}
