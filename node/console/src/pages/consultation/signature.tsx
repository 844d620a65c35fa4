// Which kind of signature a report has, its evidence, and the signer's way to add one.
import { useMutation, useQueryClient } from '@tanstack/react-query';
import { Button } from 'antd';
import { api, call, type Schema } from '../../api/client';
import { caseAddress, caseKey } from '../../api/consultation';
import { Failure, Notice } from '../../components/feedback';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';

const TONES = { account: 'plain', pending: 'caution', certificate: 'good', timestamped: 'good', refused: 'alarm' };

export function Signature({ id, version, of }: { id: string; version: number; of: Schema['ReportSignature'] }) {
  const { t, term } = useText();
  const client = useQueryClient();
  const { certificate, fault, kind } = of;
  const sign = useMutation({
    mutationFn: () => call(api.POST('/consultations/{id}/signatures', { params: { path: { id } }, body: { version } })),
    onSuccess: () => client.invalidateQueries({ queryKey: caseKey(id) }),
  });
  return (
    <div className="stack tight">
      <div className="row">
        <span className={`tag ${fault ? 'plain' : TONES[kind]}`}>{term('signatureKind', kind)}</span>
        {certificate && <Button size="small" href={caseAddress(id, `reports/${version}/signature`)} download>{t('signatureEvidence')}</Button>}
        {of.may_sign && <Button size="small" loading={sign.isPending} onClick={() => sign.mutate()}>{t('signWithCertificate')}</Button>}
      </div>
      {certificate && (
        <div className="muted">
          <p>{t('signingCertificate', { algorithm: certificate.algorithm, subject: certificate.subject, issuer: certificate.issuer })}</p>
          {certificate.timestamp && <p>{t('signatureStamped', { time: formatMinute(certificate.timestamp) })}</p>}
          {!certificate.revocation_checked && <p>{t('revocationUnchecked')}</p>}
        </div>
      )}
      {fault && <Notice type="warning" title={term('signatureFault', fault)} />}
      {of.patient_changed && <Notice type="warning" title={t('patientChangedSinceSigning')} />}
      <Failure error={sign.error} />
    </div>
  );
}
