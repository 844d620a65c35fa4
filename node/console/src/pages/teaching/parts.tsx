// What the teaching pages share.
import { useMutation } from '@tanstack/react-query';
import { Button, Popconfirm } from 'antd';
import { useSites } from '../../api/sites';
import { Failure, Notice } from '../../components/feedback';
import { type TextKey, useText } from '../../i18n';

export const withId = (id: string) => ({ params: { path: { id } } });

export function Gaps({ of: { missing, truncated } }: { of: { missing: string[]; truncated?: boolean } }) {
  const { t } = useText();
  const { nameOf } = useSites();
  return (
    <>
      {!!missing.length && <Notice type="warning" title={t('teachMissing', { sites: missing.map(nameOf).join(' / ') })} />}
      {truncated && <Notice type="warning" title={t('teachTruncated')} />}
    </>
  );
}

export function Removal({ label, action }: { label: TextKey; action: () => Promise<unknown> }) {
  const { t } = useText();
  const { mutate, error, isPending } = useMutation({ mutationFn: action });
  return (
    <>
      <Popconfirm title={t('teachFinal')} okText={t('confirm')} cancelText={t('cancel')} onConfirm={() => mutate()}>
        <Button danger loading={isPending}>{t(label)}</Button>
      </Popconfirm>
      <Failure error={error} />
    </>
  );
}
