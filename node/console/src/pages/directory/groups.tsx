// The groups that follow from the directory, with their members.
import { useState } from 'react';
import type { Schema } from '../../api/client';
import { groupLabel, groupsOf } from '../../api/groups';
import { DataTable, PAGINATION } from '../../components/table';
import { CopyId } from '../../components/technical';
import { useText } from '../../i18n';

export function Groups({ sites }: Pick<Schema['SiteDirectory'], 'sites'>) {
  const { t } = useText();
  const [isOpen, setOpen] = useState(false);
  return (
    <details onToggle={event => setOpen(event.currentTarget.open)}>
      <summary>{t('groupList')}</summary>
      {isOpen && (
        <DataTable
          rows={groupsOf(sites)}
          keyOf={row => row.name}
          pagination={PAGINATION}
          columns={[
            ['groupList', row => <>{groupLabel(row.name)} <CopyId value={row.name} label="groupCopy" /></>],
            ['groupMembers', row => <p className="prose">{row.members.map(it => it.name).join(' · ')}</p>],
          ]}
        />
      )}
    </details>
  );
}
