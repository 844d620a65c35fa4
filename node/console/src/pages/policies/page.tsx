// The governed documents in force, and the proposals that await approval.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Alert, Button, Card, Popconfirm, Tag } from 'antd';
import { useState } from 'react';
import { useAbilities } from '../../abilities';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { Briefing } from '../../components/briefing';
import { Failure, Loaded, Notice } from '../../components/feedback';
import { useVersionName } from '../../components/policy_versions';
import { SiteName } from '../../components/site_field';
import { DataTable } from '../../components/table';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { useSession } from '../../session/state';
import { Diff } from './diff';
import { type Document, DocumentDialog } from './document';
import { Editor } from './editor';
import { isClinical } from './formats';
import { Superseded } from './superseded';

type Outcome = Schema['PolicyOutcome'];

const POLL_MS = 5000;

const keyOf = ({ name, site }: Pick<Document, 'name' | 'site'>) => `${name}/${site ?? ''}`;
const countOpen = ({ proposals }: Schema['PolicyOverview'], key: string) => proposals.filter(it => keyOf(it) === key).length;

export function Policies() {
  const { t, term } = useText();
  const mayChange = useAbilities().may('security');
  const [outcome, setOutcome] = useState<Outcome>();
  const query = useQuery({
    queryKey: ['policies'],
    queryFn: () => call(api.GET('/policies', BACKGROUND)),
    refetchInterval: POLL_MS,
    enabled: !useSession().isLocked,
  });

  function changed(result: Outcome) {
    setOutcome(result);
    void query.refetch();
  }

  const summary = ({ name, state, version, approvals_missing: count }: Outcome) =>
    t(state === 'in-force' ? 'nowInForce' : state === 'withdrawn' ? 'proposalWithdrawn' : 'nowProposed', { name: term('document', name), version, count });
  // Another node may have given the missing approvals since.
  const isOutdated = ({ proposals }: Schema['PolicyOverview']) =>
    outcome?.state === 'proposed' && !proposals.some(({ id }) => id === outcome.id);
  return (
    <Loaded query={query}>
      {overview => (
        <>
          {!overview.is_active && <Alert type="warning" showIcon title={t('policiesInactive')} description={<code>tessera protocol 2</code>} />}
          {overview.has_local_rules && <Notice type="info" title={t('hasLocalRules')} />}
          {outcome && !isOutdated(overview) && <Notice type="success" title={summary(outcome)} />}
          {overview.superseded?.map(it => {
            const key = keyOf(it.proposal);
            const document = overview.documents.find(row => keyOf(row) === key && row.version > it.proposal.replaces);
            return document && <Superseded key={it.proposal.id} {...it} document={document} hasRival={countOpen(overview, key) > 0} mayChange={mayChange} onProposed={changed} />;
          })}
          {!!overview.proposals.length && <h2>{t('proposals')}</h2>}
          {overview.proposals.map(it => <Proposal key={it.id} proposal={it} isCore={overview.is_core} hasRival={countOpen(overview, keyOf(it)) > 1} onChanged={changed} />)}
          <h2>{t('documentsInForce')}</h2>
          <p className="muted">{t('levelsHelp')}</p>
          <Documents overview={{ ...overview, documents: overview.documents.filter(it => !isClinical(it.name)) }} onProposed={changed} />
          <h2>{t('clinicalDocuments')}</h2>
          <Documents overview={{ ...overview, documents: overview.documents.filter(it => isClinical(it.name)) }} onProposed={changed} />
        </>
      )}
    </Loaded>
  );
}

