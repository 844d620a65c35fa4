// How far a history can be relied on. What is said here is not repeated further down the page.
import type { Schema } from '../../api/client';
import { DoubtWarning } from '../../components/doubts';
import { Notice } from '../../components/feedback';
import { formatTime } from '../../format';
import { useText } from '../../i18n';
import { isHeldNotice } from './held';

type History = Schema['History'];
type Line = Schema['Message'];

/** An idle core certifies every few seconds. The node's own status warns at the same age. */
const OUTDATED_MS = 15_000;
/** An order check's line for that. */
const OUTDATED = 'clinical.node_not_heard_from';
const BEING_REGISTERED = 'access.studies_at_hospital_not';

const isOutdated = (history: History) => (history.freshness_ms ?? Infinity) > OUTDATED_MS;

/** A study that has just arrived is no fault, and the list shows it by itself. */
export const isBeingRegistered = (line: Line) => line.code === BEING_REGISTERED;

/** Whether the page says this already, apart from its order checks. */
export function isTold(history: History | undefined, line: Line): boolean {
  if (!history) return false;
  if (line.code === OUTDATED) return history.partial || isOutdated(history);
  return !history.partial && !!history.coded_missing?.some(told => told.text === line.text);
}

/** With `isIdentityTold`, the banner has said that a study may be another person's. */
export function Warnings({ history, isIdentityTold }: { history: History; isIdentityTold: boolean }) {
  const { t } = useText();
  const missing = history.coded_missing?.filter(line => !isBeingRegistered(line) && !isHeldNotice(line));
  return (
    <>
      {history.names_disagree && !isIdentityTold && <Notice type="error" title={t('namesDisagree')} />}
      {history.partial && <Notice type="warning" title={t('partialHistory')} lines={[t('partialHistoryHelp')]} />}
      {!history.partial && isOutdated(history) && (
        <Notice type="warning" title={t('outdated')} lines={[t('outdatedHelp', { time: formatTime(history.as_of) })]} />
      )}
      {!history.partial && <DoubtWarning title={t('missing')} lines={missing} />}
      {!!history.coded_hints?.length && <Notice type="info" title={t('hints')} lines={history.coded_hints} />}
    </>
  );
}
