// Uploads a crosswalk file: choose it, preview it, correct the options, and load it.
import { useMutation } from '@tanstack/react-query';
import { Alert, Button, Card, Popconfirm } from 'antd';
import { useRef, useState } from 'react';
import { api, ApiError, call, problemOf, type Schema } from '../../api/client';
import { Explanation, Failure, Notice } from '../../components/feedback';
import { Skipped } from '../../components/skipped';
import { useText } from '../../i18n';
import { Columns, FileOptions, type Options } from './crosswalk_options';
import { Counts, Findings, FirstRows } from './crosswalk_result';

/** The node's limit, checked here to spare the upload. */
const FILE_BYTES_MAX = 16 << 20;

/** The content is a copy, so a file that is edited after its preview is not loaded unseen. */
interface Upload {
  name: string;
  content: Blob;
  options: Options;
}

async function contentOf(file: File): Promise<Blob> {
  if (file.size > FILE_BYTES_MAX) throw new ApiError({ code: 'crosswalk.too_large', message: `${file.name}: more than 16 MiB` });
  const bytes = await file.arrayBuffer().catch((cause: unknown) => {
    throw new ApiError({ code: 'console.unreadable_file', message: String(cause) });
  });
  return new Blob([bytes]);
}

/** The generated types call a binary body a string. */
const request = ({ content, options }: Upload) => ({
  params: { query: options },
  body: '',
  bodySerializer: () => content,
  headers: { 'Content-Type': 'application/octet-stream' },
});

function useUpload() {
  const [upload, setUpload] = useState<Upload>();
  // The last answer stays on the page while another is awaited, and after an error.
  const [shown, setShown] = useState<{ of: Upload; preview: Schema['CrosswalkPreview'] }>();
  const load = useMutation({
    mutationFn: (it: Upload) => call(api.POST('/crosswalk', request(it))),
    onMutate: (): void => choose.reset(),
  });
  const preview = useMutation({
    mutationFn: (it: Upload) => call(api.POST('/crosswalk/preview', request(it))),
    onMutate: () => load.reset(),
    onSuccess: (answer, of) => setShown({ of, preview: answer }),
  });
  const choose = useMutation({
    mutationFn: contentOf,
    onSuccess(content, { name }) {
      // Column numbers and sheets mean nothing in another file.
      const options = { ...upload?.options, ...(name !== upload?.name && { columns: undefined, sheet: undefined }) };
      const chosen = { name, content, options };
      setUpload(chosen);
      setShown(undefined);
      preview.mutate(chosen);
    },
  });
  function change(options: Options) {
    setUpload(upload && { ...upload, options: { ...upload.options, ...options } });
    choose.reset();
    load.reset();
  }
  return { upload, shown, choose, preview, load, change, isBusy: choose.isPending || preview.isPending || load.isPending };
}

type State = ReturnType<typeof useUpload>;

export function Crosswalk() {
  const { t } = useText();
  const state = useUpload();
  const { upload, shown, choose, preview, change, isBusy } = state;
  const input = useRef<HTMLInputElement>(null);
  const answered = shown && shown.of === upload ? shown.preview.problem : undefined;
  const error = preview.error && preview.variables === upload ? preview.error : answered && new ApiError(answered);
  const field = error ? problemOf(error).field : undefined;
  const fields = upload && { options: upload.options, outline: shown?.preview.outline, error, field, disabled: isBusy, onChange: change };
  const isAtField = !!field && field !== 'file' && (field !== 'columns' || !!fields?.outline?.columns.length);
  function chosen(element: HTMLInputElement) {
    const file = element.files?.[0];
    if (file) choose.mutate(file);
    // Otherwise the same file could not be chosen again after it was corrected.
    element.value = '';
  }
  return (
    <>
      <p className="muted">{t('crosswalkHelp')}</p>
      <div className="row">
        <input ref={input} type="file" hidden onChange={event => chosen(event.target)} />
        <Button type={upload ? 'default' : 'primary'} disabled={isBusy} onClick={() => input.current?.click()}>
          {t(upload ? 'crosswalkChooseOther' : 'crosswalkChoose')}
        </Button>
        <strong className="prose">{upload?.name}</strong>
      </div>
      {choose.error && <Alert type="error" showIcon title={choose.variables.name} description={<Explanation error={choose.error} />} />}
      {!isAtField && <Failure error={error} />}
      {fields && (
        <div className="columns">
          <Columns {...fields} />
          <FileOptions {...fields} />
        </div>
      )}
      {upload && <Outcome {...state} upload={upload} />}
    </>
  );
}

function Outcome({ upload, shown, preview, load, isBusy }: State & { upload: Upload }) {
  const { t } = useText();
  const isCurrent = shown?.of === upload;
  const result = load.data ?? (isCurrent ? shown.preview.result : undefined);
  const remove = !!upload.options.remove;
  const hasEffect = !!result && (remove ? result.removed > 0 : result.rows > result.refused.count);
  const canLoad = hasEffect && !load.data && !isBusy;
  const done = load.data && { count: remove ? load.data.removed : load.data.new, refused: load.data.refused.count };
  return (
    <>
      <Skipped parts={result?.skipped} />
      <div className="row">
        <Button type={result ? 'default' : 'primary'} loading={preview.isPending} disabled={load.isPending} onClick={() => preview.mutate(upload)}>
          {t('crosswalkPreview')}
        </Button>
        {remove ? (
          <Popconfirm title={t('crosswalkAskRemove')} okText={t('confirm')} okButtonProps={{ danger: true }} disabled={!canLoad} onConfirm={() => load.mutate(upload)}>
            <Button type="primary" loading={load.isPending} disabled={!canLoad}>{t('crosswalkRemove')}</Button>
          </Popconfirm>
        ) : (
          <Button type="primary" loading={load.isPending} disabled={!canLoad} onClick={() => load.mutate(upload)}>{t('crosswalkLoad')}</Button>
        )}
        {preview.variables !== upload && <span className="muted">{t('crosswalkStale')}</span>}
        {canLoad && !remove && result.refused.count > 0 && <span className="muted">{t('crosswalkSkips')}</span>}
      </div>
      <Failure error={load.error} />
      {done && <Notice type={done.refused ? 'warning' : 'success'} title={t(remove ? 'crosswalkRemoved' : 'crosswalkLoaded', done)} />}
      {result && (
        <Card title={t(done ? 'crosswalkResultTitle' : 'crosswalkPreviewTitle')}>
          <div className="stack">
            {!hasEffect && !done && <Notice type="error" title={t('crosswalkNothing')} />}
            <Counts result={result} remove={remove} />
            <Findings result={result} />
            {!done && <FirstRows rows={shown?.preview.rows ?? []} />}
          </div>
        </Card>
      )}
    </>
  );
}
