// The controls of the level-3 profile, the unmet ones first.
import { useQuery } from '@tanstack/react-query';
import { Tag } from 'antd';
import { api, call } from '../../api/client';
import { Loaded, Notice } from '../../components/feedback';
import { DataTable } from '../../components/table';
import { useText } from '../../i18n';

export function Controls() {
  const { t, term } = useText();
  const query = useQuery({ queryKey: ['security-controls'], queryFn: () => call(api.GET('/security/controls')) });
  return (
    <Loaded query={query}>
      {({ items }) => {
        const unmet = items.filter(it => !it.is_met);
        return (
          <>
            <Notice type={unmet.length ? 'warning' : 'success'} title={unmet.length ? t('controlsUnmet', { count: unmet.length }) : t('controlsMet')} />
            <DataTable
              rows={[...unmet, ...items.filter(it => it.is_met)]}
              columns={[
                ['control', row => <p className="prose">{term('control', row.control)}</p>],
                ['state', row => <Tag color={row.is_met ? 'green' : 'red'}>{t(row.is_met ? 'controlMet' : 'controlUnmet')}</Tag>],
                ['controlRemedy', row => !row.is_met && (
                  <div className="prose">
                    <p>{term('controlRemedy', row.control)}</p>
                    <div className="row">{row.names.map((name, index) => <Tag key={index}>{name}</Tag>)}</div>
                  </div>
                )],
              ]}
            />
            <p className="muted">{t('controlsLimit')}</p>
          </>
        );
      }}
    </Loaded>
  );
}
