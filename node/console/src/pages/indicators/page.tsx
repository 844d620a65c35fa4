// The recognition, quality and consultation figures of this hospital, or of all hospitals on a regulator's node.
import { useQuery, useQueryClient } from '@tanstack/react-query';
import { Button, Tabs } from 'antd';
import { api, call } from '../../api/client';
import { Loaded } from '../../components/feedback';
import { useText } from '../../i18n';
import { ConsultationFigures } from './consultation';
import { QualityFigures } from './quality';
import { Quarterly } from './quarterly';
import { ReadingFigures } from './reading';
import { RecognitionFigures } from './recognition';
import { ReferralFigures } from './referrals';

export function Indicators() {
  const { t } = useText();
  const client = useQueryClient();
  const query = useQuery({ queryKey: ['indicators'], queryFn: () => call(api.GET('/recognition/statistics')) });
  return (
    <Loaded query={query}>
      {statistics => (
        <>
          <div className="row spread">
            <p className="muted">{t(statistics.scope === 'federation' ? 'federationFigures' : 'hospitalFigures')}</p>
            <Button loading={query.isFetching} onClick={() => client.refetchQueries({ queryKey: ['indicators'] })}>{t('refresh')}</Button>
          </div>
          <Tabs
            destroyOnHidden
            items={[
              { key: 'recognition', label: t(statistics.scope === 'federation' ? 'firstDecisions' : 'recognition'), children: <RecognitionFigures {...statistics} /> },
              { key: 'quality', label: t('quality'), children: <QualityFigures {...statistics} /> },
              { key: 'consultation', label: t('consultation'), children: <ConsultationFigures /> },
              { key: 'referrals', label: t('referrals'), children: <ReferralFigures /> },
              ...(statistics.scope === 'federation' ? [] : [{ key: 'reading', label: t('readingQuality'), children: <ReadingFigures /> }]),
              { key: 'quarterly', label: t('quarterlyReport'), children: <Quarterly /> },
            ]}
          />
        </>
      )}
    </Loaded>
  );
}
