// The proposed rules that this hospital does not have, and how many of its studies each would match.
import { useMutation, useQuery } from '@tanstack/react-query';
import { Button, Popconfirm } from 'antd';
import { api, BACKGROUND, call, type Schema } from '../../api/client';
import { ClassificationTags } from '../../components/classification';
import { Failure, Loaded } from '../../components/feedback';
import { DataTable } from '../../components/table';
import { useText } from '../../i18n';

interface Props {
  /** The hospital's rules. Counting takes seconds, so a change to them only filters the list. */
  rules?: Schema['SensitivityRule'][];
  /** Without it, the list only informs. */
  onAccepted?: (rules: Schema['SensitivityRules']) => void;
}

export function ProposedRules({ rules = [], onAccepted }: Props) {
  const { t } = useText();
  const query = useQuery({
    queryKey: ['sensitivity-proposals'],
    queryFn: () => call(api.GET('/sensitivity-proposals', BACKGROUND)),
    refetchOnWindowFocus: false,
  });
  const accept = useMutation({
    mutationFn: (body: Schema['SensitivityRule']) => call(api.POST('/sensitivity-rules', { body })),
    onSuccess: changed => onAccepted?.(changed),
  });
  const acceptance = ({ rule, matches }: Schema['ProposedRule']) => onAccepted && (
    <Popconfirm title={<p className="prose narrow">{t('askAcceptRule', { count: matches })}</p>} okText={t('confirm')} onConfirm={() => accept.mutate(rule)}>
      <Button size="small" loading={accept.isPending && accept.variables === rule}>{t('acceptRule')}</Button>
    </Popconfirm>
  );
  return (
    <Loaded query={query}>
      {({ proposals, examined, is_partial }) => {
        const open = proposals.filter(({ rule }) => !rules.some(({ name }) => name === rule.name));
        return !!open.length && (
          <section className="stack">
            <h2>{t('proposedRules')}</h2>
            <p className="muted">{t(onAccepted ? 'proposedRulesHelp' : 'proposedRulesInSetup')} {t(is_partial ? 'countedInPart' : 'countedInAll', { count: examined })}</p>
            <Failure error={accept.error} />
            <DataTable
              rows={open}
              keyOf={row => row.rule.name}
              columns={[
                ['name', row => row.rule.name],
                ['proposedWords', row => <p className="prose narrow">{row.rule.description?.join('、')}</p>],
                ['visibility', row => <div className="row"><ClassificationTags {...row.rule} /></div>],
                ['matchingStudies', row => row.matches],
                ['actions', acceptance],
              ]}
            />
          </section>
        );
      }}
    </Loaded>
  );
}
