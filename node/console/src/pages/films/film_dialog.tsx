// Issues a study's cloud film, and lists its earlier ones.
import { useQuery } from '@tanstack/react-query';
import { Input } from 'antd';
import { type ReactNode, useState } from 'react';
import { api, call, problemOf, type Schema } from '../../api/client';
import { Loaded, Notice } from '../../components/feedback';
import { ActionForm, Dialog, Field } from '../../components/form';
import { NumberInput } from '../../components/number_input';
import { useText } from '../../i18n';
import { LinkTable, PortalNote, usePortal } from './links';
import { Sheet } from './sheet';

interface Props {
  study: string;
  title: string;
  onClose: () => void;
}

function Cautions({ reasons }: { reasons: Schema['UnsentFilmReason'][] }): ReactNode {
  const { t, term } = useText();
  if (!reasons.length) return null;
  const type = reasons.includes('critical-finding') ? 'error' : 'warning';
  return <Notice type={type} title={t('filmCautions')} lines={reasons.map(reason => term('filmCaution', reason))} />;
}

export function FilmDialog({ study, title, onClose }: Props): ReactNode {
  const { t } = useText();
  const portal = usePortal().data;
  const [issued, setIssued] = useState<Schema['IssuedLink']>();
  const [isSensitive, setSensitive] = useState(false);
  const query = useQuery({ queryKey: ['films', study], queryFn: () => call(api.GET('/films', { params: { query: { study } } })) });
  // Not kept between openings, because a finding may have been raised meanwhile.
  const cautions = useQuery({ queryKey: ['film-cautions', study], queryFn: () => call(api.GET('/film-cautions', { params: { query: { study } } })), gcTime: 0 });
  const canIssue = portal?.enabled && cautions.data !== undefined;

  /** The dialog may have been open for long, so the cautions are read again before the sheet is handed over. */
  async function show(link: Schema['IssuedLink']): Promise<void> {
    await cautions.refetch();
    setIssued(link);
  }

  async function issue({ days, sensitive_reason }: Schema['NewFilm']): Promise<void> {
    try {
      await show(await call(api.POST('/films', { body: { study, days, sensitive_reason } })));
    } catch (error) {
      if (problemOf(error).code === 'portal.sensitive') setSensitive(true);
      throw error;
    }
    void query.refetch();
  }

  return (
    <Dialog title={`${t('films')} · ${title}`} width={800} onClose={onClose}>
      {issued ? (
        <div className="stack">
          <Cautions reasons={cautions.data ?? []} />
          <Sheet issued={issued} onDone={() => setIssued(undefined)} />
        </div>
      ) : (
        <div className="stack">
          <PortalNote />
          {portal?.enabled && <Loaded query={cautions}>{reasons => <Cautions reasons={reasons} />}</Loaded>}
          {canIssue && (
            <ActionForm submit="issueFilm" action={issue} initial={{ days: portal.film_days }}>
              <Field name="days" label="days" required><NumberInput min={1} max={portal.film_days} precision={0} /></Field>
              {isSensitive && <Field name="sensitive_reason" label="filmSensitive" extra={t('filmSensitiveHelp')} required><Input autoFocus /></Field>}
            </ActionForm>
          )}
          {query.data?.length !== 0 && <LinkTable query={query} onReissued={canIssue ? link => void show(link) : undefined} />}
        </div>
      )}
    </Dialog>
  );
}
