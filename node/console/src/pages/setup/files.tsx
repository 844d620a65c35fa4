// Tickets and invitations: saving one's own, and reading another hospital's before acting on it.
import { useMutation } from '@tanstack/react-query';
import { Button, Checkbox } from 'antd';
import { type ReactNode, useState } from 'react';
import { api, ApiError, call, type Schema } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { FilePicker } from '../../components/file_picker';
import { DataTable } from '../../components/table';
import { download } from '../../download';
import { type TextKey, useText } from '../../i18n';

type Received = Schema['FederationFileContent'] & { file: string };

/** The first 96 bits of an ID, in groups to read out. */
export function CheckCode({ id }: { id: string }) {
  const { t } = useText();
  return <span>{t('setupCheckCode')} <code className="secret">{id.replace(/^\w+:/, '').slice(0, 24).replace(/.{4}(?=.)/g, '$&-').toUpperCase()}</code></span>;
}

export function SaveFile({ label, read }: { label: TextKey; read: () => Promise<Schema['FederationFile']> }) {
  const { t } = useText();
  const saving = useMutation({
    mutationFn: read,
    onSuccess: ({ name, file }) => download(name, new Blob([Uint8Array.from(atob(file), it => it.charCodeAt(0))])),
  });
  return (
    <>
      <div className="row">
        <Button loading={saving.isPending} onClick={() => saving.mutate()}>{t(label)}</Button>
        {saving.data && <CheckCode id={saving.data.id} />}
      </div>
      {saving.data?.known_address && <p>{t('setupKnownAddress')} <code className="secret">{saving.data.known_address}</code></p>}
      <Failure error={saving.error} />
    </>
  );
}

interface Props {
  kind: 'ticket' | 'invitation';
  isMultiple?: boolean;
  isIncomplete?: boolean;
  submit: TextKey;
  action: (files: string[]) => Promise<unknown>;
  children?: ReactNode;
}

export function ReceiveFiles({ kind, isMultiple, isIncomplete, submit, action, children }: Props) {
  const { t, term } = useText();
  const [received, setReceived] = useState<Received[]>([]);
  const [isCompared, setCompared] = useState(false);
  const acting = useMutation({ mutationFn: () => action(received.map(it => it.file)), onSuccess: () => setReceived([]) });
  const reading = useMutation({
    mutationFn: async (file: string) => {
      const content = await call(api.POST('/setup/inspection', { body: { file } }));
      if ((content.federation == null) !== (kind === 'ticket')) throw new ApiError({ code: kind === 'ticket' ? 'setup.not_a_ticket' : 'setup.not_an_invitation', message: '' });
      setReceived(before => [...before.filter(it => isMultiple && it.id !== content.id), { ...content, file }]);
      setCompared(false);
      acting.reset();
    },
  });
  return (
    <>
      <FilePicker accept="" mebibytesMax={1} onChange={file => file && reading.mutate(file.base64)} />
      {received.map(it => (
        <div key={it.id} className="stack tight">
          <div className="row">
            {it.federation && <strong>{it.federation}</strong>}
            <CheckCode id={it.id} />
            <Button size="small" onClick={() => setReceived(received.filter(other => other !== it))}>{t('removeDevice')}</Button>
          </div>
          <DataTable rows={it.nodes} columns={[['site', row => `${row.sites.join(', ')} (${row.site_ids?.join(', ') ?? ''})`], ['node', row => row.name], ['role', row => term('node', row.role)]]} />
        </div>
      ))}
      <Failure error={reading.error ?? acting.error} />
      {acting.isSuccess && <Notice type="success" title={t('recorded')} />}
      {!!received.length && (
        <>
          {children}
          <Checkbox checked={isCompared} onChange={event => setCompared(event.target.checked)}>{t('setupCompared')}</Checkbox>
          <div><Button type="primary" disabled={!isCompared || isIncomplete} loading={acting.isPending} onClick={() => acting.mutate()}>{t(submit)}</Button></div>
        </>
      )}
    </>
  );
}
