// The regulator's overview of an area and month. A hospital sees its own rows.
import { useQueryClient } from '@tanstack/react-query';
import { Button, Descriptions } from 'antd';
import { Fragment, useEffect } from 'react';
import { useAbilities } from '../../abilities';
import type { Schema } from '../../api/client';
import { formatMinute } from '../../format';
import { useText } from '../../i18n';
import { Findings } from './findings';
import './page.css';
import { Basis } from './provenance';
import { Question } from './question';
import { Previews } from './reports';
import { Selected, Selection, useOverview } from './selection';

export function Oversight() {
  return <Selected page="oversight"><Answers /></Selected>;
}

function Answers() {
  const { t, language } = useText();
  const client = useQueryClient();
  const { overview: { regulator, total, sites, questions }, address } = useOverview();
  useEffect(() => void window.scrollTo(0, 0), [total.area]);
  return (
    <div className="stack">
      <div className="stack tight">
        <Selection>
          <Button onClick={() => client.refetchQueries({ queryKey: ['oversight'] })}>{t('refresh')}</Button>
          {regulator && <Button href={address({ to: 'monthly-reports' })}>{t('monthlyNew')}</Button>}
        </Selection>
        <Basis />
        {sites.length === 1 && sites.map(it => <SiteFacts key={it.site} {...it} />)}
        {!regulator && <OwnRows />}
        <div className="row facts">
          {questions.map(({ code, name }) => (
            <button key={code} type="button" className="as-link" onClick={() => document.getElementById(`question-${code}`)?.scrollIntoView()}>{name[language]}</button>
          ))}
        </div>
      </div>
      <Fragment key={total.area}>
        <Findings />
        {questions.map(it => <Question key={it.code} {...it} />)}
      </Fragment>
    </div>
  );
}

function SiteFacts({ name, code, grade, telephone, stated, departed }: Schema['OversightSite']) {
  const { t } = useText();
  const { regulator } = useOverview().overview;
  const items = [
    { label: t('site'), children: departed ? `${name} · ${t('oversightDeparted')}` : name },
    { label: t('oversightCode'), children: code ?? t('oversightNotListed') },
    { label: t('oversightGrade'), children: grade ?? t('oversightNotListed') },
    { label: t('oversightTelephone'), children: telephone ?? t('oversightNotListed') },
    ...(regulator ? [{ label: t('oversightStated'), children: stated ? formatMinute(stated) : t('oversightNotStated') }] : []),
  ];
  return <Descriptions size="small" items={items} />;
}

function OwnRows() {
  const { t } = useText();
  const { may } = useAbilities();
  const { month } = useOverview().overview;
  return (
    <div className="row">
      <p className="grow">{t('oversightOwn')}</p>
      {may('indicators') && <Button href={`#/repeated-examinations?month=${month}`}>{t('oversightCases')}</Button>}
      <Previews />
    </div>
  );
}
