// Forms that call the API. An error appears at its field, and what was typed stays.
import { useMutation } from '@tanstack/react-query';
import { Button, Form, type FormItemProps, Modal } from 'antd';
import { createContext, type ReactNode, useContext, useId } from 'react';
import { problemOf } from '../api/client';
import { type TextKey, useText } from '../i18n';
import { Explanation, Failure } from './feedback';

const FieldError = createContext<{ field: string; error: unknown } | null>(null);

interface FormProps<Values> {
  action: (values: Values) => Promise<unknown>;
  submit: TextKey;
  initial?: Partial<Values>;
  onCancel?: () => void;
  children: ReactNode;
}

export function ActionForm<Values extends object>({ action, submit, initial, onCancel, children }: FormProps<Values>) {
  const { t } = useText();
  const [form] = Form.useForm<Values>();
  const { mutate, reset, error, isPending } = useMutation({ mutationFn: action });
  const field = error && problemOf(error).field;
  const atField = field && field in form.getFieldsValue() ? { field, error } : null;
  return (
    <Form
      form={form}
      name={useId()}
      layout="vertical"
      autoComplete="off"
      initialValues={initial}
      onFinish={values => isPending || mutate(values)}
      onValuesChange={() => error && reset()}
    >
      <FieldError value={atField}>{children}</FieldError>
      <div className="stack">
        {!atField && <Failure error={error} />}
        <div className="row">
          <Button type="primary" htmlType="submit" loading={isPending}>{t(submit)}</Button>
          {onCancel && <Button onClick={onCancel}>{t('cancel')}</Button>}
        </div>
      </div>
    </Form>
  );
}

/** `name` is the API's name for the field. */
export function Field({ label, required, ...item }: Omit<FormItemProps, 'label'> & { name: string; label?: TextKey }) {
  const { t } = useText();
  const failed = useContext(FieldError);
  const status: FormItemProps =
    failed && failed.field === item.name ? { validateStatus: 'error', help: <Explanation error={failed.error} /> } : {};
  const rules = [...(required ? [{ required }] : []), ...(item.rules ?? [])];
  return <Form.Item {...item} {...status} label={label && t(label)} rules={rules} />;
}

/** Only its close button and Cancel dismiss it, so a stray click or key loses nothing. */
export function Dialog({ title, onClose, children }: { title: string; onClose: () => void; children: ReactNode }) {
  return (
    <Modal open title={title} footer={null} mask={{ closable: false }} keyboard={false} onCancel={onClose}>
      {children}
    </Modal>
  );
}

export function FormDialog<Values extends object>(props: FormProps<Values> & { title: string; onCancel: () => void }) {
  return <Dialog title={props.title} onClose={props.onCancel}><ActionForm {...props} /></Dialog>;
}
