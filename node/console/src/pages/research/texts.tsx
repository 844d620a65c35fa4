// The privacy officer's list of the texts that stay in a project's copies only with approval.
import { useQuery } from '@tanstack/react-query';
import { type Key, useState } from 'react';
import { api, call } from '../../api/client';
import { Loaded, Notice } from '../../components/feedback';
import { FormDialog } from '../../components/form';
import { DataTable, PAGINATION } from '../../components/table';
import { useText } from '../../i18n';
import { pathOf, type Project } from './project';

export function ProjectTexts({ project, onClose }: { project: Project; onClose: () => void }) {
  const { t } = useText();
  // A reload would turn a colleague's decisions into this user's changes.
  const query = useQuery({
    queryKey: ['research-texts', project.id], gcTime: 0, staleTime: Infinity,
    queryFn: () => call(api.GET('/research/applications/{id}/texts', pathOf(project))),
  });
  const [chosen, setChosen] = useState<Key[]>();
  const texts = query.data?.texts ?? [];
  const selected = new Set<Key>(chosen ?? texts.filter(it => it.is_approved).map(it => it.id));
  const changedTo = (isApproved: boolean) => texts.filter(it => it.is_approved !== isApproved && selected.has(it.id) === isApproved).map(it => it.id);
  async function save() {
    const body = { approve: changedTo(true), withdraw: changedTo(false) };
    if (body.approve.length || body.withdraw.length) await call(api.POST('/research/applications/{id}/texts', { ...pathOf(project), body }));
    onClose();
  }
  return (
    <FormDialog title={`${t('researchTexts')} · ${project.title}`} width={800} submit="confirm" onCancel={onClose} action={save}>
      <p className="muted">{t('researchTextsHelp')}</p>
      {query.data?.truncated && <Notice type="warning" title={t('researchTextsTruncated')} />}
      <Loaded query={query}>
        {() => (
          <DataTable
            rows={texts} keyOf={row => row.id} pagination={PAGINATION}
            rowSelection={{ selectedRowKeys: [...selected], onChange: keys => setChosen(keys) }}
            columns={[['researchText', row => <div className="prose"><code>{row.text}</code></div>], ['researchTextStudies', row => row.studies]]}
          />
        )}
      </Loaded>
    </FormDialog>
  );
}
