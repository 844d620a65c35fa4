// One patient's studies at all hospitals, newest first.
//
// Rows use plain buttons and tags, because hundreds of the component library's take too long to render.
import { Alert, Button, Card, Select } from 'antd';
import { type ReactNode, useState } from 'react';
import { useAbilities } from '../../abilities';
import { useNames } from '../../api/catalogue';
import type { Schema } from '../../api/client';
import { isIncomplete, type Transfer, useTransferOf } from '../../api/transfers';
import { Actions } from '../../components/action_menu';
import { AssessmentTags, outsideItem } from '../../components/assessment';
import { ClassificationTags, isConcealed } from '../../components/classification';
import { CARE_PURPOSES } from '../../components/consent_fields';
import { Notice } from '../../components/feedback';
import { IncompleteTag, TransferProgress } from '../../components/transfer';
import { useEnabled } from '../../enabled';
import { formatDate, formatModalities, formatName } from '../../format';
import { useText } from '../../i18n';
import { AlgorithmAction, STUDIES_ASKED_MAX } from '../algorithms/results';
import { LostReportTag } from '../reports/missing';
import { useCare } from './care';
import { useHistoryFilter } from './history_filter';
import { RestrictedStudies } from './restricted';
import { isOpenable, isSameStudy, isUndescribed, newestFirst, type Study } from './studies';
import { useTasks } from './tasks';
import { isBeingRegistered } from './warnings';

/** The `previewed` study has its warnings in the preview. */
export function Timeline({ history, previewed }: { history: Schema['HistoryView']; previewed?: Study }) {
  const { t, options } = useText();
  const { isLaunch, purpose, setPurpose } = useCare();
  const [mayOpen, isEnabled, transferOf] = [useAbilities().may('images'), useEnabled(), useTransferOf()];
  const [isAsking, setAsking] = useState(false);
  const studies = [...history.studies].sort(newestFirst);
  const { tasksOf, start, dialog, compared } = useTasks(studies);
  const { shown, controls } = useHistoryFilter(studies);
  const analysed = mayOpen && !isLaunch && isEnabled('algorithms') ? studies.filter(it => it.here && isOpenable(it)).slice(0, STUDIES_ASKED_MAX) : [];
  const arriving = history.coded_missing?.filter(isBeingRegistered) ?? [];
  const names = new Set(studies.map(study => formatName(study.patient_name ?? '')).filter(Boolean));

  function actions(study: Study) {
    if (!compared) return <Actions of={tasksOf(study).map(task => [task, () => start({ task, study })])} />;
    const isOther = study.record !== compared.record && isOpenable(study);
    return <Actions of={[isOther && ['compareWith', () => start({ task: 'compare', study: compared, prior: study })]]} />;
  }

  return (
    <>
      {!!arriving.length && <Notice type="info" title={t('studiesArriving')} lines={arriving} />}
      {!studies.length ? !arriving.length && !history.held_studies.length && <NoStudies isKnownHere={!!history.person?.name} /> : (
        <Card>
          <div className="stack">
            <div className="row spread">
              <div>
                <h2>{t('allStudiesOfPatient')}</h2>
                <p className="muted">{t('studyCount', { studies: studies.length, sites: new Set(studies.map(it => it.site)).size })}</p>
              </div>
              {mayOpen && (
                <label className="row">
                  {t('purpose')}
                  <Select className="filter" value={purpose} onChange={setPurpose} options={options('purpose', CARE_PURPOSES)} />
                </label>
              )}
            </div>
            {controls}
            {compared && <Alert type="info" showIcon title={t('choosePrior')} action={<Button size="small" onClick={() => start(undefined)}>{t('cancel')}</Button>} />}
            <ol className="timeline history">
              {shown.map(study => (
                <Entry
                  key={study.record}
                  study={study}
                  transfer={study.here ? undefined : transferOf(study.study_uid, study.site)}
                  showsName={names.size > 1}
                  isPreviewed={isSameStudy(study, previewed)}
                  isAnalysed={analysed.includes(study)}
                  isReportLost={study.here && history.lost_reports.includes(study.study_uid)}
                  isCompared={study.record === compared?.record}
                >
                  {actions(study)}
                </Entry>
              ))}
            </ol>
          </div>
        </Card>
      )}
      {mayOpen && !isLaunch && <div><Button type="link" size="small" onClick={() => setAsking(true)}>{t('askDirectly')}</Button></div>}
      {dialog}
      {isAsking && <RestrictedStudies onClose={() => setAsking(false)} />}
    </>
  );
}

