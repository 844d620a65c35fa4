// Opens the patient's printout, which the node generates for each click.
import { useMutation } from '@tanstack/react-query';
import { Button } from 'antd';
import { type ReactNode, useEffect, useRef } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { useText } from '../../i18n';
import { pdfOf } from '../reports/documents';

/** Opens in a tab, so that the secrets need not be saved on the desk's computer. */
export function Printout({ of: { link, url, code } }: { of: Schema['IssuedLink'] }): ReactNode {
  const { t } = useText();
  const address = useRef('');
  useEffect(() => () => URL.revokeObjectURL(address.current), []);
  const { mutate, data: isBlocked, error, isPending } = useMutation({
    async mutationFn(): Promise<boolean> {
      URL.revokeObjectURL(address.current);
      const { pdf } = await call(api.POST('/films/{id}/printout', { params: { path: { id: link.id } }, body: { url, code } }));
      address.current = URL.createObjectURL(pdfOf(pdf));
      return !window.open(address.current);
    },
  });
  return (
    <>
      {isBlocked && <Notice type="error" title={t('printoutBlocked')} />}
      <Failure error={error} />
      <Button type="primary" loading={isPending} onClick={() => mutate()}>{t('patientPrintoutPdf')}</Button>
    </>
  );
}
