// The review of de-identified series for burned-in text and faces.
import { useQuery } from '@tanstack/react-query';
import { Button, Checkbox, Form, Radio, Slider } from 'antd';
import { type PointerEvent, useEffect, useState } from 'react';
import { api, BACKGROUND, call, type Schema } from '../api/client';
import { seriesOf } from '../api/qido';
import { Failure, Notice } from '../components/feedback';
import { Field, FormDialog } from '../components/form';
import { Person } from '../components/people';
import { DataTable, PagedTable, usePages } from '../components/table';
import { formatTime } from '../format';
import { useText } from '../i18n';
import { useSession } from '../session/state';
import { CopyAdvisories } from './copy_advisories';

type Series = Schema['HeldSeries'];
type Mask = Schema['PixelMask'];

const POLL_MS = 3000;
const UID_DIGITS = 6;

export function CopyReview() {
  const { t, term } = useText();
  const { permissions } = useSession().session;
  const [shown, setShown] = useState<Series>();
  const pages = usePages(['held-series'], params => call(api.GET('/deidentified/reviews', { params, ...BACKGROUND })));
  const { refetch } = pages.query;
  useEffect(() => {
    const timer = setInterval(refetch, POLL_MS);
    return () => clearInterval(timer);
  }, [refetch]);
  function close() {
    setShown(undefined);
    void refetch();
  }
  return (
    <div className="stack">
      <p className="muted">{t('heldHelp')}</p>
      <PagedTable
        pages={pages}
        keyOf={row => `${row.study}/${row.group}`}
        columns={[
          ['time', row => formatTime(row.since)],
          ['purpose', row => term('copyUsage', row.usage)],
          ['heldSeries', row => <SeriesLabel series={row} />],
          ['reason', row => <div className="prose"><Reasons series={row} /></div>],
          ['actions', row => <Button size="small" onClick={() => setShown(row)}>{t('heldReview')}</Button>],
        ]}
      />
      {shown && <SeriesReview series={shown} onClose={close} />}
      <ReleasedDevices />
      {permissions.includes('research-approval') && <CopyAdvisories />}
    </div>
  );
}

/** The ends of the UIDs tell rows apart. Reading the number and description is audited as a view, so it waits for `isOpen`. */
function SeriesLabel({ series: { study, series, modality, device, instances, rows, columns }, isOpen = false }: { series: Series; isOpen?: boolean }) {
  const { t } = useText();
  const query = useQuery({ queryKey: ['held-labels', study], queryFn: () => seriesOf(study), enabled: isOpen, staleTime: Infinity });
  const label = query.data?.find(it => it.uid === series);
  return (
    <div className="prose">
      <p>{t('heldLabel', { study: study.slice(-UID_DIGITS), series: label?.number || `…${series.slice(-UID_DIGITS)}` })} · <code>{label?.name || modality}</code></p>
      <p className="muted"><code>{device}</code> {t('heldImages', { count: instances.length, rows, columns })}</p>
    </div>
  );
}

function Reasons({ series }: { series: Series }) {
  const { t, term } = useText();
  return (
    <>
      {series.may_have_text && <p>{t('heldText')}</p>}
      {series.may_show_face && <p>{t('heldFace')}</p>}
      {series.reasons?.map(it => <p key={it} className="muted">{term('holdReason', it)}</p>)}
    </>
  );
}

function ReleasedDevices() {
  const { t } = useText();
  const [chosen, setChosen] = useState<Schema['ReleasedDevice']>();
  const query = useQuery({ queryKey: ['released-devices'], queryFn: () => call(api.GET('/deidentified/devices', BACKGROUND)), refetchInterval: POLL_MS });
  function close() {
    setChosen(undefined);
    void query.refetch();
  }
  const withdraw = (id: string) => call(api.DELETE('/deidentified/devices/{id}', { params: { path: { id } } })).then(close);
  if (!query.data?.length) return <Failure error={query.error} />;
  return (
    <>
      <DataTable
        rows={query.data}
        columns={[
          ['releasedDevices', row => <code>{row.name}</code>],
          ['releasedBy', row => <Person login={row.by} />],
          ['time', row => formatTime(row.since)],
          ['actions', row => <Button size="small" onClick={() => setChosen(row)}>{t('releasedWithdraw')}</Button>],
        ]}
      />
      {chosen && (
        <FormDialog title={t('releasedWithdraw')} submit="confirm" danger action={() => withdraw(chosen.id)} onCancel={close}>
          <p><code>{chosen.name}</code></p>
          <p>{t('releasedWithdrawHelp')}</p>
        </FormDialog>
      )}
    </>
  );
}

