// Merges the sources into one list, and says what it lacks.
import { useMutation } from '@tanstack/react-query';
import { Alert, Button, Spin } from 'antd';
import { useId, useState } from 'react';
import { Explanation, Failure } from '../../components/feedback';
import { Quote, RiskTag } from '../../components/row_findings';
import { SteadyList, traceProps, useSteadyRows } from '../../components/steady_rows';
import { formatTime } from '../../format';
import { useText } from '../../i18n';
import { refreshSession } from '../../session/state';
import { Timing, useNow } from './time';
import { byUrgency, joined, type Source, type Task } from './work';

const SHOWN_FIRST = 20;

const isPressing = ({ rank }: Task) => rank === 'critical' || rank === 'emergency';

/** A case's first task keeps its row, and takes the findings of the second. */
function oneForEachCase<Listed extends Task>(tasks: Listed[]): Listed[] {
  const rows = new Map<string, Listed>();
  for (const task of tasks) {
    const id = task.caseId ?? task.id;
    const first = rows.get(id);
    const tags = <><span className="tag plain">{task.title}</span>{task.tags}</>;
    rows.set(id, first ? { ...first, findings: task.findings, hasReport: task.hasReport, tags } : { ...task, id });
  }
  return [...rows.values()];
}

export function WorkList({ sources }: { sources: Source[] }) {
  const [{ t }, now] = [useText(), useNow()];
  const all = sources.flatMap(({ page, useWork }) => (useWork ? [{ page, ...useWork() }] : []));
  const listed = all.flatMap(({ tasks = [], query }, at) => tasks.map(it => ({ ...it, id: `${at}/${it.id}`, reload: query.refetch })));
  const tasks = oneForEachCase(listed).sort(byUrgency);
  const [isWhole, setWhole] = useState(false);
  // It outlasts its row, so that a colleague's step does not discard what was typed.
  const [opened, setOpened] = useState<(typeof tasks)[number]>();
  const action = useMutation({ mutationFn: (act: () => Promise<unknown>) => act(), onError: () => window.scrollTo(0, 0) });

  const isLoading = all.some(it => it.query.isPending);
  const isComplete = !isLoading && !all.some(it => it.query.error || it.isCut);
  const notes = all.flatMap(({ page, isCut, notes = [] }) => (isCut ? [{ route: page, text: t('homeCut', { page: t(page) }) }, ...notes] : notes));
  const readAt = Math.min(...all.map(it => it.query.dataUpdatedAt || Infinity));

  function alarmOf(task: Task) {
    if (!isPressing(task)) return undefined;
    return joined(t(task.rank === 'critical' ? 'criticalFinding' : 'rowEmergency'), typeof task.subject === 'string' ? task.subject : task.title);
  }

  const shown = isWhole ? tasks : tasks.slice(0, SHOWN_FIRST);
  const { placed, frame } = useSteadyRows(new Map(shown.map(task => [task.id, task])), { isSettled: !isLoading, alarmOf });

  function open(task: (typeof tasks)[number]) {
    if (action.isPending) return;
    setOpened(task);
    if ('act' in task.open) action.mutate(task.open.act);
  }

  function close() {
    void opened?.reload();
    setOpened(undefined);
  }

  function refresh() {
    refreshSession();
    all.forEach(it => void it.query.refetch());
  }

  return (
    <section className="home-panel" aria-label={t('home')} aria-busy={isLoading}>
      <SteadyList frame={frame}>
        <div className="row home-heading">
          <h2>{t('homeList')}</h2>
          {Number.isFinite(readAt) && <span className="muted small">{t('homeAsOf', { time: formatTime(readAt).slice(5, 16) })}</span>}
          <Button size="small" onClick={refresh}>{t('refresh')}</Button>
        </div>
        <Failure error={action.error} />
        {all.map(({ page, query: { error } }, at) => error && all.findIndex(it => it.page === page && it.query.error) === at && (
          <Alert key={page} type="warning" showIcon title={<>{t('homeFailed', { page: t(page) })}<Explanation error={error} /></>} />
        ))}
        <ol className="tasks">
          {placed.map(({ key, row, isGone }) => (
            <Row key={key} task={row} now={now} isGone={isGone} isBusy={action.isPending && opened?.id === key} onOpen={() => open(row)} />
          ))}
        </ol>
      </SteadyList>
      {isLoading && <div className="home-empty"><Spin /></div>}
      {isComplete && !placed.length && <p className="home-empty muted">{t('homeEmpty')}</p>}
      {!isWhole && tasks.length > SHOWN_FIRST && <Button type="link" block onClick={() => setWhole(true)}>{t('homeShowAll', { count: tasks.length - SHOWN_FIRST })}</Button>}
      {notes.map(({ text, route }, at) => <a key={at} className="home-note" href={`#/${route}`}>{text}</a>)}
      {opened && 'dialog' in opened.open && opened.open.dialog(close)}
    </section>
  );
}

function Row({ task, now, isGone, isBusy, onOpen }: { task: Task; now: number; isGone: boolean; isBusy: boolean; onOpen: () => void }) {
  const [{ t }, id] = [useText(), useId()];
  const { rank, title, subject, detail, findings, hasReport, tags, open, verb = 'homeHandle' } = task;
  const target = 'route' in open ? { href: `#/${open.route}` } : { onClick: onOpen };
  return (
    <li data-rank={rank} {...traceProps(isGone)}>
      <div id={id}>
        <p className="row"><strong>{title}</strong><span>{subject}</span><RiskTag findings={findings} />{tags}</p>
        <Quote findings={findings} hasReport={hasReport} />
        <p className="muted">{detail}</p>
      </div>
      <p><Timing of={task} now={now} /></p>
      <Button color="primary" variant={isPressing(task) ? 'solid' : 'outlined'} aria-describedby={id} loading={isBusy} {...target}>{t(verb)}</Button>
    </li>
  );
}
