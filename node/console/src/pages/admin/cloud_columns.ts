// The columns of a cloud's table, for the table in force and for one that is being imported.
import type { Schema } from '../../api/client';
import { useSiteNames } from '../../api/sites';
import type { Column } from '../../components/table';
import { useText } from '../../i18n';

/** The site of studies that are not to be indexed. */
export const LEAVE_OUT = '-';

export function useCloudColumns(): Column<Schema['CloudRow']>[] {
  const { t } = useText();
  const { nameOf } = useSiteNames();
  return [
    ['cloudInstitution', row => row.institution],
    ['cloudStatedIssuer', row => row.stated_issuer],
    ['cloudAccessionPrefix', row => row.accession_prefix],
    ['cloudUidRoot', row => row.uid_root],
    ['cloudSite', row => (row.site === LEAVE_OUT ? t('cloudLeaveOut') : nameOf(row.site ?? ''))],
    ['cloudIssuer', row => row.issuer],
  ];
}
