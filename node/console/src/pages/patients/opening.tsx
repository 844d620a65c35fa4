// Fetches one study, or two for a comparison, and opens the viewer or saves the study.
import { useMutation } from '@tanstack/react-query';
import { Button, Spin } from 'antd';
import { useEffect, useState } from 'react';
import { api, call } from '../../api/client';
import { Dialog } from '../../components/form';
import { Continuing } from '../../components/transfer';
import { downloadStudy } from '../../download';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { isNotShared, useCare, wouldEncounterHelp } from './care';
import { EncounterStatement } from './encounter';
import { Refusal, type Source } from './refusal';
import { Transfer, useViewer } from './viewer';

/** A copy that is here is usually confirmed sooner, and drawing a dialog would delay its first image. */
const QUIET_MS = 400;

export interface Target extends Source {
  uid: string;
  title: string;
  isOwn?: boolean;
  isFetched?: boolean;
}

interface Props {
  targets: Target[];
  /** Saves the study as a ZIP archive instead. */
  isDownload?: boolean;
  onClose: () => void;
}

export function Opening({ targets, isDownload, onClose }: Props) {
  const { t } = useText();
  const care = useCare();
  const [ordinary] = useState(() => targets.find(it => !it.isOwn && !it.isFetched && !it.isRestricted && wouldEncounterHelp(care, it)));
  const [isAsking, setAsking] = useState(!care.reliesOnConsent && !targets.some(it => isNotShared(care, it)));
  if (!isAsking || !ordinary) return <Fetching targets={targets} isDownload={isDownload} onClose={onClose} />;

  function continueWithConsent() {
    care.relyOnConsent();
    setAsking(false);
  }

  return (
    <Dialog title={`${ordinary.title} · ${ordinary.siteName}`} onClose={onClose}>
      <EncounterStatement withNotice onOpened={() => setAsking(false)}>
        <Button onClick={continueWithConsent}>{t('withConsent')}</Button>
      </EncounterStatement>
    </Dialog>
  );
}

function Fetching({ targets, isDownload, onClose }: Props) {
  const { t } = useText();
  const { patient, purpose, isLaunch } = useCare();
  const { is_level_3 } = useSession();
  const [target, setTarget] = useState(targets[0]!);
  const [error, setError] = useState<unknown>();
  const { mutate, isError, isSuccess } = useMutation({
    onError: setError,
    async mutationFn(purpose: string) {
      for (const next of targets.filter(it => !it.isOwn)) {
        setTarget(next);
        const body = { study: next.uid, holder: next.site, patient, purpose, wait: isDownload ? 'complete' : 'viewable' } as const;
        await call(api.POST('/fetches', { body }));
      }
      // A browser would report a refused download without its reason.
      if (isDownload && is_level_3) await call(api.PUT('/exported-studies/{study}', { params: { path: { study: target.uid } } }));
    },
  });
  // Only the first purpose starts a fetch; a retry starts the others.
  useEffect(() => mutate(purpose), []);
  useViewer(isSuccess && !isDownload, targets.map(it => it.uid), onClose);
  useEffect(() => {
    if (!isSuccess || !isDownload) return;
    downloadStudy(target.uid, target.site);
    onClose();
  }, [isSuccess]);
  const [isQuiet, setQuiet] = useState(targets.every(it => it.isOwn || it.isFetched));
  useEffect(() => {
    const timer = setTimeout(() => setQuiet(false), QUIET_MS);
    return () => clearTimeout(timer);
  }, []);
  if (!isDownload && ((isQuiet && !error) || targets.every(it => it.isOwn))) return null;
  return (
    <Dialog title={target.title} onClose={onClose}>
      {!isError && !target.isOwn && (isLaunch
        ? <div role="status" className="row"><Spin />{t('fetching', { site: target.siteName })}</div>
        : <Transfer study={target.uid} siteName={target.siteName} />)}
      {/* It stays mounted during a retry, so that a mistyped code can be corrected. */}
      <div hidden={!isError}>
        <div className="stack">
          {isError && <Continuing study={target.uid} />}
          {!!error && <Refusal error={error} source={target} retry={mutate} />}
        </div>
      </div>
    </Dialog>
  );
}
