// Tables, and lists that the API returns page by page.
import { hashKey, type QueryClient, useInfiniteQuery, useQueryClient } from '@tanstack/react-query';
import { Button, Table, type TableProps } from 'antd';
import { type ReactNode, useEffect } from 'react';
import { type TextKey, useText } from '../i18n';
import { Failure, Notice } from './feedback';
import { type Placed, SteadyList, traceProps, useSteadyRows } from './steady_rows';

export type Column<Row> = [title: TextKey, cell: (row: Row) => ReactNode];

/** For long lists that arrive whole. */
export const PAGINATION = { hideOnSinglePage: true, pageSize: 25, showSizeChanger: false };

interface Props<Row> extends Pick<TableProps<Row>, 'rowSelection' | 'rowClassName' | 'loading' | 'pagination'> {
  columns: Column<Row>[];
  /** Words a row that must be seen at once, although the rows under the pointer stay where they are. */
  alarmOf?: (row: Row) => string | undefined;
}

/**
 * With positions as keys, a reload would move an open confirmation to whichever row took its place.
 * A key that repeats is numbered, because React would leave its row behind among later ones.
 */
function uniqueKeys<Row>(rows: Row[], keyOf: (row: Row) => string): Map<Row, string> {
  const counts = new Map<string, number>();
  return new Map(rows.map(row => {
    const key = keyOf(row);
    const count = counts.get(key) ?? 0;
    counts.set(key, count + 1);
    return [row, count ? `${key}#${count}` : key];
  }));
}

export function DataTable<Row extends object>(props: Props<Row> & { rows: Row[]; keyOf?: (row: Row) => string }) {
  const { t } = useText();
  const { rows, columns, alarmOf, keyOf = (row: Row) => JSON.stringify(row), ...table } = props;
  const keyed = new Map([...uniqueKeys(rows, keyOf)].map(([row, key]) => [key, row]));
  // Without keys, a row that has changed cannot be told from a new one.
  const { placed, frame } = useSteadyRows(keyed, { isSettled: !!props.keyOf && !table.loading, alarmOf });
  const places = new Map<Row, Placed<Row>>(placed.map(place => [place.row, place]));
  return (
    <SteadyList frame={frame}>
      <Table<Row>
        size="middle"
        pagination={false}
        locale={{ emptyText: table.loading ? ' ' : <span className="muted">{t('empty')}</span> }}
        dataSource={placed.map(place => place.row)}
        rowKey={row => places.get(row)?.key ?? keyOf(row)}
        onRow={row => traceProps(!!places.get(row)?.isGone)}
        columns={columns.map(([key, cell]) => ({
          key,
          title: t(key),
          render: (_, row) => <div className="cell" data-label={t(key)}><div>{cell(row)}</div></div>,
        }))}
        {...table}
      />
    </SteadyList>
  );
}

interface Page<Row> {
  items: Row[];
  next?: string | null;
  truncated: boolean;
}

const identity = (row: unknown) => (row as { id?: string }).id ?? JSON.stringify(row);

/** When a list changes, a later page may repeat a row. It keeps its first place, with its newest content. */
function distinctRows<Row>(pages: Page<Row>[] = [], keyOf: (row: Row) => string = identity): Row[] {
  const keyed = pages.flatMap(page => [...uniqueKeys(page.items, keyOf)]);
  return [...new Map(keyed.map(([row, key]) => [key, row])).values()];
}

const REMEMBERED_LISTS_MAX = 20;
const pageCounts = new WeakMap<QueryClient, [list: string, count: number][]>();

/** The most pages of this list that the user has loaded. Rows are not kept once a list is left, so they are read again. */
function useRememberedCount(list: string, loaded: number): number {
  const client = useQueryClient();
  const remembered = pageCounts.get(client)?.find(([it]) => it === list)?.[1] ?? 1;
  useEffect(() => {
    if (loaded <= remembered) return;
    const others = (pageCounts.get(client) ?? []).filter(([it]) => it !== list);
    pageCounts.set(client, [[list, loaded], ...others.slice(0, REMEMBERED_LISTS_MAX - 1)]);
  }, [client, list, loaded, remembered]);
  return remembered;
}

export function usePages<Row>(
  queryKey: unknown[],
  read: (params: { query: { cursor?: string } }) => Promise<Page<Row>>,
  options?: { refetchInterval: number | false; enabled: boolean },
) {
  const query = useInfiniteQuery({
    ...options,
    queryKey,
    queryFn: ({ pageParam }) => read({ query: { cursor: pageParam } }),
    initialPageParam: undefined as string | undefined,
    getNextPageParam: page => page.next,
  });
  const [list, loaded] = [hashKey(queryKey), query.data?.pages.length ?? 0];
  const isShort = loaded < useRememberedCount(list, loaded) && query.hasNextPage;
  const isDue = isShort && query.isSuccess && !query.isFetching && options?.enabled !== false;
  useEffect(() => {
    if (isDue) void query.fetchNextPage({ cancelRefetch: false });
  }, [isDue, list, loaded]);
  return { query, rows: distinctRows(query.data?.pages) };
}

export type Pages<Row> = ReturnType<typeof usePages<Row>>;

export function PageControls<Row>({ pages: { query }, whyTruncated }: { pages: Pages<Row>; whyTruncated?: string }) {
  const { t } = useText();
  return (
    <>
      <Failure error={query.error} retry={query.refetch} />
      {query.data?.pages.some(page => page.truncated) && <Notice type="warning" title={whyTruncated ?? t('truncated')} />}
      {query.hasNextPage && <Button loading={query.isFetchingNextPage} onClick={() => query.fetchNextPage()}>{t('more')}</Button>}
    </>
  );
}

export function PagedTable<Row extends object>(
  props: Props<Row> & { pages: Pages<Row>; keyOf?: (row: Row) => string; whyTruncated?: string },
) {
  const { pages, whyTruncated, ...table } = props;
  const rows = distinctRows(pages.query.data?.pages, table.keyOf);
  return (
    <div className="stack">
      {!pages.query.isLoadingError && <DataTable rows={rows} loading={pages.query.isLoading} {...table} />}
      <PageControls pages={pages} whyTruncated={whyTruncated} />
    </div>
  );
}
