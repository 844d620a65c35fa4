// Searches, exports and verifies the audit trail and the site's disclosures.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Input, Tabs, Tag } from 'antd';
import { type FormEvent, useState } from 'react';
import { api, call, type Schema } from '../api/client';
import { useSiteNames } from '../api/sites';
import { Failure, Notice } from '../components/feedback';
import { Actor, PeoplePicker, Person } from '../components/people';
import { PolicyVersions } from '../components/policy_versions';
import { isUid, StudyName } from '../components/studies';
import { PagedTable, usePages } from '../components/table';
import { Readable, Technical } from '../components/technical';
import { formatTime, halfWidth } from '../format';
import { shownId, useText } from '../i18n';
import { COLUMNS, downloadTable } from '../i18n/tables';
import { FlaggedUses, useFlaggedUses } from './security/flagged_uses';

/** `id` differs for each search, so that repeating one reads again. */
interface Search {
  body: Schema['AuditQuery'];
  id: number;
}

type List = 'audit' | 'disclosures';

export function Audit() {
  const { t } = useText();
  const [search, setSearch] = useState<Search>({ body: {}, id: 0 });
  const [list, setList] = useState<List>('audit');
  const [user, setUser] = useState<string>();
  const [isName, setIsName] = useState(false);
  const [showsFlagged, setShowsFlagged] = useState(false);
  const flagged = useFlaggedUses();
  const describeGap = useGapText();
  const verify = useMutation({ mutationFn: () => call(api.POST('/audit/verification')) });
  const exportList = useMutation({
    async mutationFn() {
      const content = await call(api.POST(`/${list}/export`, { body: search.body, parseAs: 'blob' }));
      const gaps = await call(api.GET('/audit/gaps'));
      await downloadTable(`${list}.csv`, content, COLUMNS, gaps.map(describeGap));
    },
  });

  function submit(event: FormEvent<HTMLFormElement>) {
    event.preventDefault();
    const values = new FormData(event.currentTarget);
    const text = (name: string) => halfWidth(String(values.get(name)));
    // The trail has no names, so a search for one would wrongly show that nobody saw the patient.
    const lacksNumber = /^[^\d:]+$/.test(text('patient').trim());
    setIsName(lacksNumber);
    if (!lacksNumber) setSearch({ body: { patient: text('patient'), user: user ?? '' }, id: search.id + 1 });
  }

  function select(tab: string) {
    setShowsFlagged(tab === 'flagged');
    if (tab !== 'flagged') setList(tab as List);
  }

  function showRecordsOf(name: string) {
    setUser(name);
    setSearch({ body: { ...search.body, user: name }, id: search.id + 1 });
    select('audit');
  }

  const tabs = [
    { key: 'audit', label: t('trail'), children: <Trail search={search} /> },
    { key: 'disclosures', label: t('disclosures'), children: <Disclosures search={search} /> },
    ...(flagged.rows?.length ? [{ key: 'flagged', label: t('flaggedUses'), children: <FlaggedUses pages={flagged} onOpen={showRecordsOf} /> }] : []),
  ];
  return (
    <>
      <form className="tiles" autoComplete="off" onSubmit={submit}>
        <Input name="patient" aria-label={t('patientId')} placeholder={t('patientId')} />
        <PeoplePicker allowClear takesUnlisted aria-label={t('user')} placeholder={t('user')} value={user} onChange={setUser} />
        <Button type="primary" htmlType="submit">{t('search')}</Button>
        <Button disabled={isName || showsFlagged} loading={exportList.isPending} onClick={() => exportList.mutate()}>{t('exportCsv')}</Button>
        <Button loading={verify.isPending} onClick={() => verify.mutate()}>{t('verify')}</Button>
      </form>
      <Failure error={exportList.error} />
      <Failure error={verify.error} />
      <Gaps />
      {verify.data && <Verification result={verify.data} />}
      {isName ? <Notice type="warning" title={t('auditNeedsId')} />
        : <Tabs destroyOnHidden items={tabs} activeKey={showsFlagged ? 'flagged' : list} onChange={select} />}
    </>
  );
}

function useGapText(): (gap: Schema['AuditGap']) => string {
  const { t } = useText();
  return ({ from, until }) =>
    from ? t('auditGap', { from: formatTime(from), until: formatTime(until) }) : t('auditGapBefore', { until: formatTime(until) });
}

