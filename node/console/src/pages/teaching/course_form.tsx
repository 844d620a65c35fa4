// Plans a course: its cases in order, with due dates.
import { Button, Input, Radio } from 'antd';
import { useState } from 'react';
import { api, call, type Schema } from '../../api/client';
import { Dialog, Field, FormDialog, TextField } from '../../components/form';
import { useText } from '../../i18n';
import { Library, type Search } from './library';

type Values = Pick<Schema['CoursePlan'], 'title' | 'description' | 'audience'>;
const CASES_MAX = 50;

export function CourseForm({ of, onSaved, onCancel }: { of?: Schema['Course']; onSaved: (id: string) => void; onCancel: () => void }) {
  const { t, options } = useText();
  const [cases, setCases] = useState(of?.cases ?? []);
  const [search, setSearch] = useState<Search>();
  const save = (values: Values) =>
    call(api.POST('/teaching/courses', { body: { ...values, id: of?.summary.id, cases: cases.map(({ id, due }) => ({ id, due })) } })).then(it => onSaved(it.id));
  const raise = (index: number) => setCases([...cases.slice(0, index - 1), cases[index]!, cases[index - 1]!, ...cases.slice(index + 1)]);
  function add(card: Schema['TeachingCard']) {
    if (!cases.some(it => it.id === card.id)) setCases([...cases, { id: card.id, card }]);
    setSearch(undefined);
  }
  return (
    <>
      <FormDialog<Values>
        title={t(of ? 'teachEdit' : 'teachNewCourse')} width={760} submit="save" action={save} onCancel={onCancel}
        initial={of?.summary ?? { description: '', audience: 'hospital' }}
      >
        <Field name="title" label="teachTitle" required><Input maxLength={60} /></Field>
        <div className="stack tight planned-cases">
          {cases.map((item, index) => (
            <div key={item.id} className="row spread">
              <span>{index + 1}. {item.card?.heading.title ?? t('teachUnavailable')}</span>
              <div className="row">
                <label>
                  {t('teachDue')}
                  <Input type="date" value={item.due ?? ''} onChange={({ target }) => setCases(cases.map(it => (it === item ? { ...it, due: target.value } : it)))} />
                </label>
                <Button disabled={!index} onClick={() => raise(index)}>{t('teachRaise')}</Button>
                <Button onClick={() => setCases(cases.filter(it => it !== item))}>{t('teachRemove')}</Button>
              </div>
            </div>
          ))}
          <div><Button disabled={cases.length >= CASES_MAX} onClick={() => setSearch({ words: '' })}>{t('teachAddCase')}</Button></div>
        </div>
        <TextField name="description" label="teachDescription" charsMax={500} />
        <Field name="audience" label="teachAudience"><Radio.Group options={options('teachAudience')} /></Field>
      </FormDialog>
      {search && <Dialog title={t('teachAddCase')} width={1000} onClose={() => setSearch(undefined)}><Library search={search} onSearch={setSearch} onPick={add} /></Dialog>}
    </>
  );
}
