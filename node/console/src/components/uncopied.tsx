// Tells the user that their report, critical finding or restriction is on this server alone.
import { useEffect, useState } from 'react';
import { copyEvents } from '../api/client';
import { useText } from '../i18n';

const SHOWN_MS = 20_000;

export function Uncopied() {
  const { t } = useText();
  const [count, setCount] = useState(0);
  useEffect(() => {
    const show = () => setCount(before => before + 1);
    copyEvents.addEventListener('uncopied', show);
    return () => copyEvents.removeEventListener('uncopied', show);
  }, []);
  useEffect(() => {
    const timer = setTimeout(() => setCount(0), SHOWN_MS);
    return () => clearTimeout(timer);
  }, [count]);
  return count ? <p className="uncopied" role="status">{t('changeUncopied')}</p> : null;
}
