// A study's visibility and sensitive marks, as tags and as form fields.
import { Checkbox, Form, Radio, Tag } from 'antd';
import { useText } from '../i18n';
import { Notice } from './feedback';
import { Field, FormWarning } from './form';

export const isConcealed = (visibility?: string) => visibility === 'existence-only' || visibility === 'hidden';

export function ClassificationTags({ visibility, marks = [] }: { visibility?: string; marks?: string[] }) {
  const { term } = useText();
  return (
    <>
      {visibility && <Tag color={isConcealed(visibility) ? 'purple' : undefined}>{term('visibility', visibility)}</Tag>}
      {marks.map((mark, index) => <Tag key={index} color="purple">{term('mark', mark)}</Tag>)}
    </>
  );
}

export function ClassificationFields() {
  const { t, term, options } = useText();
  const visibility = Form.useWatch<string | undefined>('visibility');
  return (
    <>
      <Field name="visibility" label="visibility" extra={term('visibilityHelp', visibility ?? '')} required>
        <Radio.Group options={options('visibility')} />
      </Field>
      {isConcealed(visibility) && <FormWarning><Notice type="warning" title={t('concealWarning')} /></FormWarning>}
      <Field name="marks" label="marks" extra={t('marksHelp')}><Checkbox.Group options={options('mark')} /></Field>
    </>
  );
}
