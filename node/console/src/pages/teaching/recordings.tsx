// Uploads and plays a course's recordings, part by part.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Card, Progress } from 'antd';
import { useEffect, useRef, useState } from 'react';
import { api, ApiError, call, type Schema } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { readBase64 } from '../../components/file_picker';
import { Dialog } from '../../components/form';
import { download } from '../../download';
import { useText } from '../../i18n';
import { Removal, withId } from './parts';

type Recording = Schema['CourseRecording'];
const PART = '/teaching/courses/{id}/recordings/{recording}/{part}';
const PART_BYTES = 400 << 10;
const MEDIA = ['.mp4', '.webm', '.mp3', '.m4a'];
const isMedia = (name: string) => MEDIA.some(it => name.toLowerCase().endsWith(it));

export function Recordings({ of: { summary: { id }, recordings, is_teacher }, reload }: { of: Schema['Course']; reload: () => unknown }) {
  const { t } = useText();
  const input = useRef<HTMLInputElement>(null);
  const [percent, setPercent] = useState(0);
  const [playing, setPlaying] = useState<Recording>();
  async function send(whole: File) {
    if (!isMedia(whole.name)) throw new ApiError({ code: 'teaching.invalid', message: whole.name });
    const parts = Math.ceil(whole.size / PART_BYTES);
    const { id: recording } = await call(api.POST('/teaching/courses/{id}/recordings', { ...withId(id), body: { name: whole.name, parts } }));
    for (let part = 0; part < parts; part++) {
      setPercent(Math.floor((100 * part) / parts));
      const file = await readBase64(new File([whole.slice(part * PART_BYTES, (part + 1) * PART_BYTES)], whole.name));
      await call(api.POST(PART, { params: { path: { id, recording, part: String(part) } }, body: { file } }));
    }
  }
  const upload = useMutation({ mutationFn: send, onSettled: reload });
  const remove = (recording: string) => call(api.DELETE('/teaching/courses/{id}/recordings/{recording}', { params: { path: { id, recording } } })).then(reload);
  function chosen(element: HTMLInputElement) {
    if (element.files?.[0]) upload.mutate(element.files[0]);
    element.value = '';
  }
  return (
    <Card size="small" title={t('teachRecordings')}>
      <div className="stack tight">
        {recordings.map(it => (
          <div key={it.id} className="row">
            <Button type="link" className="wrapping" disabled={!it.is_complete} onClick={() => setPlaying(it)}>{it.name}</Button>
            {!it.is_complete && <span className="tag caution">{t('teachIncomplete')}</span>}
            {is_teacher && <Removal label="teachRemove" action={() => remove(it.id)} />}
          </div>
        ))}
        {is_teacher && (
          <div className="row">
            <input ref={input} type="file" accept={MEDIA.join()} hidden onChange={event => chosen(event.target)} />
            <Button loading={upload.isPending} onClick={() => input.current?.click()}>{t('teachUpload')}</Button>
            <span className="muted">{t('teachUploadHelp')}</span>
          </div>
        )}
        {upload.isPending && <Progress percent={percent} />}
        <Failure error={upload.error} />
      </div>
      {playing && <Dialog title={playing.name} width={960} onClose={() => setPlaying(undefined)}><Player id={id} of={playing} /></Dialog>}
    </Card>
  );
}

function Player({ id, of: { id: recording, name, parts } }: { id: string; of: Recording }) {
  const { t } = useText();
  const [percent, setPercent] = useState(0);
  const [address, setAddress] = useState<string>();
  const [hasFailed, setFailed] = useState(false);
  // A retry continues after these.
  const loaded = useRef<Blob[]>([]).current;
  async function load({ signal }: { signal: AbortSignal }) {
    for (let part = loaded.length; part < parts; part++) {
      const { file } = await call(api.GET(PART, { params: { path: { id, recording, part: String(part) } }, signal }));
      loaded[part] = new Blob([Uint8Array.from(atob(file), it => it.charCodeAt(0))]);
      setPercent(Math.floor((100 * (part + 1)) / parts));
    }
    // With this type, another hospital's bytes can never open as a page.
    return new Blob(loaded, { type: 'video/mp4' });
  }
  const { data, error, refetch } = useQuery({ queryKey: ['recording', id, recording], queryFn: load });
  useEffect(() => {
    const made = data && URL.createObjectURL(data);
    setAddress(made);
    return () => URL.revokeObjectURL(made ?? '');
  }, [data]);
  return (
    <div className="stack">
      <Failure error={error} retry={refetch} />
      {hasFailed && <Notice type="warning" title={t('teachUnplayable')} />}
      {address ? <video src={address} controls width="100%" onError={() => setFailed(true)} /> : <Progress percent={percent} />}
      {data && <div><Button onClick={() => download(isMedia(name) ? name : `${name}.mp4`, data)}>{t('teachDownload')}</Button></div>}
    </div>
  );
}