/** Without them, a search would read as the whole truth. */
function Gaps() {
  const { t } = useText();
  const describeGap = useGapText();
  const { data, error, refetch } = useQuery({ queryKey: ['audit-gaps'], queryFn: () => call(api.GET('/audit/gaps')) });
  const lines = data?.map(describeGap);
  return lines?.length ? <Notice type="warning" title={t('auditIncomplete')} lines={lines} /> : <Failure error={error} retry={refetch} />;
}

function Verification({ result }: { result: Schema['AuditVerification'] }) {
  const { t } = useText();
  const lines = [
    ...result.days_differing.map(day => t('daysDiffering', { day: day.slice(0, 10) })),
    ...result.days_missing.map(day => t('daysMissing', { day: day.slice(0, 10) })),
  ];
  const sm3 = result.days_with_sm3 ? ` ${t('verifiedSm3', { days: result.days_with_sm3 })}` : '';
  const title = t('verified', { records: result.records, days: result.days_confirmed }) + sm3;
  return <Notice type={lines.length ? 'error' : 'success'} title={title} lines={lines} />;
}

/** The record of a list names several patients, and any other names one. */
function Identifiers({ of: [first, ...others], isList }: { of: string[]; isList?: boolean }) {
  const { t } = useText();
  return (
    <div>
      {first && shownId(first)}
      {!!others.length && (
        <details className="muted">
          <summary>{t(isList ? 'listedIds' : 'otherIds', { count: others.length })}</summary>
          {others.map((id, index) => <p key={index}>{shownId(id)}</p>)}
        </details>
      )}
    </div>
  );
}

/** The trail stores hospitals and studies by their IDs. The export keeps those. */
function Detail({ text }: { text: string }) {
  const [{ language, term }, { sites }] = [useText(), useSiteNames()];
  if (isUid(text)) return <StudyName uid={text} />;
  const nameOf = (word: string) => sites.find(it => it.id === word && !text.includes(it.name))?.name ?? term('identityCheck', word);
  // In English, an ID such as `county` may also be a word of the sentence.
  return <Readable text={language === 'zh' ? text.replace(/[\w.-]+/g, nameOf) : text} />;
}

function Trail({ search }: { search: Search }) {
  const { t, term, explain, say } = useText();
  const pages = usePages(['audit', search], params => call(api.POST('/audit/search', { params, body: search.body })));
  return (
    <PagedTable
      pages={pages}
      whyTruncated={explain({ code: 'audit.incomplete', message: '' })}
      columns={[
        ['time', row => formatTime(row.time)],
        ['user', row => <Actor login={row.user} />],
        ['role', row => (row.role === 'patient' ? t('patient') : term('role', row.role ?? ''))],
        ['action', row => term('action', row.action === 'listed' && !row.patient.length ? 'listed_unnamed' : row.action)],
        ['patient', row => <Identifiers of={row.patient} isList={row.action === 'listed'} />],
        ['detail', row => <div className="prose"><p><Detail text={say(row.coded_detail ?? row.detail)} /></p><p className="muted"><StudyName uid={row.study} /></p></div>],
      ]}
    />
  );
}

function Disclosures({ search }: { search: Search }) {
  const { term } = useText();
  const pages = usePages(['disclosures', search], params => call(api.POST('/disclosures/search', { params, body: search.body })));
  return (
    <PagedTable
      pages={pages}
      columns={[
        ['time', row => formatTime(row.time)],
        ['requester', row => row.requester_name],
        ['user', row => <><Person login={row.user} site={row.requester} /><p className="muted">{term('role', row.role)} {term('title', row.title ?? '')}</p></>],
        ['purpose', row => term('purpose', row.purpose)],
        ['basis', row => <Grounds of={row} />],
        ['patient', row => <Identifiers of={row.patient} />],
        ['study', row => <p className="prose narrow"><StudyName uid={row.study} /></p>],
      ]}
    />
  );
}

function Grounds({ of: { basis, rules, policies } }: { of: Schema['Page_Disclosure']['items'][number] }) {
  const { t, term } = useText();
  const ruleName = (rule: string) => rule.replace(/^(\w+)\//, (_, level: string) => `${term('level', level)} · `);
  return (
    <div>
      <Tag color={basis === 'break-glass' ? 'red' : undefined}>{term('basis', basis ?? 'unrecorded')}</Tag>
      <Technical lines={rules.map(ruleName)} />
      {!!policies.length && (
        <details className="muted small"><summary>{t('policyVersions')}</summary><PolicyVersions used={policies} /></details>
      )}
    </div>
  );
}
