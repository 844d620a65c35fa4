// Peer review: the studies that the user reviews for other hospitals, and this hospital's studies under review.
import { useQuery } from '@tanstack/react-query';
import { Button, Tabs } from 'antd';
import { useState } from 'react';
import { api, BACKGROUND, call } from '../../api/client';
import { Loaded } from '../../components/feedback';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { type Assignment, needsRectification } from './assignment';
import { DrawDialog } from './draw';
import { Incoming } from './incoming';
import { Outgoing } from './outgoing';

const POLL_MS = 5000;

export function PeerReview() {
  const { t } = useText();
  const [tab, setTab] = useState('incoming');
  const [isDrawing, setDrawing] = useState(false);
  const query = useQuery({
    queryKey: ['assignments'],
    queryFn: () => call(api.GET('/peer-review/assignments', BACKGROUND)),
    refetchInterval: POLL_MS,
    enabled: !useSession().isLocked,
  });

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
        label: t('ourStudies', { count: outgoing.filter(it => it.state === 'open' || needsRectification(it)).length }),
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
      <Loaded query={query}>{all => <Tabs activeKey={tab} onChange={setTab} items={tabs(all)} />}</Loaded>
      {isDrawing && <DrawDialog onAssigned={assigned} onClose={() => setDrawing(false)} />}
    </>
  );
}
