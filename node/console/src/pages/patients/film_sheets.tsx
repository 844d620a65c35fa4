// Saves a study's film sheets as a PDF file.
import { useMutation } from '@tanstack/react-query';
import { Button, Radio } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Failure } from '../../components/feedback';
import { Dialog } from '../../components/form';
import { download } from '../../download';
import { useText } from '../../i18n';

const WINDOWS = [['sheetsOwn', ''], ['sheetsLung', '-600,1500'], ['sheetsTissue', '40,400'], ['sheetsBone', '400,1800'], ['sheetsBrain', '40,80']] as const;

export function FilmSheets({ study, onClose }: { study: Schema['HistoryStudy']; onClose: () => void }) {
  const { t } = useText();
  const [chosen, setChosen] = useState('');
  const save = useMutation({
    async mutationFn() {
      const params = { path: { study: study.study_uid }, query: { holder: study.site, window: chosen || undefined } };
      download('film.pdf', await call(api.GET('/media/{study}/sheets', { params, parseAs: 'blob' })));
    },
  });
  return (
    <Dialog title={t('filmSheets')} onClose={onClose}>
      <div className="stack">
        <p className="muted">{t('sheetsHelp')}</p>
        {study.modalities.includes('CT') && (
          <Radio.Group value={chosen} onChange={event => setChosen(event.target.value as string)} options={WINDOWS.map(([key, value]) => ({ value, label: t(key) }))} />
        )}
        <Failure error={save.error} />
        <Button type="primary" loading={save.isPending} onClick={() => save.mutate()}>{t('sheetsSave')}</Button>
      </div>
    </Dialog>
  );
}
