// A researcher's projects, their studies, and recalls.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Tabs } from 'antd';
import { useState } from 'react';
import { api, ApiError, BACKGROUND, call } from '../../api/client';
import { TOPICS } from '../../api/topics';
import { Failure, Loaded, Notice } from '../../components/feedback';
import { Dialog, FormDialog } from '../../components/form';
import { PagedTable, usePages } from '../../components/table';
import { CopyId } from '../../components/technical';
import { download } from '../../download';
import { formatBytes, formatDate, formatMinute, formatModalities } from '../../format';
import { useText } from '../../i18n';
import { downloadTable } from '../../i18n/tables';
import { useRouteQuery } from '../../route';
import { Counts } from './counts';
import { PAGE_POLL_MS, pathOf, type Project, ProjectCard } from './project';

export const useProjects = (refetchInterval: number | false = false) =>
  useQuery({ queryKey: TOPICS.projects, queryFn: () => call(api.GET('/research/projects', BACKGROUND)), refetchInterval });

export function Research() {
  const { t } = useText();
  const [tab, setTab] = useState<string>(useRouteQuery().get('tab') === 'new' ? 'new' : 'projects');
  const items = [
    { key: 'projects', label: t('researchProjects'), children: <Projects /> },
    { key: 'new', label: t('researchNew'), children: <Counts onApplied={() => setTab('projects')} /> },
  ];
  return <Tabs destroyOnHidden activeKey={tab} onChange={setTab} items={items} />;
}

function Projects() {
  const { t } = useText();
  const query = useProjects(PAGE_POLL_MS);
  const card = (project: Project) => <OwnProject key={project.id} project={project} reload={() => void query.refetch()} />;
  return (
    <div className="stack">
      <p className="muted">{t('researchPersonal')}</p>
      <Loaded query={query}>{all => (all.length ? all.map(card) : <p>{t('empty')}</p>)}</Loaded>
    </div>
  );
}

export function OwnProject({ project, reload }: { project: Project; reload: () => void }) {
  const { t } = useText();
  const [task, setTask] = useState<'studies' | 'end'>();
  const [path, { recalled, last_recall_ms }] = [pathOf(project), project];
  const acknowledge = useMutation({
    mutationFn: () => call(api.POST('/research/projects/{id}/acknowledgement', { ...path, body: { last_recall_ms } })).then(reload),
  });
  const manifest = useMutation({
    mutationFn: async () => downloadTable('manifest.csv', await call(api.GET('/research/projects/{id}/manifest', { ...path, parseAs: 'blob' }))),
  });
  function close() {
    setTask(undefined);
    reload();
  }
  return (
    <ProjectCard project={project}>
      {recalled > 0 && <Notice type="warning" title={t('researchRecalled', { count: recalled })} />}
      <Failure error={acknowledge.error ?? manifest.error} />
      <div className="row">
        <Button type="primary" onClick={() => setTask('studies')}>{t('researchStudies')}</Button>
        <Button onClick={() => manifest.mutate()}>{t('researchManifest')}</Button>
        {recalled > 0 && <Button onClick={() => acknowledge.mutate()}>{t('researchAcknowledge')}</Button>}
        {project.is_running && <Button onClick={() => setTask('end')}>{t('researchEnd')}</Button>}
      </div>
      {task === 'studies' && <Dialog title={project.title} width={1100} onClose={close}><Studies project={project} /></Dialog>}
      {task === 'end' && (
        <FormDialog title={t('researchEnd')} submit="confirm" danger onCancel={close} action={() => call(api.DELETE('/research/projects/{id}', path)).then(close)}>
          <p>{t('researchEndHelp')}</p>
        </FormDialog>
      )}
    </ProjectCard>
  );
}

/** A link could not show why a download is refused. */
async function saveStudy(uid: string) {
  const answer = await fetch(`/dicom-web/studies/${uid}?accept=application/zip`);
  if (!answer.ok) throw new ApiError({ code: answer.status === 403 ? 'research.download_refused' : 'console.unexpected', message: await answer.text() });
  download(`${uid}.zip`, await answer.blob());
}

function Studies({ project: { id, holders } }: { project: Project }) {
  const { t, term } = useText();
  const pages = usePages(['research-studies', id], params => call(api.GET('/research/projects/{id}/studies', { params: { ...params, path: { id } } })));
  const save = useMutation({ mutationFn: saveStudy });
  return (
    <div className="stack">
      <Failure error={save.error} />
      <PagedTable
        pages={pages}
        keyOf={row => `${row.holder}/${row.study}`}
        columns={[
          ['researchPseudonym', row => (
            <>
              <code>{row.pseudonym}</code>
              <p className="muted">{holders.find(it => it.site === row.holder)?.site_name}</p>
              {row.same_person && <p className="prose">{t('researchSamePerson', { pseudonym: row.same_person })}</p>}
            </>
          )],
          ['researchDate', row => formatDate(row.date)],
          ['study', ({ modalities, images, left_out, bytes }) => (
            <>{formatModalities(modalities)} · {formatBytes(bytes)}<p className="muted">{t('researchImages', { images, left_out })}</p></>
          )],
          ['state', row => (
            <>
              {row.closure === 'empty' ? term('copyClosure', row.closure) : term('deidentifiedState', row.state)}
              {row.recall && <p className="muted prose">{formatMinute(row.recalled)} {term('copyClosure', row.recall)} <CopyId value={`${row.study}.zip`} label="copyFileName" /></p>}
            </>
          )],
          ['actions', ({ state, study }) => state === 'ready' && (
            <div className="row">
              <Button size="small" type="primary" href={`/viewer?StudyInstanceUIDs=${study}`} target="_blank">{t('view')}</Button>
              <Button size="small" loading={save.isPending && save.variables === study} onClick={() => save.mutate(study)}>{t('researchDownload')}</Button>
            </div>
          )],
        ]}
      />
    </div>
  );
}
