// Refers a follow-up's patient, with a letter that starts from what was found.
import { useSiteNames } from '../../api/sites';
import { hadCritical } from '../../components/row_findings';
import { useEnabled } from '../../enabled';
import { useText } from '../../i18n';
import { Refer } from '../referrals/request';
import type { FollowUp } from './steps';

export function ReferFromFollowUp({ of }: { of: FollowUp }) {
  const { t } = useText();
  const { nameOf } = useSiteNames();
  if (!useEnabled()('referrals')) return null;
  const { performed, result, earlier } = of;
  const lines = [
    performed && t('followPerformed', { site: nameOf(performed.site), date: performed.date }),
    hadCritical(result) && t('rowCritical', { names: result?.critical.join('、') ?? '' }),
    result?.quote,
    earlier?.quote && t('followEarlierQuote', { date: of.study_date, text: earlier.quote }),
  ];
  const reason = lines.filter(Boolean).join('\n');
  const urgency = hadCritical(result) ? 'emergency' : 'routine';
  // Only the studies that the letter quotes, which are never sensitive ones.
  const studies = [...(performed && result?.quote ? [performed.study_uid] : []), ...(earlier?.quote ? [of.study_uid] : [])];
  return <Refer subject={{ patient: of.patient }} initial={{ reason, urgency, studies }} />;
}
