// The standbys: their lag, findings and drills.
import { useMutation } from '@tanstack/react-query';
import { Button, Card, Descriptions, Popconfirm } from 'antd';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { Failure, Loaded, Notice } from '../../components/feedback';
import { useDuration } from '../../components/transfer';
import { formatTime } from '../../format';
import { useText } from '../../i18n';
import { usePolled } from './polling';

export function Standbys() {
  const { t } = useText();
  const query = usePolled('standbys', () => call(api.GET('/standbys', BACKGROUND)));
  return (
    <>
      <h2>{t('standbys')}</h2>
      <Loaded query={query}>
        {({ standbys }) => (
          <>
            <p className="muted">{t(standbys.length ? 'standbyHelp' : 'noStandby')}</p>
            {standbys.map(it => <Standby key={`${it.copy}/${it.name}`} standby={it} onChanged={() => query.refetch()} />)}
          </>
        )}
      </Loaded>
    </>
  );
}

function Standby({ standby, onChanged }: { standby: Schema['StandbyStatus']; onChanged: () => unknown }) {
  const { t } = useText();
  const duration = useDuration();
  const { name, findings, drill, is_drilling } = standby;
  const request = { params: { path: { name } } };
  const start = useMutation({ mutationFn: () => call(api.POST('/standbys/{name}/drill', request)), onSuccess: onChanged });
  const forget = useMutation({ mutationFn: () => call(api.DELETE('/standbys/{name}', request)), onSuccess: onChanged });
  const lag = (seconds?: number | null) => (seconds == null ? t('lagUnknown') : seconds < 60 ? t('lagSeconds', { seconds }) : duration(seconds));
  const facts = [
    { label: t('offSite'), children: standby.copy },
    { label: t('recordsLag'), children: lag(standby.records_behind_seconds) },
    { label: t('imagesLag'), children: lag(standby.images_behind_seconds) },
    { label: t('standbySilence'), children: lag(standby.silent_seconds) },
  ];
  return (
    <Card title={name}>
      <div className="stack">
        {!!findings.length && <Notice type="warning" title={t('warnings')} lines={findings.map(it => it.text)} />}
        <Descriptions column={1} size="small" items={facts} />
        <div className="row">
          <Button disabled={is_drilling || start.isPending} onClick={() => start.mutate()}>{t('standbyDrill')}</Button>
          <Popconfirm title={t('askForgetStandby')} okText={t('confirm')} onConfirm={() => forget.mutate()}>
            <Button>{t('forgetStandby')}</Button>
          </Popconfirm>
        </div>
        <Failure error={start.error ?? forget.error} />
        {is_drilling && <Notice type="info" title={t('standbyDrilling')} />}
        {drill && !is_drilling && (
          <Notice
            type={drill.has_passed ? 'success' : 'error'}
            title={t(drill.has_passed ? 'standbyDrillPassed' : 'standbyDrillFailed', { time: formatTime(drill.ended) })}
            lines={drill.lines}
          />
        )}
      </div>
    </Card>
  );
}
