// A colleague admits a look that stricter privacy has refused.
import { api, call } from '../../api/client';
import { ActionForm } from '../../components/form';
import { COLLEAGUE_FIELDS, SecondPersonFields, secondPersonOf, type SecondPersonValues } from '../../components/second_person';
import { useText } from '../../i18n';
import { useCare } from './care';

export function LookConfirmation({ onConfirmed }: { onConfirmed: () => void }) {
  const { t } = useText();
  const { patient } = useCare();
  async function confirm(values: SecondPersonValues) {
    await call(api.POST('/look-confirmations', { body: { patient, second_person: secondPersonOf(values) } }));
    onConfirmed();
  }
  return (
    <details className="remedy" open>
      <summary>{t('secondPerson')}</summary>
      <p className="muted">{t('lookConfirmationHelp')}</p>
      <ActionForm submit="confirmAndSearch" action={confirm} fieldOf={({ code }) => COLLEAGUE_FIELDS[code]}>
        <SecondPersonFields />
      </ActionForm>
    </details>
  );
}
