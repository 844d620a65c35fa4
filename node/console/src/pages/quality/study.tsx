// One study's findings and grades, and what the user may do about them.
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query';
import { Button, Descriptions, Form, Input } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { useNames } from '../../api/catalogue';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { useSiteNames } from '../../api/sites';
import { GradeField, GradeTag, outsideItem, ResultTag } from '../../components/assessment';
import { Failure } from '../../components/feedback';
import { Dialog, Field, FormDialog } from '../../components/form';
import { StudyResults } from '../../components/laboratory';
import { Person } from '../../components/people';
import { Technical } from '../../components/technical';
import { formatDate, formatMinute, formatName, formatTime } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { AlgorithmCard } from '../algorithms/results';
import { MappingDialog } from '../catalogue/mapping_dialog';
import { openViewer } from '../patients/viewer';
import { AttachDialog } from '../reports/attaching';
import { ReportsDialog } from '../reports/reading';
import { OriginDialog } from './origin';

export type Study = Schema['StudyQuality'];

export const QUALITY_LIST = 'quality';
const POLL_MS = 3000;

export function useFindingText() {
  const { language } = useText();
  return ({ message, message_zh }: Schema['QualityFinding']) => (language === 'zh' && message_zh) || message;
}

function useStudy(first: Study) {
  const client = useQueryClient();
  const params = { path: { study: first.study_uid } };
  const queryKey = ['study-quality', first.study_uid];
  const query = useQuery({
    queryKey,
    queryFn: () => call(api.GET('/quality/studies/{study}', { params, ...BACKGROUND })),
    initialData: first,
    refetchInterval: POLL_MS,
    enabled: !useSession().isLocked,
  });

  function changed(study: Study) {
    client.setQueryData(queryKey, study);
    void client.invalidateQueries({ queryKey: [QUALITY_LIST] });
  }

  const check = useMutation({ mutationFn: () => call(api.POST('/quality/studies/{study}/check', { params })), onSuccess: changed });
  const grade = (body: Schema['NewGrade']) => call(api.POST('/quality/studies/{study}/grade', { params, body })).then(changed);
  return { query, check, grade, changed };
}

export function StudyDialog({ first, onClose }: { first: Study; onClose: () => void }) {
  const { t } = useText();
  const { may } = useAbilities();
  const { query, check, grade, changed } = useStudy(first);
  const study = query.data;
  const siteName = useSiteNames().nameOf;
  const [step, setStep] = useState<'grade' | 'read' | 'attach' | 'map' | 'origin'>();
  const back = () => setStep(undefined);
  const title = `${formatName(study.patient_name) || study.patient_id} · ${formatDate(study.study_date)} ${study.description || study.modality}`;
  return (
    <Dialog title={title} width={800} onClose={onClose}>
      <div className="stack">
        <Failure error={check.error ?? query.error} />
        <Facts study={study} />
        <div className="row">
          {may('images') && <Button onClick={() => openViewer([study.study_uid])}>{t('openImages')}</Button>}
          <Button loading={check.isPending} onClick={() => check.mutate()}>{t('checkAgain')}</Button>
          {may('images') && study.reports > 0 && <Button onClick={() => setStep('read')}>{t('readReport')}</Button>}
          {may('reports') && <Button onClick={() => setStep('attach')}>{t('attachReport')}</Button>}
          {may('mapping') && !outsideItem(study) && <Button onClick={() => setStep('map')}>{t('mapStudy')}</Button>}
          {may('grading') && <Button onClick={() => setStep('origin')}>{t('correctOrigin')}</Button>}
          {may('grading') && <Button type="primary" onClick={() => setStep('grade')}>{t('giveGrade')}</Button>}
        </div>
        <Findings study={study} />
        <Doses doses={study.doses ?? []} />
        <AlgorithmCard task="quality" study={study.study_uid} />
        <StudyResults study={study.study_uid} />
        <Grades grades={study.grades} />
      </div>
      {step === 'read' && (
        <ReportsDialog
          isOwn
          title={`${formatName(study.patient_name) || study.patient_id} · ${study.description || study.modality}`}
          examination={{ date: study.study_date, hospital: siteName(study.site) }}
          query={{ study: study.study_uid }}
          onClose={back}
        />
      )}
      {step === 'attach' && <AttachDialog study={study.study_uid} title={title} onAttached={query.refetch} onClose={back} />}
      {step === 'map' && (
        <MappingDialog subject={{ site: study.site, studies: [study.study_uid], items: study.items }} onMapped={query.refetch} onClose={back} />
      )}
      {step === 'origin' && <OriginDialog study={study} onChanged={changed} onClose={back} />}
      {step === 'grade' && (
        <FormDialog<Schema['NewGrade']> title={t('giveGrade')} submit="save" action={values => grade(values).then(back)} onCancel={back}>
          <GradeFields study={study} />
        </FormDialog>
      )}
    </Dialog>
  );
}

