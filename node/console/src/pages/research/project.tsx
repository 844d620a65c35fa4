// A project's terms and its state at each hospital, as researchers and privacy officers see them.
import { Card, Descriptions } from 'antd';
import type { ReactNode } from 'react';
import type { Schema } from '../../api/client';
import { useSiteNames } from '../../api/sites';
import { People } from '../../components/people';
import { DataTable } from '../../components/table';
import { formatMinute } from '../../format';
import { type TextKey, useText } from '../../i18n';

export type Project = Schema['ResearchProject'];

export const PAGE_POLL_MS = 3000;
export const pathOf = ({ id }: Project) => ({ params: { path: { id } } });

export function CriteriaText({ of: it }: { of: Schema['ResearchCriteria'] }) {
  const { t, term } = useText();
  const bound = (label: TextKey, value?: number | null) => value && `${t(label)} ${value}`;
  const parts = [
    it.modality, it.region && term('researchRegion', it.region), it.sex && term('sex', it.sex),
    bound('researchAgeFrom', it.age_from), bound('researchAgeUntil', it.age_until),
    bound('researchYearFrom', it.year_from), bound('researchYearUntil', it.year_until),
  ];
  return parts.filter(Boolean).join(' · ') || t('researchAny');
}

export function ProjectCard({ project, children }: { project: Project; children: ReactNode }) {
  const { t, term } = useText();
  // A project gives only its hospital's name, which may be ambiguous.
  const [site, namesake] = useSiteNames().sites.filter(it => it.name === project.site_name);
  const facts: [TextKey, ReactNode][] = [
    ['researchPeople', <span>{project.site_name} · {site && !namesake ? <People logins={project.researchers} site={site.id} /> : t('unlistedPerson', { login: project.researchers.join(', ') })}</span>],
    ['researchAim', project.aim],
    ['researchEthics', project.ethics_approval],
    ['researchCriteria', <CriteriaText of={project.criteria} />],
    ['researchMeasurements', t(project.retains_safe_private ? 'researchMeasurementsKept' : 'researchMeasurementsDropped')],
    ['researchLater', t('researchBatches')],
    ['until', formatMinute(project.expires)],
  ];
  return (
    <Card title={project.title}>
      <div className="stack">
        <Descriptions size="small" column={1} items={facts.map(([key, value]) => ({ key, label: t(key), children: value }))} />
        <DataTable
          rows={project.holders}
          columns={[
            ['site', row => row.site_name],
            ['state', row => <>{term('researchStage', row.stage)}<p className="muted prose">{row.note}</p></>],
            ['researchStudies', ({ stage, ready, preparing, is_full }) =>
              stage === 'approved' ? <>{t('researchProgress', { ready, preparing })} {is_full && t('researchFull')}</> : '—'],
          ]}
        />
        {children}
      </div>
    </Card>
  );
}
