// The rules that classify this hospital's studies, stored ones included.
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query';
import { Button, Input, Popconfirm } from 'antd';
import { useState } from 'react';
import { api, ApiError, BACKGROUND, call, type Schema } from '../../api/client';
import { ClassificationFields, ClassificationTags } from '../../components/classification';
import { Failure, Loaded, Notice } from '../../components/feedback';
import { Field, FormDialog } from '../../components/form';
import { DataTable } from '../../components/table';
import { useText } from '../../i18n';
import { ProposedRules } from './proposals';

type Rule = Schema['SensitivityRule'];
type Rules = Schema['SensitivityRules'];

const CONDITIONS = ['description', 'modality', 'body_part', 'referrer', 'sender'] as const;
const RULES = ['sensitivity-rules'];
const APPLYING_POLL_MS = 1000;

export function SensitivityRules() {
  const { t, term } = useText();
  const client = useQueryClient();
  const [editing, setEditing] = useState<{ rule?: Rule }>();
  const query = useQuery({
    queryKey: RULES,
    queryFn: () => call(api.GET('/sensitivity-rules', BACKGROUND)),
    refetchInterval: ({ state }) => (state.data?.is_applying ? APPLYING_POLL_MS : false),
  });

  function changed(rules: Rules) {
    setEditing(undefined);
    client.setQueryData(RULES, rules);
  }

  const remove = useMutation({
    mutationFn: (name: string) => call(api.DELETE('/sensitivity-rules/{name}', { params: { path: { name } } })),
    onSuccess: changed,
  });
  const conditions = (rule: Rule) =>
    CONDITIONS.filter(key => rule[key]?.length).map(key => (
      <p key={key} className="prose"><span className="muted">{term('condition', key)}</span> {rule[key]?.join(', ')}</p>
    ));
  return (
    <div className="stack">
      <div className="row spread">
        <p className="muted">{t('rulesHelp')}</p>
        <Button type="primary" onClick={() => setEditing({})}>{t('addRule')}</Button>
      </div>
      <Failure error={remove.error} />
      <Loaded query={query}>
        {({ rules, is_applying }) => (
          <>
            {is_applying && <Notice type="info" title={t('applyingRules')} />}
            <DataTable
              rows={rules}
              keyOf={row => row.name}
              columns={[
                ['name', row => row.name],
                ['conditions', conditions],
                ['visibility', row => <div className="row"><ClassificationTags {...row} /></div>],
                ['actions', row => (
                  <div className="row">
                    <Button size="small" onClick={() => setEditing({ rule: row })}>{t('edit')}</Button>
                    <Popconfirm title={<p className="prose narrow">{t('askRemoveRule')}</p>} okText={t('confirm')} okButtonProps={{ danger: true }} onConfirm={() => remove.mutate(row.name)}>
                      <Button size="small" loading={remove.isPending && remove.variables === row.name}>{t('removeRule')}</Button>
                    </Popconfirm>
                  </div>
                )],
              ]}
            />
            <ProposedRules rules={rules} onAccepted={changed} />
            {editing && <RuleDialog rule={editing.rule} rules={rules} onSaved={changed} onClose={() => setEditing(undefined)} />}
          </>
        )}
      </Loaded>
    </div>
  );
}

type Values = Pick<Rule, 'name' | 'visibility' | 'marks'> & Partial<Record<(typeof CONDITIONS)[number], string>>;

const entriesOf = (text = '') => text.split(/[,，、;；]/).map(entry => entry.trim()).filter(Boolean);

function RuleDialog({ rule, rules, onSaved, onClose }: { rule?: Rule; rules: Rule[]; onSaved: (rules: Rules) => void; onClose: () => void }) {
  const { t, term } = useText();
  const initial: Partial<Values> = { name: rule?.name, visibility: rule?.visibility ?? 'existence-only', marks: rule?.marks };
  for (const key of CONDITIONS) initial[key] = rule?.[key]?.join(', ');

  async function save(values: Values) {
    const body: Rule = { name: values.name.trim(), visibility: values.visibility, marks: values.marks };
    // An untouched list is kept as it is, because an entry from the command line may contain a comma.
    for (const key of CONDITIONS) body[key] = values[key] === initial[key] ? rule?.[key] : entriesOf(values[key]);
    // The API would replace the other rule.
    if (!rule && rules.some(({ name }) => name === body.name)) throw new ApiError({ code: 'account.name_taken', message: '', field: 'name' });
    onSaved(await call(api.POST('/sensitivity-rules', { body })));
  }

  return (
    <FormDialog title={t(rule ? 'editRule' : 'addRule')} width={640} submit="save" action={save} initial={initial} onCancel={onClose}>
      <Field name="name" label="name" required><Input autoFocus disabled={!!rule} /></Field>
      <p className="muted form-note">{t('conditionsHelp')}</p>
      <div className="pair">
        {CONDITIONS.map(key => (
          <Field key={key} name={key} caption={term('condition', key)}><Input placeholder={term('conditionExample', key, '')} /></Field>
        ))}
      </div>
      <ClassificationFields />
    </FormDialog>
  );
}
