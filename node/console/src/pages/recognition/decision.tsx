// A decision with its citation, and the list of decisions in a patient's history.
import { Card } from 'antd';
import { useRef } from 'react';
import { useAbilities } from '../../abilities';
import { REASON_NOT_STATED, useNames } from '../../api/catalogue';
import type { Schema } from '../../api/client';
import { CopyButton } from '../../components/copy_button';
import { Notice } from '../../components/feedback';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { useCare } from '../patients/care';
import { promptRoute } from './link';
import type { Standing } from './standing';

type Decided = Schema['RecognitionDecision'];

/** Who decided and why, as lines of text. */
export function useParticulars() {
  const { t } = useText();
  const { nameOf } = useNames();
  const reasonOf = ({ reason, reason_name, reason_name_en }: Decided) =>
    reason === REASON_NOT_STATED ? t('reasonNotStated') : nameOf({ code: reason ?? '', name: reason_name ?? '', name_en: reason_name_en ?? '' });
  return (decision: Decided) => [
    [formatMinute(decision.time), decision.site_name, decision.user_name].filter(Boolean).join(' · '),
    t('studyFrom', { site: decision.holder_name }),
    ...(decision.reason ? [t('reasonGiven', { reason: reasonOf(decision) })] : []),
    ...(decision.note ? [t('noteGiven', { note: decision.note })] : []),
  ];
}

/** With `hasAlert`, the change of its study is warned of above it. */
export function Decision({ decision, standing, hasAlert }: { decision: Decided; standing: Standing; hasAlert: boolean }) {
  const { t, term, language } = useText();
  const { nameOf } = useNames();
  const particulars = useParticulars();
  const source = useRef<HTMLParagraphElement>(null);
  const { accepted, evidence_objects: count } = decision;
  const citation = (language === 'en' && decision.citation_en) || decision.citation;
  const { citation_withdrawn: withdrawn, recall } = standing.data ?? {};
  const remedy = withdrawn === 'in-doubt' ? [t('citationAfterDoubt')] : [];
  const evidence = !accepted ? [] : [count == null ? t('noEvidence') : t('acceptedEvidence')];
  return (
    <>
      <Notice
        type={accepted && !withdrawn && !decision.performed ? 'success' : 'info'}
        title={t(accepted ? 'decidedAccept' : 'decidedRepeat', { item: nameOf(decision.item) })}
        lines={[...particulars(decision), ...evidence]}
      />
      {withdrawn && <Notice type={hasAlert ? 'info' : 'error'} title={t('citationWithdrawn')} lines={[recall ? term('recall', recall) : term('alert', withdrawn), ...remedy]} />}
      {citation && !withdrawn && !decision.performed && (
        <div className="stack tight">
          {standing.isError && <Notice type="warning" title={t('citationUnchecked')} />}
          <div className="row spread">
            <h3>{t('citation')}</h3>
            <CopyButton key={citation} isPrimary label="copyCitation" source={source} />
          </div>
          <p ref={source} className="quoted citation">{citation}</p>
        </div>
      )}
    </>
  );
}

export function Decisions({ decisions }: { decisions: Decided[] }) {
  const { t, term } = useText();
  const { nameOf } = useNames();
  const particulars = useParticulars();
  const { isLaunch } = useCare();
  const hasLinks = useAbilities().may('decisions') && !isLaunch;
  const ownSite = useSession().session.user.site;
  if (!decisions.length) return null;
  return (
    <Card>
      <section aria-label={t('recognitionDecisions')}>
        <h2>{t('recognitionDecisions')}</h2>
        <ol className="timeline">
          {decisions.map(decision => (
            <li key={decision.id}>
              <time>{formatMinute(decision.time).slice(0, 10)}</time>
              <div>
                <div className="row">
                  <strong>{nameOf(decision.item)}</strong>
                  <span className={decision.accepted ? 'tag good' : 'tag plain'}>{t(decision.accepted ? 'accepted' : 'repeated')}</span>
                  {decision.accepted && decision.performed && <span className="tag caution">{t('repeatedAfterAcceptance')}</span>}
                </div>
                {particulars(decision).map((line, index) => <p key={index} className="muted">{line}</p>)}
                {decision.alert && <p className="objection">{term('alert', decision.alert)}</p>}
              </div>
              <div>{hasLinks && decision.site === ownSite && <a href={`#/${promptRoute(decision.id)}`}>{t('showDecision')}</a>}</div>
            </li>
          ))}
        </ol>
      </section>
    </Card>
  );
}
