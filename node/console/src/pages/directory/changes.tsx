// What an import changes in the directory, value by value.
import { useQuery } from '@tanstack/react-query';
import { api, call, type Schema } from '../../api/client';
import { Loaded } from '../../components/feedback';
import { DataTable, PAGINATION } from '../../components/table';
import { useText } from '../../i18n';

type Site = Schema['DirectorySite'];

const FIELDS = [
  ['name', 'directoryName'], ['code', 'directoryCode'], ['grade', 'directoryGrade'], ['telephone', 'directoryTelephone'],
  ['city', 'directoryCity'], ['county', 'directoryCounty'], ['alliances', 'directoryAlliances'],
] as const;

const shown = (value: string | string[]) => [value].flat().join(' · ') || '—';

export function Changes({ sites, version }: { sites: Site[]; version: number }) {
  const { t } = useText();
  const query = useQuery({ queryKey: ['directory-before', version], queryFn: () => call(api.GET('/directory')) });

  function changesOf(before: Site | undefined, after: Site) {
    if (!before) return [t('directoryAdded')];
    const values = FIELDS.map(([field, title]) => ({ field: t(title), before: shown(before[field]), after: shown(after[field]) }));
    return values.filter(it => it.before !== it.after).map(it => t('directoryChanged', it));
  }

  function rowsSince(present: Site[]) {
    const before = new Map(present.map(it => [it.id, it]));
    const listed = new Set(sites.map(it => it.id));
    const omitted = present.filter(it => !listed.has(it.id)).map(site => ({ site, lines: [t('directoryOmitted')] }));
    return [...sites.map(site => ({ site, lines: changesOf(before.get(site.id), site) })), ...omitted].filter(it => it.lines.length);
  }

  return (
    <Loaded query={query}>
      {present => (
        <DataTable
          rows={rowsSince(present.version ? present.sites : [])}
          keyOf={row => row.site.id}
          pagination={PAGINATION}
          columns={[['site', row => row.site.name], ['changes', row => <>{row.lines.map(line => <p key={line}>{line}</p>)}</>]]}
        />
      )}
    </Loaded>
  );
}
