// A case's discussion, with links to key images.
import { useQuery } from '@tanstack/react-query';
import { Button, Card, Checkbox, Form, Select } from 'antd';
import { useState } from 'react';
import type { Schema } from '../../api/client';
import { type Case, type Study, useStep } from '../../api/consultation';
import { imagesOf, seriesOf } from '../../api/qido';
import { Failure } from '../../components/feedback';
import { ActionForm, Field, TextField } from '../../components/form';
import { formatDate, formatMinute } from '../../format';
import { useText } from '../../i18n';
import { type Show, useIsViewable } from './images';
import { patientOf, studyOf, usePersonName } from './summary';

type Values = Schema['KeyImage'] & { text?: string; hasImage?: boolean };

const SPOKEN = ['note', 'material-requested'];
const contentOf = (it: Schema['CaseEvent']) => `${it.key_image?.sop_instance_uid} ${it.text}`;

export function Discussion({ of, show }: { of: Case; show: Show }) {
  const { t, term } = useText();
  const [nameOf, isViewable, take] = [usePersonName(), useIsViewable(of), useStep(of.summary.id)];
  const [sent, setSent] = useState(0);
  // Each version of the report logs its key images again.
  const notes = of.timeline.filter(it => SPOKEN.includes(it.kind))
    .filter((it, at, all) => !it.key_image || all.findIndex(other => contentOf(other) === contentOf(it)) === at);

  async function send({ text = '', hasImage, ...image }: Values) {
    await take({ action: 'note', text, key_image: hasImage ? image : undefined });
    setSent(sent + 1);
  }

  return (
    <Card size="small" role="region" aria-label={t('discussion')} title={`${t('discussion')} · ${patientOf(of.summary)}`}>
      <div className="stack">
        {!notes.length ? <p className="muted">{t('noNotes')}</p> : (
          <ol className="entries">
            {notes.map(({ kind, by, time, text, recorded, key_image: image }, index) => (
              <li key={index}>
                <p className="muted small">{[by && nameOf(by), formatMinute(time)].filter(Boolean).join(' · ')}</p>
                {kind !== 'note' && <span className="tag plain">{term('caseEvent', kind)}</span>}
                {recorded && !image && <span className="tag plain">{t('noteRecorded')}</span>}
                <p className="written">{image ? text?.replace(/^【关键图像 第1帧/, '【关键图像') : text}</p>
                {image && <Button size="small" disabled={!isViewable(image.study_uid)} onClick={() => show([image.study_uid], image)}>{t('showKeyImage')}</Button>}
              </li>
            ))}
          </ol>
        )}
        {/* It stays mounted, so that what was typed outlasts a reassignment. */}
        <div hidden={!of.actions.includes('note')}>
          <ActionForm<Values> key={sent} submit="send" action={send}><NoteFields studies={of.studies.filter(it => it.here)} /></ActionForm>
        </div>
      </div>
    </Card>
  );
}

function NoteFields({ studies }: { studies: Study[] }) {
  const { t } = useText();
  const hasImage = Form.useWatch<boolean | undefined>('hasImage') && !!studies.length;
  return (
    <>
      <TextField name="text" label="newNote" charsMax={2000} required={!hasImage} />
      {!!studies.length && <Field name="hasImage" valuePropName="checked"><Checkbox>{t('linkKeyImage')}</Checkbox></Field>}
      {hasImage && <KeyImageFields studies={studies} />}
    </>
  );
}

function KeyImageFields({ studies }: { studies: Study[] }) {
  const { t } = useText();
  const form = Form.useFormInstance();
  const [study, series] = [Form.useWatch<string | undefined>('study_uid'), Form.useWatch<string | undefined>('series_uid')];
  const allSeries = useQuery({ queryKey: ['series', study], queryFn: () => seriesOf(study!), enabled: !!study });
  const images = useQuery({ queryKey: ['images', study, series], queryFn: () => imagesOf(study!, series!), enabled: !!study && !!series });
  const search = { optionFilterProp: 'label' };
  return (
    <>
      <div className="pair">
        <Field name="study_uid" label="study" initialValue={studies[0]?.study_uid} required>
          <Select
            options={studies.map(it => ({ value: it.study_uid, label: `${formatDate(it.study_date)} ${studyOf(it)}` }))}
            onChange={() => form.setFieldsValue({ series_uid: undefined, sop_instance_uid: undefined })}
          />
        </Field>
        <Field name="series_uid" label="series" required>
          <Select
            showSearch={search}
            loading={allSeries.isLoading}
            options={allSeries.data?.map(it => ({ value: it.uid, label: `${it.number} ${it.name}`.trim() }))}
            onChange={() => form.setFieldValue('sop_instance_uid', undefined)}
          />
        </Field>
        <Field name="sop_instance_uid" label="image" required>
          <Select showSearch={search} loading={images.isLoading} options={images.data?.map((it, index) => ({ value: it.uid, label: t('imageNumber', { number: it.number || index + 1 }) }))} />
        </Field>
      </div>
      <Failure error={allSeries.error} retry={allSeries.refetch} />
      <Failure error={images.error} retry={images.refetch} />
    </>
  );
}
