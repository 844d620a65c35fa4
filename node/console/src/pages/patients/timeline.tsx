// One patient's studies at all hospitals, newest first.
//
// Rows use plain buttons and tags, because hundreds of the component library's take too long to render.
import { Button, Card, Select } from 'antd';
import { type ReactNode, useState } from 'react';
import { useAbilities } from '../../abilities';
import { useNames } from '../../api/catalogue';
import type { Schema } from '../../api/client';
import { isIncomplete, type Transfer, useTransferOf } from '../../api/transfers';
import { AssessmentTags } from '../../components/assessment';
import { ClassificationTags, isConcealed } from '../../components/classification';
import { CARE_PURPOSES } from '../../components/consent_fields';
import { Notice } from '../../components/feedback';
import { IncompleteTag, TransferProgress } from '../../components/transfer';
import { formatDate, formatModalities, formatName } from '../../format';
import { type TextKey, useText } from '../../i18n';
import { AlgorithmAction, STUDIES_ASKED_MAX } from '../algorithms/results';
import { WriteReport } from '../consultation/own_reading';
import { isUsable, RequestDialog } from '../consultation/request';
import { FilmDialog } from '../films/film_dialog';
import { AttachDialog } from '../reports/attaching';
import { AddToTeaching } from '../teaching/adding';
import { useCare } from './care';
import { FilmSheets } from './film_sheets';
import { Opening } from './opening';
import { PatientReports } from './reports';
import { RestrictedStudies } from './restricted';
import { Sending, useDestinations } from './sending';
import { hasReport, newestFirst, type Study, useTargets } from './studies';

const isUndescribed = (study: Study) => !study.here && !study.study_uid && isConcealed(study.visibility);

function Action({ label, isPrimary, onClick }: { label: TextKey; isPrimary?: boolean; onClick: () => void }) {
  return <button type="button" className={isPrimary ? 'action primary' : 'action'} onClick={onClick}>{useText().t(label)}</button>;
}

export function Timeline({ history }: { history: Schema['History'] }) {
  const { t, options } = useText();
  const targetOf = useTargets();
  const { isLaunch, patient, purpose, setPurpose } = useCare();
  const { may } = useAbilities();
  const mayOpen = may('images');
  const transferOf = useTransferOf();
  const [consulting, setConsulting] = useState<Study>();
  const destinations = useDestinations(mayOpen && !isLaunch);
  const [sending, setSending] = useState<Study>();
  const [current, setCurrent] = useState<Study>();
  const [opening, setOpening] = useState<Study[]>();
  const [printing, setPrinting] = useState<Study>();
  const [teaching, setTeaching] = useState<Study>();
  const [saving, setSaving] = useState<Study>();
  const [reading, setReading] = useState<Study>();
  const [asking, setAsking] = useState<{ holder?: string }>();
  const studies = [...history.studies].sort(newestFirst);
  const openable = new Set(studies.filter(study => study.study_uid && !study.collides && (!study.unavailable || study.copy_here)));
  const recentOwn = studies.filter(study => study.here).slice(0, STUDIES_ASKED_MAX);
  const names = new Set(studies.map(study => formatName(study.patient_name ?? '')).filter(Boolean));

  const action = (label: TextKey, onClick: () => void, isPrimary = false) => <Action label={label} isPrimary={isPrimary} onClick={onClick} />;

  function actions(study: Study) {
    if (isUndescribed(study)) return !current && !isLaunch && action('askHolder', () => setAsking({ holder: study.site }));
    if (!openable.has(study)) return null;
    if (study === current) return action('cancel', () => setCurrent(undefined));
    if (current) return action('compareWith', () => setOpening([current, study]), true);
    return (
      <>
        {may('consultations') && study.here && isUsable(study) && action('requestConsultation', () => setConsulting(study))}
        <ReportActions study={study} onRead={() => setReading(study)} />
        {!isLaunch && recentOwn.includes(study) && <AlgorithmAction study={study.study_uid} />}
        {may('readings') && may('grading') && !isLaunch && study.here && isUsable(study) && <WriteReport study={study.study_uid} />}
        {!!destinations.length && action('sendToPacs', () => setSending(study))}
        {!isLaunch && action('downloadStudy', () => setSaving(study))}
        {!isLaunch && may('films') && study.here && action('filmSheets', () => setPrinting(study))}
        {!isLaunch && may('readings') && study.here && isUsable(study) && action('teachAdd', () => setTeaching(study))}
        {action('open', () => setOpening([study]), true)}
        {openable.size > 1 && action('compare', () => setCurrent(study))}
      </>
    );
  }

  function close() {
    setOpening(undefined);
    setCurrent(undefined);
  }

  return (
    <>
      {!studies.length ? <Notice type="info" title={t('noStudies')} /> : (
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
            {current && <Notice type="info" title={t('choosePrior')} />}
            <ol className="timeline">
              {studies.map(study => (
                <Entry key={study.record} study={study} transfer={study.here ? undefined : transferOf(study.study_uid, study.site)} showsName={names.size > 1}>
                  {!current && may('films') && study.here && <FilmAction study={study} />}
                  {mayOpen && actions(study)}
                </Entry>
              ))}
            </ol>
          </div>
        </Card>
      )}
      {mayOpen && !isLaunch && <div><Button type="link" size="small" onClick={() => setAsking({})}>{t('askDirectly')}</Button></div>}
      {opening && <Opening targets={opening.map(targetOf)} onClose={close} />}
      {reading && <PatientReports target={targetOf(reading)} onClose={() => setReading(undefined)} />}
      {sending && <Sending target={targetOf(sending)} destinations={destinations} onClose={() => setSending(undefined)} />}
      {printing && <FilmSheets study={printing} onClose={() => setPrinting(undefined)} />}
      {teaching && <AddToTeaching study={teaching.study_uid} care={{ patient, purpose }} onClose={() => setTeaching(undefined)} />}
      {saving && <Opening targets={[targetOf(saving)]} isDownload onClose={() => setSaving(undefined)} />}
      {consulting && <RequestDialog study={consulting} history={studies} onClose={() => setConsulting(undefined)} />}
      {asking && <RestrictedStudies holder={asking.holder} onClose={() => setAsking(undefined)} />}
    </>
  );
}

