// Records that a patient opts out, for all other hospitals or for one.
import { api, call, type Schema } from '../../api/client';
import { Notice } from '../../components/feedback';
import { FormDialog } from '../../components/form';
import { OtherSiteField } from '../../components/site_field';
import { useText } from '../../i18n';

interface Props {
  patient: string;
  onRecorded: (outcome: Schema['ConsentOutcome']) => void;
  onClose: () => void;
}

export function OptOutDialog({ patient, onRecorded, onClose }: Props) {
  const { t } = useText();
  async function record({ to_site }: { to_site?: string }) {
    onRecorded(await call(api.POST('/consents/opt-outs', { body: { patient, site: to_site } })));
  }
  return (
    <FormDialog danger title={t('optOut')} submit="confirm" action={record} onCancel={onClose}>
      <div className="form-note"><Notice type="warning" title={t('optOutHelp')} /></div>
      <OtherSiteField name="to_site" label="excludedSite" placeholder={t('allOtherSites')} extra={t('excludedHelp')} />
    </FormDialog>
  );
}
