// Files pictures, videos and PDF files under a patient whom the user picks, each after a look at its preview.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Card, Input, Radio } from 'antd';
import { useEffect, useRef, useState } from 'react';
import { api, call, isAmbiguousPatient, type Schema } from '../../api/client';
import { Failure, Loaded, Notice, Said } from '../../components/feedback';
import { readBase64 } from '../../components/file_picker';
import { newSearch, type Search, SearchBox } from '../../components/search_box';
import { DataTable, PAGINATION } from '../../components/table';
import { formatDate, formatTime } from '../../format';
import { useText } from '../../i18n';
import { plainId, usePersonText } from '../patients/person';
import { isId, NameMatches, PatientChoices } from '../patients/search';
import { FiledCaptures } from './filed_captures';

const KINDS = ['photograph', 'ultrasound', 'endoscopy', 'film', 'request-form', 'laboratory-result', 'report'] as const;
const MEBIBYTES_MAX = 128;
const PREVIEW = { width: '100%', height: '55vh', objectFit: 'contain', border: 0 } as const;

type Kind = (typeof KINDS)[number];

/** A file of this computer, or else the one with this ID in a watched folder. */
interface Source {
  id: string;
  name: string;
  file?: File;
}

let chosenFiles = 0;

/** With `only`, it starts with that file of a watched folder, and lists no others. */
export function Captures({ only }: { only?: Source }) {
  const { t } = useText();
  const [search, setSearch] = useState<Search>();
  const pick = (patient: string) => setSearch(newSearch(patient));
  return (
    <>
      <SearchBox label="searchPatient" onSearch={setSearch} />
      {!search ? <><p className="muted">{t(only ? 'captureFindPatient' : 'capturesHelp')}</p>{!only && <Waiting />}</>
        : isId(search.text) ? <ForPatient key={search.id} search={search} only={only} onPick={pick} />
        : <NameMatches search={search} onPick={pick} />}
    </>
  );
}

function ForPatient({ search, only, onPick }: { search: Search; only?: Source; onPick: (patient: string) => void }) {
  const { t } = useText();
  const query = useQuery({ queryKey: ['capture-targets', search], queryFn: () => call(api.POST('/captures/targets', { body: { patient: search.text } })) });
  if (isAmbiguousPatient(query.error)) return <PatientChoices search={search} onPick={onPick} />;
  return <Loaded query={query}>{found => (found.person.name ? <Filing patient={search.text} only={only} onChange={() => void query.refetch()} {...found} /> : <Notice type="warning" title={t('captureNoPatient')} />)}</Loaded>;
}

function Filing({ patient, person, targets, only, onChange }: Schema['CaptureTargets'] & { patient: string; only?: Source; onChange: () => void }) {
  const { t } = useText();
  const who = `${usePersonText().inFull(person)} · ${plainId(patient)}`;
  const input = useRef<HTMLInputElement>(null);
  const [kind, setKind] = useState<Kind>();
  const [chosenStudy, setStudy] = useState('');
  const [date, setDate] = useState('');
  const [queue, setQueue] = useState(only ? [only] : []);
  const [stored, setStored] = useState<string[]>([]);
  const [source] = queue;
  const study = kind === 'film' ? '' : chosenStudy;

  function chosen(element: HTMLInputElement) {
    setQueue([...queue, ...Array.from(element.files ?? [], file => ({ id: String(++chosenFiles), name: file.name, file }))]);
    // Otherwise the same files could not be chosen again.
    element.value = '';
  }

  function finish(done: Source, answer?: Schema['StoredCapture']) {
    setQueue(all => all.filter(it => it.id !== done.id));
    if (answer) setStored(all => [...all, t(answer.is_new ? 'captureStored' : 'captureRepeated', { name: done.name })]);
    if (answer?.is_new) onChange();
  }

  return (
    <>
      <Card>
        <div className="stack">
          <h3>{who}</h3>
          <strong>{t('captureKind')}</strong>
          <Radio.Group value={kind} onChange={event => setKind(event.target.value as Kind)} options={KINDS.map(value => ({ value, label: t(`capture-${value}`) }))} />
          {(kind === 'film' || kind === 'report') && <Notice type="info" title={t(`capture-${kind}-help`)} />}
          <strong>{t('captureTarget')}</strong>
          <Radio.Group value={study} disabled={kind === 'film'} onChange={event => setStudy(event.target.value as string)}>
            <div className="stack tight">
              <Radio value="">{t('captureOwnStudy')}</Radio>
              {targets.map((it, index) => <Radio key={index} value={it.study_uid}>{formatDate(it.date)} {it.description} {it.accession} {it.is_order && t('captureOrder')}</Radio>)}
            </div>
          </Radio.Group>
          {!study && <label className="row">{t('captureDate')}<Input type="date" style={{ width: 'auto' }} value={date} onChange={event => setDate(event.target.value)} /></label>}
          <div className="row">
            <input ref={input} type="file" multiple hidden accept=".jpg,.jpeg,.png,.bmp,.pdf,.mp4,.mov" onChange={event => chosen(event.target)} />
            {!only && <Button disabled={!kind} onClick={() => input.current?.click()}>{t('captureChoose')}</Button>}
            {queue.length > 1 && <span className="muted">{t('capturesLeft', { count: queue.length })}</span>}
          </div>
        </div>
      </Card>
      {source && kind && <Confirmation key={`${source.id} ${kind}`} {...{ source, kind, patient, who, study }} date={study ? '' : date} onDone={answer => finish(source, answer)} />}
      {stored.map((text, at) => <Notice key={at} type="success" title={text} />)}
      {!only && <Waiting round={stored.length} onPick={kind && (picked => setQueue([picked, ...queue]))} />}
      <FiledCaptures targets={targets} onChange={onChange} />
    </>
  );
}

