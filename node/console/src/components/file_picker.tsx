// A form control that chooses a file and holds its content in base64.
import { Button } from 'antd';
import { useRef, useState } from 'react';
import { ApiError } from '../api/client';
import { useText } from '../i18n';
import { Failure, Notice } from './feedback';

/** The content is a copy, so a file that is edited after its preview is not sent unseen. */
export interface PickedFile {
  name: string;
  base64: string;
}

interface Props {
  accept: string;
  /** The node's limit, checked here to spare the upload. */
  mebibytesMax: number;
  id?: string;
  value?: PickedFile;
  onChange?: (file?: PickedFile) => void;
}

export const TABLE_FILES = { accept: '.csv,.tsv,.txt,.xlsx,.xls', mebibytesMax: 4 };

export const readBase64 = (file: File) =>
  new Promise<string>((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result).split('base64,')[1] ?? '');
    reader.onerror = () => reject(new ApiError({ code: 'console.unreadable_file', message: String(reader.error) }));
    reader.readAsDataURL(file);
  });

export function FilePicker({ accept, mebibytesMax, id, value, onChange }: Props) {
  const { t } = useText();
  const input = useRef<HTMLInputElement>(null);
  const [error, setError] = useState<unknown>();
  const [tooLarge, setTooLarge] = useState<string>();

  function read(file: File) {
    const isTooLarge = file.size > mebibytesMax << 20;
    setError(undefined);
    setTooLarge(isTooLarge ? file.name : undefined);
    if (value) onChange?.(undefined);
    if (!isTooLarge) readBase64(file).then(base64 => onChange?.({ name: file.name, base64 }), setError);
  }

  function chosen(element: HTMLInputElement) {
    if (element.files?.[0]) read(element.files[0]);
    // Otherwise the same file could not be chosen again after it was corrected.
    element.value = '';
  }

  return (
    <div className="stack tight">
      <div className="row">
        <input ref={input} id={id} type="file" accept={accept} hidden onChange={event => chosen(event.target)} />
        <Button onClick={() => input.current?.click()}>{t('chooseFile')}</Button>
        <strong className="prose">{value?.name}</strong>
      </div>
      {tooLarge && <Notice type="error" title={t('fileTooLarge', { name: tooLarge, limit: mebibytesMax })} />}
      <Failure error={error} />
    </div>
  );
}
