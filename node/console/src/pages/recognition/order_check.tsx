// The orders on a patient's page, checked against the patient's studies at all hospitals.
import { AutoComplete, Button, Spin } from 'antd';
import { type FormEvent, useState } from 'react';
import { type Item, matchesItem, useCatalogue, useNames } from '../../api/catalogue';
import type { Schema } from '../../api/client';
import { DoubtWarning, Footnotes, isFootnote, isOnlyRemoteDoubt } from '../../components/doubts';
import { Failure, Notice } from '../../components/feedback';
import { Results } from '../../components/laboratory';
import { useText } from '../../i18n';
import { Candidates, NewerThanOffered, type Showing } from './candidates';
import type { Orders } from './orders';
import { PromptView } from './prompt';

type Check = Schema['OrderCheck'];
type Line = Schema['Message'];

interface Props extends Showing {
  orders: Orders;
  /** Whether the page has this doubt already. */
  isTold: (line: Line) => boolean;
  onChange: (prompt: Schema['Prompt']) => void;
}

export function OrderCheck({ orders, isTold, onChange, ...showing }: Props) {
  const { t } = useText();
  const { nameOf } = useNames();
  const items = useCatalogue().data?.items ?? [];
  const [order, setOrder] = useState<{ text: string; code?: string }>({ text: '' });
  const check = orders.typed;

  function pick(item: Item) {
    setOrder({ text: nameOf(item), code: item.code });
    check.mutate(item.code);
  }

  function submit(event: FormEvent) {
    event.preventDefault();
    if (order.text.trim()) check.mutate(order.code ?? order.text.trim());
    else showing.preview.renew();
  }

  /** The doubts of an answer that neither the page nor an earlier answer has. */
  function newDoubts(index: number) {
    const linesOf = (answer?: { check: Check }) => answer?.check.coded_missing ?? [];
    const earlier = orders.answers.slice(0, index).flatMap(linesOf).map(line => line.text);
    return linesOf(orders.answers[index]).filter(line => !isTold(line) && !earlier.includes(line.text));
  }

  const fees = [...new Set(orders.answers.flatMap(it => it.fees))];
  const options = items.filter(item => matchesItem(item, order.text)).map(item => ({ value: item.code, label: nameOf(item), item }));
  return (
    <section className="patient-panel stack tight" aria-label={t('orderCheck')}>
      <h2>{t('orderCheck')}</h2>
      {orders.prompts.map(prompt => <PromptView key={prompt.id} prompt={prompt} orders={orders} onChange={onChange} {...showing} />)}
      {orders.isLoading && <Spin />}
      <form className="row order-entry" onSubmit={submit}>
        <AutoComplete
          className="grow"
          aria-label={t('orderedItem')}
          placeholder={t('orderExample')}
          value={order.text}
          options={options}
          popupMatchSelectWidth={340}
          onChange={text => setOrder({ text })}
          onSelect={(_, { item }) => pick(item)}
        />
        <Button htmlType="submit" loading={check.isPending || orders.again.isPending}>{t('checkOrder')}</Button>
      </form>
      {orders.failed.map((it, index) => <Failure key={index} error={it.error} retry={it.refetch} />)}
      <Failure error={check.error ?? orders.again.error} />
      {(check.error || !!orders.failed.length) && <p className="muted">{t('orderNotBlocked')}</p>}
      {orders.answers.map((answer, index) => <Answer key={index} order={answer.order} check={answer.check} doubts={newDoubts(index)} onPick={pick} {...showing} />)}
      <Footnotes lines={orders.answers.flatMap((_, index) => newDoubts(index))} />
      {!!fees.length && <p className="muted small">{t('orderFees', { lines: fees.join(' · ') })}</p>}
      {orders.answers.some(it => it.check.starter_catalogue) && <p className="muted small">{t('starterCatalogue')}</p>}
    </section>
  );
}

interface AnswerProps extends Showing {
  order: string;
  check: Check;
  doubts: Line[];
  onPick: (item: Item) => void;
}

/** What a check found besides its prompt. An unknown answer has its causes in its own notice, and is neutral if they warn elsewhere. */
function Answer({ order, check, doubts, onPick, ...showing }: AnswerProps) {
  const { t } = useText();
  const { nameOf } = useNames();
  const { state, prompt } = check;
  const isNone = state === 'none' || (state === 'unknown' && isOnlyRemoteDoubt(check.coded_missing));
  const isUnknown = !prompt && state === 'unknown' && !isNone;
  const causes = doubts.filter(line => !isFootnote(line));
  const isWarnedElsewhere = !causes.length && !!check.coded_missing?.some(line => !isFootnote(line));
  const meaning = check.item && check.suggestions.length ? [t('assumedMeaning', { order, item: nameOf(check.item) })] : [];
  const item = check.item ? nameOf(check.item) : order;
  const others = check.candidates.filter(({ record }) => !prompt?.candidates.some(it => it.record === record));
  return (
    <>
      {prompt ? null
        : state === 'unknown-item' ? <UnknownItem order={order} check={check} onPick={onPick} />
        : state === 'recognisable' ? <Notice type="warning" title={t('promptTitle', { item })} lines={meaning} />
        : isNone ? <Notice type="info" title={t('noneRecognisable', { item })} lines={meaning} />
        : <Notice type={isWarnedElsewhere ? 'info' : 'warning'} title={t('checkUnknown', { item })} lines={[...meaning, ...causes, t('checkUnknownHelp')]} />}
      {!prompt && <NewerThanOffered candidates={others.filter(it => it.recognisable)} {...showing} />}
      {check.kidney && <Results results={check.kidney} title="labKidney" empty="labNoKidney" />}
      {!isUnknown && <DoubtWarning title={t('checkMissing')} lines={causes} />}
      {!!others.length && (
        <div className="stack tight">
          <h3>{t('relatedStudies')}</h3>
          <Candidates candidates={others} {...showing} />
        </div>
      )}
    </>
  );
}

function UnknownItem({ order, check: { suggestions, candidates }, onPick }: { order: string; check: Check; onPick: (item: Item) => void }) {
  const { t } = useText();
  const { nameOf } = useNames();
  return (
    <>
      <Notice type="warning" title={t(candidates.length ? 'unclearItem' : 'unknownItem')} lines={[order, t(suggestions.length ? 'chooseSuggestion' : 'chooseFromCatalogue')]} />
      {!!suggestions.length && (
        <div className="row">
          {suggestions.map(item => <Button key={item.code} className="wrapping" onClick={() => onPick(item)}>{nameOf(item)}</Button>)}
        </div>
      )}
    </>
  );
}
