// The studies with a patient's ID that the history omits, because they may be a child's.
import { Alert, Button } from 'antd';
import type { Schema } from '../../api/client';
import { Said } from '../../components/feedback';
import { formatDate, formatModalities } from '../../format';
import { useText } from '../../i18n';

export const isHeldNotice = (line: Schema['Message']) => line.code === 'access.held_for_child';

interface Props {
  history: Schema['HistoryView'];
  /** Absent where the session is confined to one patient. */
  onOpen?: (patient: string) => void;
}

export function HeldStudies({ history, onOpen }: Props) {
  const { t } = useText();
  const notice = history.coded_missing?.find(isHeldNotice);
  if (!notice) return null;
  const description = (
    <div className="stack tight">
      {history.held_studies.map((study, index) => (
        <div key={index} className="row">
          <span>{formatDate(study.study_date)} {formatModalities(study.modalities)}</span>
          {onOpen && <Button size="small" onClick={() => onOpen(study.patient)}>{t('openHeldStudy')}</Button>}
        </div>
      ))}
      {!onOpen && <p>{t('heldStudiesElsewhere')}</p>}
      <p>{t('heldStudiesHelp')}</p>
    </div>
  );
  return <Alert type="warning" showIcon title={<Said text={notice} />} description={description} />;
}
