// Records that a patient opts out, for all other hospitals or for one.
import { useQuery } from '@tanstack/react-query';
import { api, call, type Schema } from '../../api/client';
import { Failure, Notice } from '../../components/feedback';
import { FormDialog } from '../../components/form';
import { OtherSiteField } from '../../components/site_field';
import { formatName } from '../../format';
import { useText } from '../../i18n';

interface Props {
  patient: string;
  onRecorded: (outcome: Schema['ConsentOutcome']) => void;
  onClose: () => void;
}

/** The names on this hospital's studies, so that a mistyped number is noticed. */
function PatientName({ patient }: { patient: string }) {
  const { t } = useText();
  const query = useQuery({ queryKey: ['patient-names', patient], queryFn: () => call(api.POST('/studies/search', { body: { patient } })) });
  if (!query.data) return <Failure error={query.error} retry={query.refetch} />;
  const names = new Set(query.data.map(study => formatName(study.patient_name)).filter(name => name));
  return <p>{names.size ? <strong>{t('optOutPatient', { name: [...names].join(' / ') })}</strong> : t('optOutUnnamed')}</p>;
}

export function OptOutDialog({ patient, onRecorded, onClose }: Props) {
  const { t } = useText();
  async function record({ to_site }: { to_site?: string }) {
    onRecorded(await call(api.POST('/consents/opt-outs', { body: { patient, site: to_site } })));
  }
  return (
    <FormDialog title={t('optOut')} submit="confirm" action={record} onCancel={onClose}>
      <div className="form-note"><PatientName patient={patient} /></div>
      <div className="form-note"><Notice type="info" title={t('optOutHelp')} /></div>
      <OtherSiteField name="to_site" label="excludedSite" placeholder={t('allOtherSites')} extra={t('excludedHelp')} />
    </FormDialog>
  );
}
