// Pickers that write the directory's groups into a draft.
import { Form, Select, type SelectProps } from 'antd';
import { groupLabel, useGroupOptions } from '../../api/groups';
import { useText } from '../../i18n';
import { isClinical } from './formats';
import { readGroups, withConfinement, withGroups } from './group_text';

const PREFERRED = 'prefer_groups';

/** A chosen group that the directory has lost stays visible, so that it can be removed. */
export function GroupSelect(props: SelectProps<string[]>) {
  return <Select {...props} mode="multiple" options={useGroupOptions()} labelRender={it => groupLabel(String(it.value))} />;
}

/** Edits the text of the surrounding form: access rules, or a site's hosting. */
export function GroupTools({ name, onEdited }: { name: string; onEdited: () => void }) {
  const { t } = useText();
  const form = Form.useFormInstance<{ text?: string }>();
  const text = Form.useWatch('text', form) ?? '';
  const options = useGroupOptions();

  function write(edited: string) {
    form.setFieldsValue({ text: edited });
    onEdited();
  }

  if (!options.length) return null;
  if (name === 'hosting') {
    return (
      <Form.Item label={t('groupPreferred')} extra={t('groupPreferredHelp')}>
        <GroupSelect aria-label={t('groupPreferred')} value={readGroups(text, PREFERRED)} onChange={it => write(withGroups(text, PREFERRED, it))} />
      </Form.Item>
    );
  }
  return isClinical(name) ? null : (
    <Form.Item label={t('groupConfine')} extra={t('groupConfineHelp')}>
      <Select<string> aria-label={t('groupConfine')} showSearch value={null} options={options} onChange={it => write(withConfinement(text, it))} />
    </Form.Item>
  );
}
