// The search box of the patient pages.
import { Input } from 'antd';
import { halfWidth } from '../format';
import { type TextKey, useText } from '../i18n';

/** `id` differs for each search, so that repeating one reads again. */
export interface Search {
  text: string;
  id: number;
}

let searches = 0;

export const newSearch = (text: string): Search => ({ text, id: ++searches });

interface Props {
  label: TextKey;
  onSearch: (search?: Search) => void;
  onType?: (text: string) => void;
}

export function SearchBox({ label, onSearch, onType }: Props) {
  const { t } = useText();
  return (
    <Input.Search
      autoFocus
      allowClear
      size="large"
      autoComplete="off"
      aria-label={t(label)}
      placeholder={t(label)}
      enterButton={t('search')}
      onChange={event => onType?.(halfWidth(event.target.value))}
      onSearch={text => onSearch(text.trim() ? newSearch(halfWidth(text)) : undefined)}
    />
  );
}
