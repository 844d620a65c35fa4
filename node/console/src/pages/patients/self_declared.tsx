// A lookup that stricter privacy has refused, and the two ways to have it admitted.
import { Button, Card } from 'antd';
import { useAbilities } from '../../abilities';
import { problemOf } from '../../api/client';
import { Notice } from '../../components/feedback';
import { useText } from '../../i18n';
import { LookConfirmation } from './look_confirmation';
import { CodeEntry } from './refusal';

interface Props {
  error: unknown;
  retry: () => unknown;
  /** The lookup was refused although the user has entered a code. */
  hasTriedCode: boolean;
  onCodeTried: () => void;
}

export function SelfDeclaredRefusal({ error, retry, hasTriedCode, onCodeTried }: Props) {
  const { t, explain } = useText();
  const { may } = useAbilities();
  async function retryWithCode() {
    await retry();
    onCodeTried();
  }
  return (
    <Card>
      <div className="stack steps">
        <Notice type="warning" title={explain(problemOf(error))} />
        {hasTriedCode && <Notice type="error" title={t('lookCodeUnconfirmed')} />}
        <LookConfirmation onConfirmed={retry} />
        {may('consents') && (
          <details className="remedy" open={hasTriedCode}>
            <summary>{t('remedyCode')}</summary>
            <p className="muted">{t('lookCodeHelp')}</p>
            <CodeEntry submit="codeAndAsk" onRecorded={retryWithCode} />
          </details>
        )}
        <div><Button onClick={() => retry()}>{t('retry')}</Button></div>
      </div>
    </Card>
  );
}
