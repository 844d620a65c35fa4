// The sites' names, telephone numbers and areas.
import { useMutation } from '@tanstack/react-query';
import { Alert, Button } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import type { Schema } from '../../api/client';
import { useDirectory } from '../../api/sites';
import { Failure, Loaded, Notice } from '../../components/feedback';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { UploadDialog } from '../catalogue/upload';
import { Groups } from './groups';
import { saveDirectory, Sites } from './sites';

export function Directory() {
  const { t } = useText();
  const query = useDirectory();
  const { is_observer } = useSession();
  const { may } = useAbilities();
  const saving = useMutation({ mutationFn: saveDirectory });
  const [isUploading, setUploading] = useState(false);
  const [outcome, setOutcome] = useState<Schema['PolicyOutcome']>();

  function proposed(result: Schema['PolicyOutcome']) {
    setOutcome(result);
    setUploading(false);
    void query.refetch();
  }

  const summary = ({ state, version, approvals_missing: count }: Schema['PolicyOutcome']) =>
    t(state === 'in-force' ? 'nowInForce' : 'nowProposed', { name: t('directory'), version, count });
  return (
    <>
      <div className="row">
        {may('administration') && !is_observer && <Button onClick={() => setUploading(true)}>{t('directoryUpload')}</Button>}
        <Button loading={saving.isPending} onClick={() => saving.mutate()}>{t('directoryExport')}</Button>
      </div>
      <Failure error={saving.error} />
      {outcome && <Alert type="success" showIcon title={<>{summary(outcome)} <a href="#/policies">{t('showProposals')}</a></>} />}
      {query.data?.version === 0 && <Notice type="info" title={t('directoryNone')} />}
      <Loaded query={query}>{it => <Sites sites={it.sites} warnings={it.version && may('policies') ? it.warnings : []} />}</Loaded>
      {!!query.data?.version && may('policies') && <Groups sites={query.data.sites} />}
      {isUploading && <UploadDialog name="directory" onProposed={proposed} onClose={() => setUploading(false)} />}
    </>
  );
}
