// Asks one hospital for the studies that the timeline does not describe.
import { Spin } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, call } from '../../api/client';
import { useSites } from '../../api/sites';
import { useContacts } from '../../api/sites';
import { Notice } from '../../components/feedback';
import { ActionForm, Dialog } from '../../components/form';
import { OtherSiteField } from '../../components/site_field';
import { PageControls, usePages } from '../../components/table';
import { formatDate, formatModalities } from '../../format';
import { useText } from '../../i18n';
import { isNotShared, useCare } from './care';
import { type Offered, OfferedStudies } from './offered';
import { Opening, type Target } from './opening';
import { CodeEntry, LastResort, Refusal } from './refusal';

/** Without `holder`, the user chooses one first. */
export function RestrictedStudies({ holder: given, onClose }: { holder?: string; onClose: () => void }) {
  const { t } = useText();
  const { nameOf } = useSites();
  const [holder, setHolder] = useState(given);
  const choose = async (values: { holder: string }) => setHolder(values.holder);
  return (
    <Dialog title={holder ? t('restrictedAt', { site: nameOf(holder) }) : t('askDirectly')} onClose={onClose}>
      {holder ? <Answer site={holder} siteName={nameOf(holder)} /> : (
        <ActionForm submit="ask" action={choose} onCancel={onClose}>
          <OtherSiteField name="holder" label="holder" extra={t('askDirectlyHelp')} required />
        </ActionForm>
      )}
    </Dialog>
  );
}

function Answer({ site, siteName }: { site: string; siteName: string }) {
  const { may } = useAbilities();
  const { contactOf } = useContacts();
  const [{ t, term }, care] = [useText(), useCare()];
  const { patient, purpose, visit } = care;
  const [target, setTarget] = useState<Target>();
  const body = { patient, holder: site, purpose };
  const pages = usePages(['restricted', visit, site, purpose], params => call(api.POST('/patients/restricted-studies/pages', { params, body })));
  const { query, rows } = pages;
  // A new purpose asks again by itself.
  const retry = (chosen: string) => chosen === purpose && void query.refetch();

  function open({ study, study_date, modalities }: Offered) {
    setTarget({ uid: study, site, siteName, title: `${formatDate(study_date)} ${formatModalities(modalities)}`, isRestricted: true });
  }

  return (
    <div className="stack">
      {query.isFetching && <Spin />}
      {query.error ? <Refusal error={query.error} source={{ site, siteName, isRestricted: true }} retry={retry} />
        : rows.length ? <OfferedStudies studies={rows} onOpen={open} />
        : query.data && (
          <>
            <Notice type="warning" title={t('nothingOffered', { site: siteName })} lines={[isNotShared(care, { site }) ? term('objection', 'not-shared') : t('ownConsentNeeded')]} />
            {may('consents') && <CodeEntry submit="codeAndAsk" onRecorded={retry} />}
            <LastResort site={site} siteName={siteName} hasEmergency={may('break-glass')} retry={() => retry(purpose)} />
          </>
        )}
      {!query.error && <PageControls pages={pages} whyTruncated={t('offersCut', { count: rows.length, site: contactOf(site, siteName) })} />}
      {target && <Opening targets={[target]} onClose={() => setTarget(undefined)} />}
    </div>
  );
}
