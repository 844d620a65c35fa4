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
import { ProjectTexts } from './texts';

type Verb = 'researchApprove' | 'researchDecline' | 'researchEnd';

const VERBS: Record<string, Verb[]> = { pending: ['researchApprove', 'researchDecline'], approved: ['researchEnd'] };
export const stageOf = (project: Project) => project.holders[0]?.stage ?? 'ended';

export const useApplications = (refetchInterval: number | false = false) =>
  useQuery({ queryKey: TOPICS.applications, queryFn: () => call(api.GET('/research/applications', BACKGROUND)), refetchInterval });

export function ResearchApproval() {
  const { t } = useText();
  const query = useApplications(PAGE_POLL_MS);
  const card = (project: Project) => <Application key={project.id} project={project} onDecided={() => void query.refetch()} />;
  return (
    <div className="stack">
      <p className="muted">{t('researchApproveHelp')}</p>
      <Loaded query={query}>{all => (all.length ? all.map(card) : <p>{t('empty')}</p>)}</Loaded>
    </div>
  );
}

export function Application({ project, onDecided }: { project: Project; onDecided: () => void }) {
  const { t } = useText();
  const [verb, setVerb] = useState<Verb>();
  const [showsTexts, setShowsTexts] = useState(false);
  const close = () => setVerb(undefined);
  const approve = verb === 'researchApprove';
  return (
    <ProjectCard project={project}>
      <div className="row">
        {VERBS[stageOf(project)]?.map(it => <Button key={it} onClick={() => setVerb(it)}>{t(it)}</Button>)}
        {stageOf(project) === 'approved' && <Button onClick={() => setShowsTexts(true)}>{t('researchTexts')}</Button>}
      </div>
      {showsTexts && <ProjectTexts project={project} onClose={() => setShowsTexts(false)} />}
      {verb && (
        <FormDialog<{ note?: string }>
          title={`${t(verb)} · ${project.title}`} submit="confirm" onCancel={close}
          action={({ note }) => call(api.POST('/research/applications/{id}/decision', { ...pathOf(project), body: { approve, note } })).then(close).then(onDecided)}
        >
          {approve && <p>{t('researchDateRisk')}</p>}
          {approve && project.retains_safe_private && <p>{t('researchKeepApproval')}</p>}
          {verb === 'researchEnd' && <p>{t('researchEndHelp')}</p>}
          <TextField name="note" label="note" charsMax={500} />
        </FormDialog>
      )}
    </ProjectCard>
  );
}
