// One follow-up: the new report, then the earlier one, then what a doctor can do.
import { Button } from 'antd';
import { useState } from 'react';
import { useSiteNames } from '../../api/sites';
import { Dialog, DialogPatient } from '../../components/form';
import { ExaminationLine, ReportView, sectionsFrom } from '../../components/report';
import { RiskTag } from '../../components/row_findings';
import { formatName } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { joined } from '../home/work';
import { useOpenPatient } from '../patients/current';
import { plainId, usePersonText } from '../patients/person';
import { RefusalNotice } from '../patients/refusal';
import { ReportReading, ReportsDialog } from '../reports/reading';
import { isWithheld, useAdviceText } from './results';
import { type FollowUp, type List, Progress, Steps } from './steps';

export const patientOf = (of: FollowUp) => joined(formatName(of.patient_name), plainId(of.patient));

export function FollowUpDialog({ of, list, onClose }: { of: FollowUp; list: List; onClose: () => void }) {
  const { t } = useText();
  const { sexAndAge } = usePersonText();
  return (
    <Dialog title={joined(patientOf(of), sexAndAge(of.person), of.phone)} width={760} onClose={onClose}>
      <div className="stack tight">
        {(list === 'open' && of.due) && (
          <p><strong>{t('followDueOn', { date: of.due })}</strong> {of.is_overdue && <span className="tag alarm">{t('followOverdue')}</span>}</p>
        )}
        <Progress of={of} list={list} />
        {(of.performed ?? isWithheld(of, list)) && (
          <section className="follow-up-result-section stack tight" aria-label={t('followResult')}>
            <div className="row"><h2>{t('followResult')}</h2><RiskTag findings={of.result} /></div>
            {of.performed ? <Result of={of} performed={of.performed} /> : <p>{t('followWithheld')}</p>}
          </section>
        )}
        <Earlier of={of} />
        <div className="follow-up-steps">
          <DialogPatient value={formatName(of.patient_name)}><Steps of={of} list={list} onDone={onClose} /></DialogPatient>
        </div>
      </div>
    </Dialog>
  );
}

/** It reads the report by the ordinary, audited route, so another holder decides as it always does. */
function Result({ of, performed }: { of: FollowUp; performed: NonNullable<FollowUp['performed']> }) {
  const { t } = useText();
  const openPatient = useOpenPatient();
  const isOwn = performed.site === useSession().session.user.site;
  const examination = { date: performed.date, hospital: useSiteNames().nameOf(performed.site) };
  if (!performed.has_report) return <><ExaminationLine of={examination} /><p>{t('followUnreported')}</p></>;
  const refusal = (error: unknown) => (
    <div className="stack tight">
      <RefusalNotice error={error} />
      <div><Button type="primary" onClick={() => openPatient(of.patient)}>{t('followOpenThere')}</Button></div>
    </div>
  );
  const query = { study: performed.study_uid, patient: of.patient, holder: isOwn ? undefined : performed.site };
  return <ReportReading examination={examination} query={query} refusal={refusal} />;
}

function Earlier({ of }: { of: FollowUp }) {
  const { t } = useText();
  const [isOpen, setOpen] = useState(false);
  const examination = { date: of.study_date, hospital: useSession().site_name };
  const sections = sectionsFrom({ impression: of.earlier?.quote ?? '', advice: useAdviceText()(of) });
  return (
    <section className="follow-up-before stack tight" aria-label={t('followEarlier')}>
      <div className="row">
        <h3>{t('followEarlier')}</h3>
        <Button size="small" type="link" onClick={() => setOpen(true)}>{t('followReadWhole')}</Button>
      </div>
      <ReportView examination={examination} sections={sections} />
      {isOpen && <ReportsDialog title={patientOf(of)} examination={examination} query={{ study: of.study_uid, patient: of.patient }} onClose={() => setOpen(false)} />}
    </section>
  );
}
