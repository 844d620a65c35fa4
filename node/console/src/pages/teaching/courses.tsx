// Courses, and the learners' progress.
import { useQuery } from '@tanstack/react-query';
import { Button, Card } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { useSites } from '../../api/sites';
import { Loaded } from '../../components/feedback';
import { ActionForm } from '../../components/form';
import { DataTable, PAGINATION } from '../../components/table';
import { csv, download } from '../../download';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { CourseForm } from './course_form';
import { Gaps, Removal, withId } from './parts';
import { Recordings } from './recordings';

/** A due date ends at midnight in the browser's time zone. */
function stateOf(due?: string | null, completed?: string | null) {
  const isLate = !!due && new Date(completed || Date.now()) > new Date(`${due}T23:59:59.999`);
  if (completed) return isLate ? 'late' : 'done';
  return isLate ? 'overdue' : 'open';
}

export function Courses({ onOpen }: { onOpen: (id: string) => void }) {
  const { t, term } = useText();
  const { nameOf } = useSites();
  const [isAdding, setAdding] = useState(false);
  const query = useQuery({ queryKey: ['courses'], queryFn: () => call(api.GET('/teaching/courses')) });
  return (
    <div className="stack">
      <div><Button onClick={() => setAdding(true)}>{t('teachNewCourse')}</Button></div>
      {query.data && <Gaps of={query.data} />}
      <Loaded query={query}>
        {list => (
          <DataTable
            rows={list.items} keyOf={it => it.id} pagination={PAGINATION}
            columns={[
              ['teachTitle', it => <Button type="link" className="wrapping" onClick={() => onOpen(it.id)}>{it.title}</Button>],
              ['teachTeacher', it => `${nameOf(it.site)} ${it.teacher}`],
              ['teachAudience', it => term('teachAudience', it.audience)],
            ]}
          />
        )}
      </Loaded>
      {isAdding && <CourseForm onSaved={onOpen} onCancel={() => setAdding(false)} />}
    </div>
  );
}

export function CoursePage({ id, onOpen, onBack }: { id: string; onOpen: (id: string) => void; onBack: () => void }) {
  const { t, term } = useText();
  const [isEditing, setEditing] = useState(false);
  const query = useQuery({ queryKey: ['course', id], queryFn: () => call(api.GET('/teaching/courses/{id}', withId(id))) });
  const reload = () => query.refetch().then(() => setEditing(false));
  const enrol = (enrolled: boolean) => call(api.POST('/teaching/courses/{id}/enrolment', { ...withId(id), body: { enrolled } })).then(reload);
  return (
    <div className="stack">
      <div><Button onClick={onBack}>{t('teachBack')}</Button></div>
      <Loaded query={query}>
        {of => (
          <>
            <div><h2>{of.summary.title}</h2><p className="written">{of.summary.description}</p></div>
            {of.is_teacher ? (
              <div className="row">
                <Button onClick={() => setEditing(true)}>{t('teachEdit')}</Button>
                <Removal label="teachDeleteCourse" action={() => call(api.DELETE('/teaching/courses/{id}', withId(id))).then(onBack)} />
              </div>
            ) : (
              <ActionForm action={() => enrol(!of.is_enrolled)} submit={of.is_enrolled ? 'teachLeave' : 'teachJoin'}><p className="muted">{t('teachJoinHelp')}</p></ActionForm>
            )}
            <Gaps of={of} />
            <DataTable
              rows={of.cases} keyOf={it => it.id}
              columns={[
                ['teachTitle', it => (it.card ? <Button type="link" className="wrapping" onClick={() => onOpen(it.id)}>{it.card.heading.title}</Button> : t('teachUnavailable'))],
                ['teachDue', it => it.due ?? '—'],
                ['teachProgress', it => (of.is_teacher ? '—' : term('teachState', stateOf(it.card && it.due, it.completed)))],
              ]}
            />
            {(of.is_teacher || !!of.recordings.length) && <Recordings of={of} reload={reload} />}
            {of.is_teacher && <Progress of={of} />}
            {isEditing && <CourseForm of={of} onSaved={reload} onCancel={() => setEditing(false)} />}
          </>
        )}
      </Loaded>
    </div>
  );
}

function Progress({ of: { summary: { id, title }, cases } }: { of: Schema['Course'] }) {
  const { t, term } = useText();
  const { nameOf } = useSites();
  const query = useQuery({ queryKey: ['course-progress', id, cases], queryFn: () => call(api.GET('/teaching/courses/{id}/progress', withId(id))) });
  const results = ({ completed }: Schema['LearnerProgress']) =>
    cases.map((it, index) => ({ ...it, completed: completed[index], state: stateOf(it.card && it.due, completed[index]) }));
  function save() {
    const head = (['teachHospital', 'teachLearner', 'teachTitle', 'teachDue', 'teachProgress', 'time'] as const).map(it => t(it));
    const rows = query.data?.items.flatMap(learner => results(learner).map(it => [
      nameOf(learner.site), `${learner.name} (${learner.user})`, it.card?.heading.title ?? t('teachUnavailable'), it.due ?? '',
      term('teachState', it.state), it.completed ? formatMinute(it.completed) : '',
    ]));
    download(`${title}.csv`, csv([head, ...(rows ?? [])]));
  }
  return (
    <Card size="small" title={t('teachLearners')} extra={<Button size="small" disabled={!query.data} onClick={save}>{t('teachExport')}</Button>}>
      {query.data && <Gaps of={query.data} />}
      <Loaded query={query}>
        {progress => (
          <DataTable
            rows={progress.items} pagination={PAGINATION}
            columns={[
              ['teachLearner', it => it.name],
              ['teachHospital', it => nameOf(it.site)],
              ['teachProgress', it => `${it.completed.filter(Boolean).length} / ${cases.length}`],
              ['teachOverdue', it => results(it).filter(result => result.state === 'overdue').length],
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