export function SeriesReview({ series, onClose }: { series: Series; onClose: () => void }) {
  const { t } = useText();
  const [masks, setMasks] = useState<Mask[]>([]);
  const decide = ({ release, remember = false }: { release: boolean; remember?: boolean }) =>
    call(api.POST('/deidentified/reviews', { body: { study: series.study, group: series.group, release, remember, masks } })).then(onClose);
  return (
    <FormDialog title={t('copy-review')} width={760} submit="confirm" action={decide} onCancel={onClose}>
      <SeriesLabel series={series} isOpen />
      <Reasons series={series} />
      <MaskEditor series={series} masks={masks} onChange={setMasks} />
      <Field name="release" label="maskDecision" required><Radio.Group options={[{ value: true, label: t('maskRelease') }, { value: false, label: t('maskExclude') }]} /></Field>
      <ReleaseFields series={series} hasMasks={masks.length > 0} />
    </FormDialog>
  );
}

function ReleaseFields({ series, hasMasks }: { series: Series; hasMasks: boolean }) {
  const { t } = useText();
  const mustCheck = (message: string) => [{ validator: (_: unknown, isChecked: unknown) => (isChecked ? Promise.resolve() : Promise.reject(new Error(message))) }];
  if (Form.useWatch<boolean | undefined>('release') === false) return null;
  return (
    <>
      {series.may_have_text && !hasMasks && (
        <Field name="no_text" valuePropName="checked" preserve={false} rules={mustCheck(t('maskNoTextRequired'))}><Checkbox>{t('maskNoText')}</Checkbox></Field>
      )}
      {series.may_show_face && <Field name="face" valuePropName="checked" rules={mustCheck(t('maskFaceRequired'))}><Checkbox>{t('maskFace')}</Checkbox></Field>}
      {series.can_remember && <Field name="remember" valuePropName="checked"><Checkbox>{t('maskRemember')}</Checkbox></Field>}
    </>
  );
}

function MaskEditor({ series, masks, onChange }: { series: Series; masks: Mask[]; onChange: (masks: Mask[]) => void }) {
  const { t } = useText();
  const { study, instances, rows, columns } = series;
  const [number, setNumber] = useState(1);
  const [failed, setFailed] = useState(0);
  const [drag, setDrag] = useState<{ x: number; y: number; earlier: Mask[] }>();
  function pixelAt({ currentTarget, clientX, clientY }: PointerEvent) {
    const box = currentTarget.getBoundingClientRect();
    const scaled = (share: number, size: number) => Math.round(Math.min(Math.max(share, 0), 1) * size);
    return { x: scaled((clientX - box.left) / box.width, columns), y: scaled((clientY - box.top) / box.height, rows) };
  }
  function begin(event: PointerEvent) {
    event.currentTarget.setPointerCapture(event.pointerId);
    setDrag({ ...pixelAt(event), earlier: masks });
  }
  function extend(event: PointerEvent) {
    if (!drag) return;
    const { x, y } = pixelAt(event);
    const mask = { x: Math.min(x, drag.x), y: Math.min(y, drag.y), width: Math.abs(x - drag.x), height: Math.abs(y - drag.y) };
    onChange(mask.width && mask.height ? [...drag.earlier, mask] : drag.earlier);
  }
  const address = `/dicom-web/studies/${study}/series/${series.series}/instances/${instances[number - 1] ?? ''}/frames/1/rendered`;
  return (
    <div className="stack">
      <p className="muted">{t('maskHelp')}</p>
      {failed === number && <Notice type="error" title={t('maskUnseen')} />}
      <svg
        data-images role="img" aria-label={t('heldSeries')} viewBox={`0 0 ${columns} ${rows}`} preserveAspectRatio="none"
        style={{ width: `min(100%, ${55 * columns / rows}vh)`, margin: '0 auto', cursor: 'crosshair', touchAction: 'none', userSelect: 'none' }}
        onPointerDown={begin} onPointerMove={extend} onLostPointerCapture={() => setDrag(undefined)}
      >
        <image href={address} width={columns} height={rows} preserveAspectRatio="none" pointerEvents="none" onError={() => setFailed(number)} />
        {masks.map((mask, index) => <rect key={index} {...mask} stroke="#faad14" vectorEffect="non-scaling-stroke" />)}
      </svg>
      {instances.length > 1 && <Slider min={1} max={instances.length} value={number} onChange={setNumber} ariaLabelForHandle={t('heldSeries')} />}
      <div className="row">
        <Button disabled={!masks.length} onClick={() => onChange([])}>{t('maskClear')}</Button>
        <Button href={`/viewer?StudyInstanceUIDs=${study}`} target="_blank">{t('heldViewer')}</Button>
      </div>
    </div>
  );
}
