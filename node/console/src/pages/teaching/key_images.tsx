// Shows and picks a teaching case's key images.
import { useQuery } from '@tanstack/react-query';
import { Button, Select, Slider } from 'antd';
import { useState } from 'react';
import type { Schema } from '../../api/client';
import { imagesOf, seriesOf } from '../../api/qido';
import { Failure } from '../../components/feedback';
import { useText } from '../../i18n';

type Mark = Schema['ReadingMark'];
const KEY_IMAGES_MAX = 6;

export function KeyPicture({ mark: { image, frame, window_centre, window_width, lines = [], text } }: { mark: Mark }) {
  const { t } = useText();
  const [failed, setFailed] = useState('');
  const query = window_width ? `?window=${window_centre ?? 0},${window_width},linear` : '';
  const address = `/dicom-web/studies/${image.study_uid}/series/${image.series_uid}/instances/${image.sop_instance_uid}/frames/${frame}/rendered${query}`;
  return (
    <figure className="key-picture">
      {!frame || failed === address ? <p className="muted">{t('teachNoPicture')}</p> : (
        <div>
          <img src={address} alt={t('teachKeyImages')} onError={() => setFailed(address)} />
          <svg viewBox="0 0 1000 1000" preserveAspectRatio="none" aria-hidden>
            {lines.map((line, index) => <polyline key={index} points={line.join(' ')} />)}
          </svg>
        </div>
      )}
      <figcaption className="written">{text}</figcaption>
    </figure>
  );
}

/** Without a `study`, the user cannot open the images, and can only remove some. */
export function KeyImagesInput({ study, value = [], onChange }: { study?: string; value?: Mark[]; onChange?: (marks: Mark[]) => void }) {
  const { t } = useText();
  return (
    <div className="stack tight">
      <div className="row">
        {value.map((mark, index) => (
          <div key={index}>
            {study ? <KeyPicture mark={mark} /> : <p>{index + 1}. {mark.text}</p>}
            <Button size="small" onClick={() => onChange?.(value.filter((_, other) => other !== index))}>{t('teachRemove')}</Button>
          </div>
        ))}
      </div>
      {study && value.length < KEY_IMAGES_MAX && <Picker study={study} onPick={mark => onChange?.([...value, mark])} />}
    </div>
  );
}

function Picker({ study, onPick }: { study: string; onPick: (mark: Mark) => void }) {
  const { t } = useText();
  const [chosen, setChosen] = useState<string>();
  const [number, setNumber] = useState(1);
  const all = useQuery({ queryKey: ['key-series', study], queryFn: () => seriesOf(study) });
  const series = chosen ?? all.data?.[0]?.uid ?? '';
  const { data: images = [], error } = useQuery({ queryKey: ['key-images', study, series], queryFn: () => imagesOf(study, series), enabled: !!series });
  const image = images[Math.min(number, images.length) - 1];
  if (!image) return <Failure error={all.error ?? error} />;
  const mark = { id: '', image: { study_uid: study, series_uid: series, sop_instance_uid: image.uid }, frame: 1, text: '' };
  return (
    <div className="pair">
      <KeyPicture mark={mark} />
      <div className="stack tight">
        <Select aria-label={t('heldSeries')} value={series} onChange={setChosen} options={all.data?.map(it => ({ value: it.uid, label: it.name }))} />
        {images.length > 1 && <Slider min={1} max={images.length} value={number} onChange={setNumber} ariaLabelForHandle={t('teachKeyImages')} />}
        <Button onClick={() => onPick(mark)}>{t('teachPick')}</Button>
      </div>
    </div>
  );
}
