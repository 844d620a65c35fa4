// The critical findings that somebody else has answered, and that their responsible doctor has not opened.
import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { caseRoute } from '../../api/consultation';
import { TOPICS } from '../../api/topics';
import { Dialog } from '../../components/form';
import { formatTime } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { studyOf, useMove } from '../consultation/summary';
import { joined, patientIn, type Source, type Task } from '../home/work';
import { useDoctors } from './doctor';
import { CorrectedTag, type Finding, FindingCard, retractionOf, useSteps } from './finding';

/** One that still rings has a task of its own. */
const isRinging = (unopened: Schema['UnopenedFinding']) =>
  unopened.finding?.open || unopened.case?.alerts.some(alert => alert === 'critical' || alert === 'critical-escalated');

export const UNOPENED_FINDINGS: Source = {
  page: 'patients',
  permission: 'consultations',
  useWork() {
    const { t } = useText();
    const moveOf = useMove();
    const { isLocked, is_observer } = useSession();
    const query = useQuery({
      queryKey: [...TOPICS.findings, 'unopened'],
      queryFn: () => call(api.GET('/critical-findings/unopened', BACKGROUND)),
      enabled: !isLocked && !is_observer,
    });
    function tasksOf({ time, case: summary, finding, findings }: Schema['UnopenedFinding']): Task[] {
      const common = { rank: 'critical', title: t('findingUnopened'), verb: 'findingRead', findings } as const;
      if (summary) {
        const subject = moveOf(summary) || patientIn(summary);
        return [{ ...common, id: summary.id, caseId: summary.id, subject, detail: joined(studyOf(summary), formatTime(time)), open: { route: caseRoute(summary.id) } }];
      }
      if (!finding) return [];
      const open = { dialog: (close: () => void) => <FindingDialog finding={finding} onClose={close} /> };
      const retraction = retractionOf(finding);
      const title = retraction ? t('retractionUnopened', { retraction: t(retraction) }) : common.title;
      return [{ ...common, title, id: finding.id, subject: patientIn(finding), detail: joined(finding.examination, formatTime(time)), tags: <CorrectedTag finding={finding} />, open }];
    }
    return { query, tasks: query.data?.filter(unopened => !isRinging(unopened)).flatMap(tasksOf) };
  },
};

function FindingDialog({ finding: first, onClose }: { finding: Finding; onClose: () => void }) {
  const { t } = useText();
  const [finding, setFinding] = useState(first);
  const { start, dialog } = useSteps(setFinding);
  const doctorOf = useDoctors([finding.id]);
  return (
    <Dialog title={t('criticalFinding')} width={720} onClose={onClose}>
      <FindingCard finding={finding} doctor={doctorOf(finding.id)} isOpened onStart={start} />
      {dialog}
    </Dialog>
  );
}
