// A form control that chooses a case's attachments. The node's limits are checked here to spare the upload.
import { Button } from 'antd';
import { useRef, useState } from 'react';
import type { Schema } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { readBase64 } from '../../components/file_picker';
import { formatBytes } from '../../format';
import { useText } from '../../i18n';

const LIMITS = { count: 10, each: 5, total: 16 };

export type Picked = Schema['NewAttachment'] & { bytes: number };

export const uploadsOf = (picked: Picked[] = []) => picked.map(({ name, file }) => ({ name, file }));

interface Props {
  /** What the case already has. */
  known?: { bytes: number }[];
  id?: string;
  value?: Picked[];
  onChange?: (files: Picked[]) => void;
}

export function AttachmentPicker({ known = [], id, value = [], onChange }: Props) {
  const { t } = useText();
  const input = useRef<HTMLInputElement>(null);
  const [refused, setRefused] = useState<string[]>([]);
  const [error, setError] = useState<unknown>();

  function objection({ name, size }: File, others: { bytes: number }[]) {
    if (!size) return t('attachmentEmpty', { name });
    if (size > LIMITS.each << 20) return t('fileTooLarge', { name, limit: LIMITS.each });
    const total = others.reduce((sum, it) => sum + it.bytes, size);
    if (others.length >= LIMITS.count || total > LIMITS.total << 20) return t('attachmentsFull', { name, ...LIMITS });
  }

  async function add(files: File[]) {
    const [picked, objections] = [[...value], [] as string[]];
    setError(undefined);
    for (const file of files) {
      const why = objection(file, [...known, ...picked]);
      if (why) objections.push(why);
      else await readBase64(file).then(content => picked.push({ name: file.name, file: content, bytes: file.size }), setError);
    }
    setRefused(objections);
    onChange?.(picked);
  }

  function chosen(element: HTMLInputElement) {
    void add([...(element.files ?? [])]);
    element.value = '';
  }

  return (
    <div className="stack tight">
      <div className="row">
        <input ref={input} id={id} type="file" multiple hidden onChange={event => chosen(event.target)} />
        <Button onClick={() => input.current?.click()}>{t('chooseFile')}</Button>
        <span className="muted">{t('attachmentLimits', LIMITS)}</span>
      </div>
      {value.map((it, index) => (
        <div key={index} className="row">
          <span className="prose">{it.name} <span className="muted">{formatBytes(it.bytes)}</span></span>
          <Button type="link" size="small" onClick={() => onChange?.(value.filter(other => other !== it))}>{t('removeItem')}</Button>
        </div>
      ))}
      {refused.map((title, index) => <Notice key={index} type="error" title={title} />)}
      <Failure error={error} />
    </div>
  );
}
