// Forms that call the API. An error appears at its field, and what was typed stays.
import { useMutation } from '@tanstack/react-query';
import { Button, Checkbox, Form, type FormItemProps, Input, Modal } from 'antd';
import { type ComponentProps, createContext, isValidElement, type MouseEvent, type ReactNode, useContext, useEffect, useId, useRef, useState } from 'react';
import { createPortal } from 'react-dom';
import { problemOf, type Schema } from '../api/client';
import { type TextKey, useText } from '../i18n';
import type { NumberRange } from '../numbers';
import { Explanation, Failure } from './feedback';
import { NumberInput, useRangeHelp } from './number_input';

const FieldError = createContext<{ field: string; error: unknown } | null>(null);
const WarningSlot = createContext<HTMLElement | null>(null);

/** Enter counts once if it is pressed again this soon, with nothing typed in between. */
const DOUBLE_ENTER_MS = 500;

/** Makes a double click submit or confirm once, even if the answer arrives between the clicks. */
export function ignoreSecondClicks() {
  document.addEventListener('click', event => {
    if (event.detail < 2 || !(event.target instanceof Element) || !event.target.closest('button[type=submit], .ant-popconfirm button')) return;
    event.preventDefault();
    event.stopPropagation();
  }, true);
}

/** Shows the topmost of these fields with its label. Its scroll margins keep it clear of a dialog's title and of the buttons. */
function reveal(formName: string, fields: string[]) {
  const ids = fields.map(field => CSS.escape(`${formName}_${field}`));
  const topmost = ids.length ? document.querySelector(ids.map(id => `#${id}, [for=${id}]`).join()) : null;
  topmost?.closest('.ant-form-item')?.scrollIntoView({ block: 'nearest' });
}

/** Shows a notice that comes and goes while a form is filled in. It stands beside the form's buttons, so no field moves. */
export function FormWarning({ children }: { children: ReactNode }) {
  const slot = useContext(WarningSlot);
  return slot && createPortal(children, slot);
}

interface FormProps<Values> {
  action: (values: Values) => Promise<unknown>;
  submit: TextKey;
  initial?: Partial<Values>;
  /** The field that an error belongs to, where the form's names differ from the API's. */
  fieldOf?: (problem: Schema['Problem']) => string | null | undefined;
  danger?: boolean;
  onChange?: (changed: Partial<Values>) => unknown;
  onCancel?: () => void;
  children: ReactNode;
}

export function ActionForm<Values extends object>(props: FormProps<Values>) {
  const { action, submit, initial, fieldOf = problem => problem.field, danger, onChange, onCancel, children } = props;
  const { t } = useText();
  const [form] = Form.useForm<Values>();
  const name = useId();
  const [warningSlot, setWarningSlot] = useState<HTMLElement | null>(null);
  // `isPending` changes only with a later render, which a second submission can precede.
  const [isSending, lastEnter] = [useRef(false), useRef(-Infinity)];
  const { mutate, reset, error, isPending } = useMutation({ mutationFn: action, onSettled: () => void (isSending.current = false) });
  const field = error && fieldOf(problemOf(error));
  const atField = field && field in form.getFieldsValue() ? { field, error } : null;
  useEffect(() => {
    if (atField) reveal(name, [atField.field]);
  }, [error]);

  function send(values: Values) {
    if (isSending.current) return;
    isSending.current = true;
    mutate(values);
  }

  /** Enter reaches the button as a click with a count of 0. */
  function ignoreSecondEnter(event: MouseEvent) {
    if (event.detail) return;
    if (event.timeStamp - lastEnter.current < DOUBLE_ENTER_MS) event.preventDefault();
    lastEnter.current = event.timeStamp;
  }

  return (
    <Form
      form={form}
      name={name}
      layout="vertical"
      autoComplete="off"
      initialValues={initial}
      onFinish={send}
      onFinishFailed={({ errorFields }) => reveal(name, errorFields.map(failed => failed.name.join('_')))}
      onValuesChange={changed => {
        lastEnter.current = -Infinity;
        if (error) reset();
        onChange?.(changed);
      }}
    >
      <FieldError value={atField}><WarningSlot value={warningSlot}>{children}</WarningSlot></FieldError>
      <div className="stack">
        {!atField && <Failure error={error} />}
        <div className="row form-buttons">
          <Button type="primary" danger={danger} htmlType="submit" loading={isPending} onClick={ignoreSecondEnter}>{t(submit)}</Button>
          {onCancel && <Button onClick={onCancel}>{t('cancel')}</Button>}
          <div ref={setWarningSlot} className="form-warnings brief-notices" />
        </div>
      </div>
    </Form>
  );
}

interface FieldProps extends Omit<FormItemProps, 'label'> {
  /** The API's name for the field. */
  name: string;
  label?: TextKey;
  /** A label that is already translated. */
  caption?: string;
}

export function Field({ label, caption, required, starred, ...item }: FieldProps & { starred?: boolean }) {
  const { t } = useText();
  const failed = useContext(FieldError);
  const status: FormItemProps =
    failed && failed.field === item.name ? { validateStatus: 'error', help: <Explanation error={failed.error} /> } : {};
  const rangeHelp = useRangeHelp();
  const range = isValidElement<NumberRange>(item.children) && item.children.type === NumberInput ? item.children.props : undefined;
  const validator = (_: unknown, value: unknown) => (Number.isNaN(value) ? Promise.reject(new Error(rangeHelp(range ?? {}))) : Promise.resolve());
  const rules = [...(required ? [{ required }] : []), ...(range ? [{ validator }] : []), ...(item.rules ?? [])];
  return <Form.Item validateFirst={!!range} {...item} {...status} label={label ? t(label) : caption} required={starred} rules={rules} />;
}

/** For a required field, which would give the group an attribute that its role does not allow. */
export const Checkboxes = (props: ComponentProps<typeof Checkbox.Group>) => <Checkbox.Group {...props} aria-required={undefined} />;

/** Several lines of text. Pasted text that is too long is refused rather than cut. */
export function TextField({ charsMax, ...field }: FieldProps & { charsMax: number }) {
  const { t } = useText();
  const rules = [{ whitespace: field.required }, { max: charsMax, message: t('textTooLong', { max: charsMax }) }];
  return <Field {...field} rules={rules}><Input.TextArea rows={3} /></Field>;
}

interface DialogProps {
  title: string;
  width?: number;
  rootClassName?: string;
  onClose: () => void;
  children: ReactNode;
}

/** The name of the patient whom a page is about. A dialog covers the page's heading, so its title repeats the name. */
export const DialogPatient = createContext('');

/** Only its close button and Cancel dismiss it, so a stray click or key loses nothing. */
export function Dialog({ title, onClose, children, ...modal }: DialogProps) {
  const patient = useContext(DialogPatient);
  return (
    <Modal open {...modal} title={title.includes(patient) ? title : `${title} · ${patient}`} footer={null} mask={{ closable: false }} keyboard={false} onCancel={onClose}>
      {children}
    </Modal>
  );
}

export function FormDialog<Values extends object>(props: FormProps<Values> & { title: string; width?: number; onCancel: () => void }) {
  return <Dialog title={props.title} width={props.width} onClose={props.onCancel}><ActionForm {...props} /></Dialog>;
}