function GradeFields({ study }: { study: Study }) {
  const { t } = useText();
  const grade = Form.useWatch<string | undefined>('grade');
  const needsNote = grade === 'D' || study.result === 'fail' || (!!study.grade && study.grade !== grade);
  return (
    <>
      <GradeField />
      <Field name="note" label="note" extra={t('gradeNoteHelp')} required={needsNote}><Input.TextArea rows={2} /></Field>
    </>
  );
}

function Facts({ study }: { study: Study }) {
  const { t, term } = useText();
  const { namesOf } = useNames();
  const items = [
    { label: t('technicalResult'), children: <div className="row"><ResultTag result={study.result} />{study.receiving && t('stillReceiving')}</div> },
    { label: t('checkedAt'), children: formatTime(study.checked) },
    { label: t('grade'), children: study.grade ? <GradeTag grade={study.grade} /> : t('ungraded') },
    { label: t(outsideItem(study) ? 'studyOrigin' : 'item'), children: namesOf(study.items) || (study.doubt ? term('doubt', study.doubt) : t('noItem')) },
    { label: t('localId'), children: study.patient_id || '—' },
    { label: t('accession'), children: study.accession || '—' },
    { label: t('device'), children: study.device || '—' },
    { label: t('technologist'), children: study.technologist || '—' },
  ];
  return <Descriptions size="small" column={{ xs: 1, sm: 2, md: 2, lg: 2, xl: 2, xxl: 2 }} items={items} />;
}

function Findings({ study }: { study: Study }) {
  const { t, term } = useText();
  const textOf = useFindingText();
  const source = ({ series, images, level }: Schema['QualityFinding']) =>
    [series && t('inSeries', { series }), images > 0 && t('images', { count: images }), term('qualityLevel', level)];
  return (
    <section className="stack tight">
      <h3>{t('findings')}</h3>
      {!study.findings.length && <p className="muted">{t(study.result ? 'noFindings' : 'notCheckedYet')}</p>}
      {study.findings.map((finding, index) => (
        <div key={index} className="messages">
          <div className="row"><ResultTag result={finding.severity === 'not-run' ? null : finding.severity} /><strong>{finding.rule === 'extent' ? t('scanExtent') : term('qualityCheck', finding.check)}</strong></div>
          <p>{textOf(finding)}</p>
          <p className="muted small">{source(finding).filter(Boolean).join(' · ')}</p>
          <Technical lines={[finding.rule]} />
        </div>
      ))}
    </section>
  );
}

function Doses({ doses }: { doses: Schema['SeriesDose'][] }) {
  const { t, term } = useText();
  if (!doses.length) return null;
  const range = (...values: number[]) => [...new Set(values.map(value => Number(value.toPrecision(4))))].join('–');
  return (
    <section className="stack tight">
      <h3>{t('radiationDose')}</h3>
      {doses.map((dose, index) => (
        <div key={index} className="row">
          <span>{term('doseQuantity', dose.quantity)}</span>
          <strong>{range(dose.least, dose.greatest)} {dose.unit}</strong>
          {typeof dose.series_number === 'number' && <span className="muted">{t('inSeries', { series: String(dose.series_number) })}</span>}
        </div>
      ))}
    </section>
  );
}

function Grades({ grades }: { grades: Study['grades'] }) {
  const { t } = useText();
  if (!grades.length) return null;
  return (
    <section className="stack tight">
      <h3>{t('gradeHistory')}</h3>
      {[...grades].reverse().map((given, index) => (
        <div key={index} className="messages">
          <div className="row">
            <GradeTag grade={given.grade} />
            <span className="muted"><Person login={given.by} /> · {formatMinute(given.time)}</span>
            {given.outdated && <span className="tag plain">{t('gradeOutdated')}</span>}
          </div>
          <p>{given.note}</p>
        </div>
      ))}
    </section>
  );
}
