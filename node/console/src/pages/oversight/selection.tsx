// The area and month, which the address holds, and the overview that they select.
import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Select, Spin } from 'antd';
import { createContext, type ReactNode, useContext } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Loaded } from '../../components/feedback';
import { useText } from '../../i18n';
import { useRouteQuery } from '../../route';
import { formatMonth, monthsOf, type Overview, siteArea } from './figures';

type Page = 'oversight' | 'monthly-reports';

const Shown = createContext<{ overview: Overview; page: Page } | null>(null);

export function useOverview() {
  const { language } = useText();
  const { overview, page } = useContext(Shown)!;
  return {
    overview,
    /** Keeps whatever is not given. */
    address: ({ area = overview.total.area, month = overview.month, to = page }) => `#/${to}?${new URLSearchParams({ area, month }).toString()}`,
    nameIn: (terms: Schema['OversightTerm'][], code?: string | null) => terms.find(it => it.code === code)?.name[language] ?? code ?? '—',
  };
}

/** Loads the overview for `useOverview`. */
export function Selected({ page, children }: { page: Page; children: ReactNode }) {
  const { t } = useText();
  const parameters = useRouteQuery();
  const [area, month] = ['area', 'month'].map(name => parameters.get(name) || undefined);
  const query = useQuery({
    queryKey: ['oversight', area, month],
    queryFn: () => call(api.GET('/oversight', { params: { query: { area, month } } })),
    placeholderData: keepPreviousData,
    structuralSharing: false,
  });
  return (
    <div className="oversight stack">
      <Loaded query={query}>
        {overview => <Spin spinning={query.isFetching}><Shown value={{ overview, page }}>{children}</Shown></Spin>}
      </Loaded>
      {query.isError && (area ?? month) && <a href={`#/${page}`}>{t('oversightReset')}</a>}
    </div>
  );
}

export function Selection({ children }: { children?: ReactNode }) {
  const { t, language } = useText();
  const { overview, address } = useOverview();
  const { path, total, alliances, sites } = overview;
  const open = (choice: { area?: string; month?: string }) => window.location.assign(address(choice));
  const option = ({ area, name }: Schema['OversightPlace']) => ({ value: area, label: name[language] });
  const places = [...overview.children.filter(it => it.kind !== 'site').map(option), ...sites.map(it => ({ value: siteArea(it.site), label: it.name }))];
  const searchable = (label: string) =>
    ({ className: 'filter', placeholder: label, 'aria-label': label, popupMatchSelectWidth: 320, showSearch: { optionFilterProp: 'label' } });
  return (
    <div className="row">
      <ol className="area-path grow" aria-label={t('oversightArea')}>
        {path.map(({ area, name }) => <li key={area}>{area === total.area ? <strong>{name[language]}</strong> : <a href={address({ area })}>{name[language]}</a>}</li>)}
      </ol>
      {total.kind !== 'site' && <Select<string> {...searchable(t('oversightFind'))} value={null} options={places} onChange={area => open({ area })} />}
      {!!alliances.length && (
        <Select<string | undefined>
          {...searchable(t('oversightAlliance'))}
          allowClear
          value={total.kind === 'alliance' ? total.area : null}
          options={alliances.map(option)}
          onChange={(area = '') => open({ area })}
        />
      )}
      <Select
        className="filter"
        aria-label={t('month')}
        value={overview.month}
        options={monthsOf(overview).map(value => ({ value, label: formatMonth(value, language) }))}
        onChange={month => open({ month })}
      />
      {children}
    </div>
  );
}