function FilmAction({ study }: { study: Study }): ReactNode {
  const title = `${formatName(study.patient_name ?? '')} · ${useTargets()(study).title}`;
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Action label="films" onClick={() => setOpen(true)} />
      {isOpen && <FilmDialog study={study.study_uid} title={title} onClose={() => setOpen(false)} />}
    </>
  );
}

function ReportActions({ study, onRead }: { study: Study; onRead: () => void }) {
  const target = useTargets()(study);
  const mayAttach = useAbilities().may('reports') && study.here;
  const [isAttaching, setAttaching] = useState(false);
  const [isAttached, setAttached] = useState(false);
  const close = () => setAttaching(false);
  const title = [formatName(study.patient_name ?? ''), target.title, study.description].filter(Boolean).join(' · ');
  return (
    <>
      {mayAttach && <Action label="attachReport" onClick={() => setAttaching(true)} />}
      {(isAttached || hasReport(study)) && <Action label="report" onClick={onRead} />}
      {isAttaching && <AttachDialog study={study.study_uid} title={title} onAttached={() => setAttached(true)} onClose={close} />}
    </>
  );
}

function Entry({ study, transfer, showsName, children }: { study: Study; transfer?: Transfer; showsName: boolean; children: ReactNode }) {
  const { t, term } = useText();
  const { namesOf } = useNames();
  const isRestricted = isUndescribed(study);
  const extent = isRestricted ? t('restrictedHelp') : !!study.objects && t('studyFiles', { count: study.objects });
  const facts = [study.site_name, extent, showsName && formatName(study.patient_name ?? '')];
  // The holder's own link is the ordinary case.
  const linkedBy = study.linked_by?.filter(name => name !== study.site_name).join(', ');
  const isFetched = study.copy_here || transfer?.state === 'completed';
  const isPartial = !isFetched && (!!study.incomplete_copy || isIncomplete(transfer));
  const state = !study.identity_in_doubt && term('studyState', study.state, '');
  return (
    <li>
      <time>{formatDate(study.study_date)}</time>
      <div>
        <div className="row">
          <strong>{isRestricted ? t('restrictedStudy') : `${formatModalities(study.modalities)} ${term('region', study.body_region)}`}</strong>
          {study.description || namesOf(study.assessment?.items ?? [])}
          {!study.incomplete && <AssessmentTags assessment={study.assessment} />}
          {study.here && <span className="tag own">{t('own')}</span>}
          {isFetched && <span className="tag copy">{t('copyHere')}</span>}
          {isPartial && <IncompleteTag />}
          {state && <span className="tag alarm">{state}</span>}
          {study.here && <ClassificationTags visibility={isConcealed(study.visibility) ? study.visibility : undefined} marks={study.marks} />}
        </div>
        <p className="muted">{facts.filter(Boolean).join(' · ')}</p>
        {isPartial && transfer && <TransferProgress transfer={transfer} />}
        {!!linkedBy && <p className="muted">{t('linked', { sites: linkedBy })}</p>}
        {study.identity_in_doubt && <Notice type="warning" title={t('studyInDoubt')} />}
        {study.incomplete && <Notice type="warning" title={t('studyLacksImages')} />}
        {study.unavailable && !study.copy_here && <Notice type="warning" title={t('holderLeft')} />}
        {study.collides && <Notice type="warning" title={t('collides')} />}
      </div>
      <div className="row">{children}</div>
    </li>
  );
}
