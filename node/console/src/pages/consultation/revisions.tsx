// What differs between two texts of a report: after an audit, a return or a correction, and between two windows.
import { useQuery } from '@tanstack/react-query';
import { Alert, Button, Card } from 'antd';
import { useMemo } from 'react';
import { api, call } from '../../api/client';
import { type Case, isOpenAssignment } from '../../api/consultation';
import { Loaded } from '../../components/feedback';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { type Draft, storedDraft, type Text } from './draft';
import { SECTIONS } from './reports';
import { compare, merge } from './wording';

const TAGS = { same: 'span', removed: 'del', added: 'ins' } as const;
const [FINDINGS, ...ANSWER] = SECTIONS;
const ANSWER_FIRST = [...ANSWER, FINDINGS];

function Differences({ before, after }: { before: Text; after: Text }) {
  const { t } = useText();
  const changed = useMemo(
    () => ANSWER_FIRST.filter(([name]) => before[name] !== after[name]).map(([name, label]) => ({ label, runs: compare(before[name] ?? '', after[name] ?? '') })),
    [before, after],
  );
  return (
    <div className="differences written">
      {!changed.length && t('textUnchanged')}
      {changed.map(({ label, runs }) => (
        <p key={label}>
          <strong>{t(label)} </strong>
          {runs.map(({ kind, text }, at) => {
            const Tag = TAGS[kind];
            return <Tag key={at}>{text}</Tag>;
          })}
        </p>
      ))}
    </div>
  );
}

/** For the readers: each version against the one before, newest first. */
export function Revisions({ of, isOpen }: { of: Case; isOpen: boolean }) {
  const { t } = useText();
  const versions = of.reports.filter(it => it.version);
  if (!of.summary.own || versions.length < 2) return null;
  const list = versions.slice(1).map((it, at) => (
    <details key={at} open={isOpen}>
      <summary>
        {t('versionChangedBy', { version: it.version!, name: (it.signer ?? it.author).name })} <span className="muted">{t('reportedAt', { time: formatMinute(it.time) })}</span>
      </summary>
      <Differences before={versions[at]!.text} after={it.text} />
    </details>
  )).reverse();
  return isOpen ? <Card size="small" role="region" aria-label={t('reportChanges')} title={t('reportChanges')}>{list}</Card> : list[0];
}

/** This round's last return, and the sections that the auditor edited. */
export function lastReturn({ timeline, reports, summary: { own } }: Case) {
  const event = timeline.filter(it => it.kind === 'returned' || it.kind === 'reopened').at(-1);
  if (event?.kind !== 'returned' || !isOpenAssignment(own)) return undefined;
  const later = timeline.slice(timeline.indexOf(event)).filter(it => it.kind === 'reported' && it.detail === 'preliminary');
  const [returned, edited] = [reports.filter(it => it.status === 'preliminary').at(-1 - later.length), event.edits];
  const sections = SECTIONS.filter(([name]) => own.duty !== 'advise' && edited?.[name] != null);
  return { event, edits: sections.map(([name, label]) => ({ name, label, before: returned?.text[name] ?? '', after: edited?.[name] ?? '' })) };
}

/** Shown while the report is revised and audited again. */
export function ReturnComment({ of, draft, disabled }: { of: Case; draft: Draft; disabled: boolean }) {
  const [{ t }, last, { text }] = [useText(), lastReturn(of), draft.state];
  if (!last) return null;
  const open = last.edits.filter(it => (text[it.name] ?? '').trim() !== it.after);
  const apply = () => draft.replace(Object.fromEntries(open.map(it => [it.name, it.after])));
  const comment = <p className="differences written"><strong>{t('returnedBy', { name: last.event.by?.name ?? '' })}</strong>{last.event.text}</p>;
  return <Alert type="warning" title={<>{comment}{!!open.length && <Button size="small" disabled={disabled} onClick={apply}>{t('applyEdits')}</Button>}</>} />;
}

export function Conflict({ id, draft, text }: { id: string; draft: Draft; text: Text }) {
  const { t } = useText();
  const queryFn = () => call(api.GET('/consultations/{id}', { params: { path: { id } } })).then(storedDraft);
  const query = useQuery({ queryKey: ['other-draft', id, draft.state.revision], queryFn, gcTime: 0 });
  const both = (other: Text) => ({ ...text, ...Object.fromEntries(SECTIONS.map(([name]) => [name, merge(text[name] ?? '', other[name] ?? '')])) });
  const choices = (
    <Loaded query={query}>
      {other => (
        <>
          <Differences before={text} after={other.text} />
          <div className="row">
            <Button size="small" type="primary" onClick={() => draft.resolve(other, both(other.text))}>{t('keepBothTexts')}</Button>
            <Button size="small" onClick={() => draft.resolve(other, text, other.text)}>{t('keepThisText')}</Button>
            <Button size="small" onClick={() => draft.resolve(other, other.text, text)}>{t('loadOtherText')}</Button>
          </div>
        </>
      )}
    </Loaded>
  );
  return <Alert type="warning" title={<div className="stack tight"><p><strong>{t('draftConflict')}</strong> {t('draftConflictHelp')}</p>{choices}</div>} />;
}
