// What a follow-up's row says below the new result: when and where that was found, and the earlier report with its own date.
import { useSiteNames } from '../../api/sites';
import { byGravity } from '../../components/row_findings';
import { useText } from '../../i18n';
import './results.css';
import type { FollowUp, List } from './steps';

/** So many are ranked together. The node lists them by date, and the gravest may be among the oldest. */
export const RESULTS_MAX = 100;

export const ranked = (all: FollowUp[]) => [...all].sort((one, other) => byGravity(one.result, other.result));

/** The patient was examined, but the user may not learn where or when. */
export const isWithheld = (of: FollowUp, list: List) => !of.performed && of.ended == null && (list === 'done' || list === 'closed');

/** The advice, unless the impression has it too. */
export function useAdviceText() {
  const { t } = useText();
  return ({ advice, earlier, is_sensitive: isSensitive }: FollowUp) => {
    if (!advice) return t(isSensitive ? 'followSensitive' : 'followReadReport');
    return earlier?.quote?.includes(advice) ? '' : advice;
  };
}

export function Examinations({ of, list }: { of: FollowUp; list: List }) {
  const { t } = useText();
  const { nameOf } = useSiteNames();
  const { performed } = of;
  const text = [of.earlier?.quote, useAdviceText()(of)].filter(Boolean).join(' ');
  return (
    <>
      {isWithheld(of, list) && <span className="follow-up-line">{t('followWithheld')}</span>}
      {performed?.has_report === false && <span className="follow-up-line">{t('followUnreported')}</span>}
      {performed?.has_report && !of.result?.quote && <strong className="follow-up-line">{t('followUnquoted')}</strong>}
      {performed && <span className="follow-up-line">{t('followPerformed', { site: nameOf(performed.site), date: performed.date })}</span>}
      <span className="follow-up-line written muted">{t('followEarlierQuote', { date: of.study_date, text })}</span>
    </>
  );
}
