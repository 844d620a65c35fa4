// Switches between Chinese and English.
import { Button } from 'antd';
import { setLanguage, useText } from '../i18n';

export function LanguageSwitch() {
  const other = useText().language === 'zh' ? 'en' : 'zh';
  return <Button type="text" lang={other} onClick={() => setLanguage(other)}>{other === 'zh' ? '中文' : 'English'}</Button>;
}