interface ConfirmationProps extends Record<'patient' | 'who' | 'study' | 'date', string> {
  source: Source;
  kind: Kind;
  onDone: (answer?: Schema['StoredCapture']) => void;
}

function Confirmation({ source: { id, name, file }, kind, patient, who, study, date, onDone }: ConfirmationProps) {
  const { t } = useText();
  const query = { kind, waiting: file ? undefined : id };
  const content = { body: '', bodySerializer: () => file ?? '', headers: { 'Content-Type': 'application/octet-stream' } };
  const isTooLarge = (file?.size ?? 0) > MEBIBYTES_MAX << 20;
  const preview = useQuery({
    queryKey: ['capture-preview', id, kind],
    enabled: !isTooLarge,
    queryFn: () => call(api.POST('/captures/preview', { params: { query }, parseAs: 'blob', ...content })),
  });
  const params = { query: { ...query, study, date }, header: { 'Tessera-Patient': encodeURIComponent(patient) } };
  const store = useMutation({ mutationFn: () => call(api.POST('/captures', { params, ...content })), onSuccess: answer => onDone(answer) });
  return (
    <Card title={name}>
      <div className="stack">
        {isTooLarge ? <Notice type="error" title={t('captureTooLarge', { limit: MEBIBYTES_MAX })} /> : <Loaded query={preview}>{shown => <Preview shown={shown} name={name} />}</Loaded>}
        {preview.isSuccess && /\.jpe?g$/i.test(name) && <span className="muted">{t('captureReduced')}</span>}
        {preview.isSuccess && /\.pdf$/i.test(name) && <span className="muted">{t('captureHiddenData')}</span>}
        {preview.isSuccess && <strong>{t('captureQuestion', { who, kind: t(`capture-${kind}`) })}</strong>}
        <Failure error={store.error} />
        <div className="row">
          <Button type="primary" disabled={!preview.isSuccess} loading={store.isPending} onClick={() => store.mutate()}>{t('captureConfirm')}</Button>
          <Button disabled={store.isPending} onClick={() => onDone()}>{t('captureSkip')}</Button>
        </div>
      </div>
    </Card>
  );
}

function Preview({ shown, name }: { shown: Blob; name: string }) {
  const [url, setUrl] = useState<string>();
  const isPicture = shown.type === 'image/jpeg';
  useEffect(() => {
    const address = URL.createObjectURL(shown);
    // The page's security policy admits pictures only as data.
    if (isPicture) void readBase64(new File([shown], '')).then(base64 => setUrl(`data:image/jpeg;base64,${base64}`));
    else setUrl(address);
    return () => URL.revokeObjectURL(address);
  }, [shown]);
  if (!url) return null;
  if (isPicture) return <img src={url} alt={name} style={PREVIEW} />;
  return shown.type === 'video/mp4' ? <video src={url} controls style={PREVIEW} /> : <iframe src={url} title={name} style={PREVIEW} />;
}

function Waiting({ round, onPick }: { round?: number; onPick?: (source: Source) => void }) {
  const { t } = useText();
  const { data, error, refetch } = useQuery({ queryKey: ['waiting-captures', round], queryFn: () => call(api.GET('/captures/waiting')) });
  if (!data?.length) return <Failure error={error} retry={refetch} />;
  return (
    <Card title={t('capturesWaiting')} extra={<Button onClick={() => void refetch()}>{t('capturesRefresh')}</Button>}>
      <DataTable
        rows={data}
        keyOf={row => row.id}
        pagination={PAGINATION}
        columns={[
          ['file', row => <div className="prose">{row.name}<div className="muted"><Said text={row.refusal} /></div></div>],
          ['captureTime', row => formatTime(row.modified)],
          ['actions', row => <Button disabled={!onPick} onClick={() => onPick?.(row)}>{t('capturePreview')}</Button>],
        ]}
      />
    </Card>
  );
}
