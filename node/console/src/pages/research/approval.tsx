// The privacy officer's decisions on other hospitals' research projects.
import { useQuery } from '@tanstack/react-query';
import { Button } from 'antd';
import { useState } from 'react';
import { api, BACKGROUND, call } from '../../api/client';
import { TOPICS } from '../../api/topics';
import { Loaded } from '../../components/feedback';
import { FormDialog, TextField } from '../../components/form';
import { useText } from '../../i18n';
import { PAGE_POLL_MS, pathOf, type Project, ProjectCard } from './project';

type Verb = 'researchApprove' | 'researchDecline' | 'researchEnd';

const VERBS: Record<string, Verb[]> = { pending: ['researchApprove', 'researchDecline'], approved: ['researchEnd'] };
const stageOf = (project: Project) => project.holders[0]?.stage ?? 'ended';

const useApplications = (refetchInterval: number | false = false) =>
  useQuery({ queryKey: TOPICS.applications, queryFn: () => call(api.GET('/research/applications', BACKGROUND)), refetchInterval });

export function ApplicationCount() {
  const count = useApplications().data?.filter(it => stageOf(it) === 'pending').length;
  return count ? ` (${count})` : null;
}

export function ResearchApproval() {
  const { t } = useText();
  const query = useApplications(PAGE_POLL_MS);
  const [task, setTask] = useState<{ project: Project; verb: Verb }>();
  function close() {
    setTask(undefined);
    void query.refetch();
  }
  const card = (project: Project) => (
    <ProjectCard key={project.id} project={project}>
      <div className="row">
        {VERBS[stageOf(project)]?.map(verb => <Button key={verb} danger={verb !== 'researchApprove'} onClick={() => setTask({ project, verb })}>{t(verb)}</Button>)}
      </div>
    </ProjectCard>
  );
  const approve = task?.verb === 'researchApprove';
  return (
    <div className="stack">
      <p className="muted">{t('researchApproveHelp')}</p>
      <Loaded query={query}>{all => (all.length ? all.map(card) : <p>{t('empty')}</p>)}</Loaded>
      {task && (
        <FormDialog<{ note?: string }>
          title={`${t(task.verb)} · ${task.project.title}`} submit="confirm" danger={!approve} onCancel={close}
          action={({ note }) => call(api.POST('/research/applications/{id}/decision', { ...pathOf(task.project), body: { approve, note } })).then(close)}
        >
          {task.verb === 'researchEnd' && <p>{t('researchEndHelp')}</p>}
          <TextField name="note" label="note" charsMax={500} />
        </FormDialog>
      )}
    </div>
  );
}