function Documents({ overview, onProposed }: { overview: Schema['PolicyOverview']; onProposed: (outcome: Outcome) => void }) {
  const { t, term } = useText();
  const versionName = useVersionName();
  const ownSite = useSession().session.user.site;
  const mayChange = useAbilities().may('security') && overview.is_active;
  const [open, setOpen] = useState<{ key: string; isEditing?: boolean }>();
  const document = overview.documents.find(it => keyOf(it) === open?.key);
  const close = () => setOpen(undefined);
  const latest = (row: Document) => row.versions.find(({ version }) => version === row.version);

  function proposed(outcome: Outcome) {
    close();
    onProposed(outcome);
  }

  return (
    <>
      {overview.documents.map(it => it.fault && (
        <Notice key={keyOf(it)} type="error" title={t(isClinical(it.name) ? 'clinicalFault' : 'documentFault', { name: term('document', it.name) })} lines={[it.fault]} />
      ))}
      <DataTable
        rows={overview.documents}
        keyOf={keyOf}
        columns={[
          ['name', row => <>{term('document', row.name)}<p className="muted"><SiteName id={row.site} /></p></>],
          ['version', row => <Tag color={row.fault ? 'red' : row.version ? 'green' : undefined}>{versionName(row.version)}</Tag>],
          ['published', row => row.version > 0 && formatMinute(latest(row)?.published)],
          ['changeNote', row => latest(row) && <p className="prose">{latest(row)?.note}</p>],
          ['actions', row => (
            <div className="row">
              <Button size="small" onClick={() => setOpen({ key: keyOf(row) })}>{t('view')}</Button>
              {mayChange && (row.site ?? ownSite) === ownSite && (
                <Button size="small" onClick={() => setOpen({ key: keyOf(row), isEditing: true })}>{t('edit')}</Button>
              )}
            </div>
          )],
        ]}
      />
      {document && (open?.isEditing
        ? <Editor document={document} hasRival={countOpen(overview, keyOf(document)) > 0} onProposed={proposed} onClose={close} />
        : <DocumentDialog document={document} onClose={close} />)}
    </>
  );
}

export function Proposal({ proposal, isCore, hasRival, onChanged }: { proposal: Schema['PolicyProposal']; isCore: boolean; hasRival: boolean; onChanged: (outcome: Outcome) => void }) {
  const { t, term } = useText();
  const versionName = useVersionName();
  const mayChange = useAbilities().may('security');
  const { is_shared } = useSession();
  const mayApprove = isCore && !proposal.is_approved_here && !proposal.fault;
  const params = { path: { id: proposal.id } };
  const approve = useMutation({ mutationFn: () => call(api.POST('/policy-proposals/{id}/approval', { params })), onSuccess: onChanged });
  const withdraw = useMutation({ mutationFn: () => call(api.DELETE('/policy-proposals/{id}', { params })), onSuccess: onChanged });
  const origin = { node: proposal.proposed_by, time: formatMinute(proposal.proposed), replaces: versionName(proposal.replaces) };
  return (
    <Card size="small" title={<>{term('document', proposal.name)}{proposal.site && <> · <SiteName id={proposal.site} /></>}</>} extra={<Tag color="gold">{t('approvalsMissing', { count: proposal.approvals_missing })}</Tag>}>
      <div className="stack">
        <div className="messages">
          <p>{proposal.note}</p>
          <Briefing lines={proposal.briefing} />
          <p className="muted">{t('proposalOrigin', origin)}</p>
          <p className="muted">{t('approvalsSoFar', { nodes: proposal.approved_by.join(', ') || '—' })}</p>
        </div>
        {proposal.fault && <Notice type="error" title={t('proposalFault')} lines={[proposal.fault]} />}
        {hasRival && <Notice type="warning" title={t('rivalProposal')} />}
        <Diff text={proposal.diff} />
        <Failure error={approve.error ?? withdraw.error} />
        {mayApprove && is_shared && <p>{t('approveByCommand')} <code>tessera approve {proposal.id}</code></p>}
        {mayChange && (
          <div className="row">
            {mayApprove && !is_shared && (
              <Popconfirm title={t('askApprove')} okText={t('confirm')} onConfirm={() => approve.mutate()}>
                <Button type="primary" loading={approve.isPending}>{t('approve')}</Button>
              </Popconfirm>
            )}
            {proposal.is_own && (
              <Popconfirm title={t('askWithdraw')} okText={t('confirm')} okButtonProps={{ danger: true }} onConfirm={() => withdraw.mutate()}>
                <Button loading={withdraw.isPending}>{t('withdraw')}</Button>
              </Popconfirm>
            )}
            {(proposal.is_approved_here || !isCore) && <span className="muted">{t(isCore ? 'approvedHere' : 'coreApproves')}</span>}
          </div>
        )}
      </div>
    </Card>
  );
}
