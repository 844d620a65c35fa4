// One teaching case: its check, its exercise, and the learner's report beside the answer.
import { useQuery } from '@tanstack/react-query';
import { Button, Card, Checkbox, Input } from 'antd';
import { useState } from 'react';
import { api, BACKGROUND, call, problemOf, type Schema } from '../../api/client';
import { useSites } from '../../api/sites';
import { Failure, Loaded, Notice } from '../../components/feedback';
import { ActionForm, Dialog, Field, TextField } from '../../components/form';
import { ReportView, sectionsFrom } from '../../components/report';
import { ReportText } from '../../components/report_text';
import { openViewer } from '../../components/viewer_state';
import { formatMinute } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { CaseForm } from './adding';
import { KeyPicture } from './key_images';
import { Removal, withId } from './parts';

interface Props {
  of: Schema['TeachingCase'];
  reload: () => unknown;
}

export function Lesson({ id, onBack }: { id: string; onBack: () => void }) {
  const { t } = useText();
  const query = useQuery({
    queryKey: ['teaching-case', id],
    queryFn: () => call(api.GET('/teaching/cases/{id}', { ...withId(id), ...BACKGROUND })),
    refetchInterval: ({ state }) => (!state.error && ['making', 'held', 'arriving'].includes(state.data?.images ?? '') ? 1500 : 30_000),
  });
  const reload = () => query.refetch();
  return (
    <div className="stack">
      <div><Button onClick={onBack}>{t('teachBack')}</Button></div>
      {problemOf(query.error).code === 'teaching.not_found' ? <Failure error={query.error} /> : (
        <Loaded query={query}>
          {of => (
            <>
              <Heading {...{ of, reload, onBack }} />
              {of.card.stage !== 'closed' && <Comparison {...{ of, reload }} />}
              {of.may_publish && of.images === 'ready' && <Check key={of.revision} {...{ of, reload }} />}
            </>
          )}
        </Loaded>
      )}
    </div>
  );
}

function Section({ title, text }: { title: TextKey; text?: string }) {
  const { t } = useText();
  return text ? <div><strong>{t(title)}</strong><ReportText text={text} /></div> : null;
}

function Heading({ of, reload, onBack }: Props & { onBack: () => void }) {
  const { t, term } = useText();
  const { nameOf } = useSites();
  const [revision, setRevision] = useState<number>();
  const { card: { id, heading, stage, site, author }, history, answer, images } = of;
  const facts = [term('specialty', heading.specialty), heading.body_part, term('teachDifficulty', String(heading.difficulty)), term('teachAudience', heading.audience)];
  const close = () => setRevision(undefined);
  const save = (content: Schema['TeachingContent']) =>
    call(api.POST('/teaching/cases/{id}', { ...withId(id), body: { revision: revision ?? 0, content } })).then(reload).then(close);
  return (
    <Card size="small">
      <div className="stack tight">
        <div className="row"><h2>{heading.title}</h2><span className="tag plain">{term('teachStage', stage)}</span></div>
        {stage !== 'closed' && <p className="muted">{[...facts, nameOf(site), author].join(' · ')}</p>}
        {stage === 'closed' && images !== 'closed' && <Notice type="info" title={t('teachSuspended')} />}
        {of.card.is_outdated && <Notice type="warning" title={t('teachOutdatedHelp')} />}
        <Section title="teachHistory" text={history} />
        {images !== 'ready' && <Notice type="info" title={of.closure ? term('copyClosure', of.closure) : t('teachImages', { state: term('deidentifiedState', images) })} />}
        {!!of.left_out && <Notice type="warning" title={t('teachLeftOut', { count: of.left_out })} />}
        <div className="row">
          <Button type="primary" disabled={images !== 'ready'} onClick={() => openViewer([of.study])}>{t('openImages')}</Button>
          {images === 'held' && <Button href="#/copy-review">{t('copy-review')}</Button>}
          {of.may_edit && <Button onClick={() => setRevision(of.revision)}>{t('teachEdit')}</Button>}
          {of.may_withdraw && <Removal label="teachWithdraw" action={() => call(api.DELETE('/teaching/cases/{id}', withId(id))).then(onBack)} />}
        </div>
      </div>
      {revision !== undefined && answer && (
        <Dialog title={t('teachEditCase')} width={800} onClose={close}>
          <CaseForm content={{ heading, history, answer }} study={images === 'ready' ? of.study : undefined} save={save} onCancel={close} />
        </Dialog>
      )}
    </Card>
  );
}

function Comparison({ of: { card, answer, report, completed, images }, reload }: Props) {
  const { t } = useText();
  const submit = (body: Schema['LearnerReport']) => call(api.POST('/teaching/cases/{id}/attempt', { ...withId(card.id), body })).then(reload);
  if (!answer) {
    return (
      <Card size="small" title={t('teachOwnReport')}>
        <ActionForm action={submit} submit="teachSubmit">
          <TextField name="findings" label="teachFindings" charsMax={4000} />
          <TextField name="diagnosis" label="teachDiagnosis" charsMax={500} extra={t('teachOnce')} required />
        </ActionForm>
      </Card>
    );
  }
  const side = (title: TextKey, it: Schema['LearnerReport']) => (
    <Card size="small" title={t(title)} role="region" aria-label={t(title)}>
      <ReportView sections={sectionsFrom({ impression: it.diagnosis, findings: it.findings })} />
    </Card>
  );
  return (
    <>
      <div className="columns">{report && side('teachOwnReport', report)}{side('teachAnswer', answer)}</div>
      <Card size="small">
        <div className="stack tight">
          <Section title="teachConfirmation" text={answer.confirmation} />
          <Section title="teachDiscussion" text={answer.discussion} />
          {images === 'ready' && <div className="row">{answer.key_images.map(it => <KeyPicture key={it.id} mark={it} />)}</div>}
          {completed && <p className="muted">{t('teachDoneAt', { time: formatMinute(completed) })}</p>}
          {!completed && card.stage === 'published' && <ActionForm action={submit} submit="teachMarkDone">{null}</ActionForm>}
        </div>
      </Card>
    </>
  );
}

function Check({ of: { card, revision }, reload }: Props) {
  const { t } = useText();
  const validator = (_: unknown, isChecked: unknown) => (isChecked ? Promise.resolve() : Promise.reject(new Error(t('teachTick'))));
  const publish = ({ basis }: { basis: string }) =>
    call(api.POST('/teaching/cases/{id}/publication', { ...withId(card.id), body: { revision, basis } })).then(reload);
  return (
    <Card size="small" title={t('teachCheck')}>
      <ActionForm action={publish} submit="teachPublish">
        <Field name="basis" label="teachBasis" extra={t('teachBasisHelp')} required><Input maxLength={200} /></Field>
        <Field name="checked" valuePropName="checked" rules={[{ validator }]}><Checkbox>{t('teachChecked')}</Checkbox></Field>
      </ActionForm>
    </Card>
  );
}
