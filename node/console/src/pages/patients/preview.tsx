// The study that is open on the patient's page: its report, with thumbnails beside it.
import { Button, Spin } from 'antd';
import { useEffect, useState } from 'react';
import { problemOf } from '../../api/client';
import { isIncomplete, useTransferOf } from '../../api/transfers';
import { ResultTag } from '../../components/assessment';
import { Notice } from '../../components/feedback';
import { Dialog } from '../../components/form';
import { ExaminationLine } from '../../components/report';
import { TransferProgress } from '../../components/transfer';
import { useEnabled } from '../../enabled';
import { useText } from '../../i18n';
import { Refer } from '../referrals/request';
import { StudyReports } from '../reports/documents';
import { useCare } from './care';
import { EncounterStatement } from './encounter';
import { NewerStudy, useStudyName } from './newer';
import { Opening } from './opening';
import { usePersonText } from './person';
import type { Preview } from './preview_state';
import { isConfined, Refusal, RefusalNotice, useRemedies } from './refusal';
import { awaitsConsent } from './remedies';
import { type Study, useTargets } from './studies';

interface Props {
  study: Study;
  preview: Preview;
}

export function StudyPreview({ study, preview, onShow }: Props & { onShow: (other: Study) => void }) {
  const { studies, patient, isLaunch } = useCare();
  const mayRefer = useEnabled()('referrals') && !isLaunch;
  const { t, term } = useText();
  const { inFull } = usePersonText();
  const name = useStudyName()(study);
  const { reports, closed, error, persons } = preview;
  return (
    <section className="patient-panel stack tight" aria-label={t('previewedStudy')}>
      <div className="row spread">
        <div className="grow">
          <div className="row"><h2>{name}</h2>{study.assessment?.result === 'fail' && <ResultTag result="fail" />}</div>
          <ExaminationLine of={{ date: study.study_date, hospital: study.site_name }}><span className="muted">{persons.slice(0, 1).map(inFull)}</span></ExaminationLine>
        </div>
        {mayRefer && <Refer subject={{ patient }} />}
      </div>
      {!preview.isNewerTold && <NewerStudy uid={study.study_uid} history={studies} onShow={onShow} />}
      {study.identity_in_doubt && <Notice type="warning" title={t('studyInDoubt')} />}
      {study.incomplete && <Notice type="warning" title={t('studyLacksImages')} />}
      {preview.isUnchecked && <Notice type="warning" title={t('reportUnchecked')} />}
      <NextSteps study={study} preview={preview} />
      {closed ? (
        <>
          <Notice type="error" title={t('reportClosed')} lines={[term('closed', closed)]} />
          <div><Button onClick={preview.retry}>{t('previewAgain')}</Button></div>
        </>
      ) : !reports || (preview.isHolderOff && !reports.length) ? !error && <Spin /> : (
        <div className="preview">
          <StudyReports study={study.study_uid} reports={reports} />
          {!error && <Thumbnails study={study} preview={preview} />}
        </div>
      )}
    </section>
  );
}

/** The dialog stays open during a retry, so that a mistyped code can be corrected. */
function NextSteps({ study, preview: { error, isOutdated, isHolderOff, isViewable, retry } }: Props) {
  const { t } = useText();
  const target = useTargets()(study);
  const care = useCare();
  const [refused, setRefused] = useState<Error>();
  const remedies = useRemedies(error, target);
  // An outdated prompt is no refusal: it needs a new check, and none of the dialog's remedies.
  useEffect(() => setRefused(undefined), [isViewable, isOutdated]);
  if (error && (isHolderOff || isConfined(error, care, target))) return <Refusal error={error} source={target} retry={retry} />;
  const firstStep = error && awaitsConsent(problemOf(error)) && remedies[0];

  function enterCode() {
    care.relyOnConsent();
    setRefused(error ?? undefined);
  }

  return (
    <>
      {error && <RefusalNotice error={error} />}
      {firstStep === 'encounter' ? (
        <EncounterStatement withNotice onOpened={retry}><Button onClick={enterCode}>{t('withConsent')}</Button></EncounterStatement>
      ) : error && (
        <div><Button type="primary" onClick={isOutdated ? retry : () => setRefused(error)}>{t(firstStep === 'code' ? 'remedyCode' : 'previewNextSteps')}</Button></div>
      )}
      {refused && (
        <Dialog title={`${target.title} · ${target.siteName}`} onClose={() => setRefused(undefined)}>
          <Refusal error={error ?? refused} source={target} retry={retry} />
        </Dialog>
      )}
    </>
  );
}

function Thumbnails({ study, preview: { thumbnails, isViewable } }: Props) {
  const { t } = useText();
  const target = useTargets()(study);
  const transfer = useTransferOf()(study.study_uid, study.site);
  const [isOpening, setOpening] = useState(false);
  const [failed, setFailed] = useState<string[]>([]);
  const shown = thumbnails?.filter(it => !failed.includes(it.path));
  return (
    <div className="stack tight">
      <Button disabled={!isViewable} onClick={() => setOpening(true)}>{t('openImages')}</Button>
      {!shown && <Spin />}
      {shown?.length === 0 && <p className="muted">{t('noThumbnails')}</p>}
      <div className="thumbnails">
        {shown?.map(({ name, path }) => (
          <button key={path} type="button" title={name} onClick={() => setOpening(true)}>
            <img src={`/dicom-web/${path}`} alt={t('thumbnailOf', { name })} onError={() => setFailed(old => [...old, path])} />
          </button>
        ))}
      </div>
      {transfer && isIncomplete(transfer) && <TransferProgress transfer={transfer} />}
      {isOpening && <Opening targets={[{ ...target, isFetched: true }]} onClose={() => setOpening(false)} />}
    </div>
  );
}
