// The site's users' looks without a reason, and the hospitals that opened unusually many of its patients.
import { Tag } from 'antd';
import { api, BACKGROUND, call } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { Person } from '../../components/people';
import { DataTable, PAGINATION } from '../../components/table';
import { shownId, useText } from '../../i18n';
import { useList } from '../home/work';

export const useAccessReview = () => useList('access-review', () => call(api.GET('/access-reviews', BACKGROUND)));

export function SelfDeclared() {
  const { t } = useText();
  const { data, error, refetch } = useAccessReview();
  return (
    <>
      <Failure error={error} retry={refetch} />
      {!!data?.nodes_not_enforcing.length && <Notice type="info" title={t('notEnforcing')} lines={[data.nodes_not_enforcing.join(', '), t('notEnforcingHelp')]} />}
      {!!data?.hospitals.length && (
        <section className="stack">
          <h2>{t('unusualVolumes')}</h2>
          <p className="muted">{t('unusualVolumesHelp')}</p>
          <DataTable
            rows={data.hospitals}
            columns={[
              ['date', row => row.day],
              ['requester', row => row.requester_name],
              ['patient', row => t('volumeAgainstUsual', { count: row.patients, usual: row.usual_patients })],
            ]}
          />
        </section>
      )}
      {!!data?.users.length && (
        <section className="stack">
          <h2>{t('selfDeclared')}</h2>
          <p className="muted">{t('selfDeclaredHelp')}</p>
          <DataTable
            rows={data.users}
            keyOf={row => `${row.day}/${row.user}`}
            pagination={PAGINATION}
            columns={[
              ['date', row => row.day],
              ['user', row => <><Person login={row.user} /> {row.is_alerted && <Tag color="red">{t('unusuallyMany')}</Tag>}</>],
              ['patient', row => (
                <details>
                  <summary>{t('patientsLookedAt', { count: row.patients.length })}</summary>
                  {row.patients.map(id => <p key={id}>{shownId(id)}</p>)}
                </details>
              )],
            ]}
          />
        </section>
      )}
    </>
  );
}