/** A patient whom this hospital knows has the right ID. */
function NoStudies({ isKnownHere }: { isKnownHere: boolean }) {
  const { t } = useText();
  const { refreshHistory } = useCare();
  // The page shows a failed lookup by itself.
  const action = <Button size="small" onClick={() => refreshHistory().catch(() => undefined)}>{t('refreshHistory')}</Button>;
  return <Alert type="info" showIcon title={t(isKnownHere ? 'noStudiesYet' : 'noStudies')} action={action} />;
}

interface EntryProps {
  study: Study;
  transfer?: Transfer;
  showsName: boolean;
  isPreviewed: boolean;
  /** Whether to ask for algorithms' results. */
  isAnalysed: boolean;
  isReportLost: boolean;
  isCompared: boolean;
  children: ReactNode;
}

function Entry({ study, transfer, showsName, isPreviewed, isAnalysed, isReportLost, isCompared, children }: EntryProps) {
  const { t, term } = useText();
  const { namesOf } = useNames();
  const isRestricted = isUndescribed(study);
  const extent = isRestricted ? t('restrictedHelp') : !!study.images && t('images', { count: study.images });
  const isOutside = !!outsideItem(study.assessment);
  const facts = [isOutside ? t('keptAt', { site: study.site_name }) : study.site_name, extent, study.assessment?.has_report && !isReportLost && t('studyReported'), showsName && formatName(study.patient_name ?? '')];
  // The holder's own link is the ordinary case.
  const linkedBy = study.linked_by?.filter(name => name !== study.site_name).join(', ');
  const isFetched = study.copy_here || transfer?.state === 'completed';
  const isPartial = !isFetched && (!!study.incomplete_copy || isIncomplete(transfer));
  const state = !study.identity_in_doubt && term('studyState', study.state, '');
  return (
    <li aria-current={isCompared || undefined}>
      <time>{formatDate(study.study_date)}</time>
      <div>
        <div className="row">
          <strong>{isRestricted ? t('restrictedStudy') : `${formatModalities(study.modalities)} ${term('region', study.body_region)}`}</strong>
          {study.description || (!isOutside && namesOf(study.assessment?.items ?? []))}
          {(isOutside || !study.incomplete) && <AssessmentTags assessment={study.assessment} />}
          {isReportLost && <LostReportTag />}
          {study.here && !isOutside && <span className="tag own">{t('own')}</span>}
          {isFetched && <span className="tag copy">{t('copyHere')}</span>}
          {isPartial && <IncompleteTag transfer={transfer} />}
          {state && <span className="tag alarm">{state}</span>}
          {study.here && <ClassificationTags visibility={isConcealed(study.visibility) ? study.visibility : undefined} marks={study.marks} />}
          {isAnalysed && <AlgorithmAction study={study.study_uid} />}
        </div>
        <p className="muted">{facts.filter(Boolean).join(' · ')}</p>
        {isPartial && transfer && <TransferProgress transfer={transfer} />}
        {!!linkedBy && <p className="muted">{t('linked', { sites: linkedBy })}</p>}
        {study.identity_in_doubt && !isPreviewed && <Notice type="warning" title={t('studyInDoubt')} />}
        {study.incomplete && !isPreviewed && <Notice type="warning" title={t('studyLacksImages')} />}
        {study.unavailable && !study.copy_here && <Notice type="warning" title={t('holderLeft')} />}
        {study.not_shared && !study.unavailable && !study.copy_here && <p className="muted">{term('objection', 'not-shared')}</p>}
        {study.collides && <Notice type="warning" title={t('collides')} />}
      </div>
      {children}
    </li>
  );
}
