// Fetches one study, or two for a comparison, and opens the viewer.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Progress } from 'antd';
import { useEffect, useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { Dialog } from '../../components/form';
import { formatDate } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { Refusal } from './refusal';

export type Study = Schema['HistoryStudy'];

const PROGRESS_INTERVAL_MS = 500;
const SIDE_BY_SIDE = '&hangingProtocolId=@ohif/hpCompare';

/** A new tab keeps the timeline. After a long fetch the browser blocks it, and this tab is used instead. */
function openViewer(studies: Study[]) {
  const uids = studies.map(study => encodeURIComponent(study.study_uid)).join(',');
  const address = `/viewer?StudyInstanceUIDs=${uids}${studies.length > 1 ? SIDE_BY_SIDE : ''}`;
  if (!window.open(address)) window.location.assign(address);
}

interface Props {
  patient: string;
  purpose: string;
  studies: Study[];
  onPurpose: (purpose: string) => void;
  onClose: () => void;
}

export function Opening({ patient, purpose, studies, onPurpose, onClose }: Props) {
  const { term } = useText();
  const { isLocked } = useSession();
  const [study, setStudy] = useState(studies[0]!);
  const [error, setError] = useState<unknown>();
  const { mutate, isError, isSuccess } = useMutation({
    onError: setError,
    async mutationFn(purpose: string) {
      for (const next of studies.filter(it => !it.here)) {
        setStudy(next);
        await call(api.POST('/fetches', { body: { study: next.study_uid, holder: next.site, patient, purpose } }));
      }
    },
  });
  // Only the first purpose starts a fetch; `retry` starts the others.
  useEffect(() => mutate(purpose), []);
  // An effect, so that no viewer opens after the dialog was closed or while the page is locked.
  useEffect(() => {
    if (!isSuccess || isLocked) return;
    onClose();
    openViewer(studies);
  }, [isSuccess, isLocked]);

  function retry(chosen: string) {
    onPurpose(chosen);
    mutate(chosen);
  }

  const title = `${formatDate(study.study_date)} ${study.modalities.join('/')} ${term('region', study.body_region)}`;
  return (
    <Dialog title={title} onClose={onClose}>
      {!isError && <Transfer study={study} />}
      {/* It stays mounted during a retry, so that a mistyped code can be corrected. */}
      <div hidden={!isError}>
        {!!error && <Refusal error={error} patient={patient} purpose={purpose} study={study} retry={retry} />}
      </div>
    </Dialog>
  );
}

function Transfer({ study }: { study: Study }) {
  const { t } = useText();
  const params = { path: { study: study.study_uid } };
  const { data: progress } = useQuery({
    queryKey: ['progress', study.study_uid],
    queryFn: () => call(api.GET('/fetches/{study}', { params, ...BACKGROUND })),
    refetchInterval: PROGRESS_INTERVAL_MS,
    enabled: !study.here,
  });
  const percent = progress?.bytes_total ? Math.floor((100 * progress.bytes_done) / progress.bytes_total) : 0;
  return (
    <div role="status">
      <p>{t('fetching', { site: study.site_name })}</p>
      <Progress percent={percent} status="active" />
      {!!progress?.objects_total && <p className="muted">{t('fetched', { done: progress.objects_done, total: progress.objects_total })}</p>}
    </div>
  );
}
