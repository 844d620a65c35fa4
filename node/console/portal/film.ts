// An opened examination: its tabs, summary, reports and download.
import { call, type Report, type Session, type Study } from './api';
import { actionButton, button, card, type Child, el, IS_WECHAT, loaded, muted, show, warning } from './dom';
import { formatAge, formatBytes, formatDate, formatExamination, formatName, formatTime, joined } from './format';
import { imageCount, imagesOf } from './images';
import { followsFindings, isAnswer, isHeaded, isSignedBy, type Section, sectionsOf, withFiles } from './sections';
import { accessLog, ExpertLinks } from './sharing';
import { partsOf } from './tables';
import { t, term, type TextKey } from './text';

type Tab = 'report' | 'images' | 'videos' | 'share' | 'accesses';

/** How a study is reached: by a film, or from the archive. */
interface Setting {
  path: string;
  leave?: () => void;
  back?: () => void;
  isRevised?: boolean;
  /** They follow the reports. */
  cards?: () => Child[];
}

let shownEdition: number | undefined;

export const isOutdated = (edition?: number): boolean => shownEdition !== undefined && shownEdition !== edition;

/** `isRevised` says that it replaces an outdated page. */
export function showFilm(session: Session, leave: () => void, isRevised = false): void {
  shownEdition = undefined;
  const path = `studies/${session.study}`;
  const load = (): Promise<Study> => call('GET', path);
  const draw = (study: Study): Child[] => {
    shownEdition = study.edition;
    showStudy(session, study, { path, leave, isRevised });
    return [];
  };
  show(() => ({ title: 'film', leave, content: [loaded(load, draw)] }));
}

export function showStudy(session: Session, study: Study, { path, leave, back, isRevised, cards }: Setting): void {
  const isExpert = session.role === 'expert';
  const [images, links] = [imagesOf([[path, study]], session.sharing_id), new ExpertLinks(path, study.sends_codes)];
  const tabs: Tab[] = isExpert ? ['report', 'images'] : ['report', 'images', 'share', 'accesses'];
  if (study.videos.length) tabs.splice(2, 0, 'videos');
  const contents: Record<Tab, () => Child[]> = {
    report: () => [
      isRevised && el('p', 'warning', t('revised')),
      isExpert && el('p', 'note', t('expertNote', { time: formatTime(session.expires) })),
      summary(study),
      study.report_withdrawn && el('p', 'warning', t('reportWithdrawn')),
      new Set(study.reports.map(it => it.title + it.time)).size > 1 && muted(t('severalReports')),
      ...withFiles(study.reports).map(({ report, files }) => reportCard(report, files, path, isExpert)),
      !study.reports.length && card(muted(t('noReport'))),
      study.incomplete && el('p', 'warning', t('lacksImages')),
      details(study, !isExpert && !back, () => open('images')),
      study.full_viewer && fullViewer(session.study),
      ...(cards?.() ?? []),
      card(
        el('h2', '', t('originals')),
        muted(t('originalsHelp')),
        download(t('download', { size: formatBytes(study.download_bytes) }), `${path}/media`, isExpert),
      ),
    ],
    images: () => [images()],
    videos: () => study.videos.map(it => video(it, path, joined([study.hospital, t('sharedMark', { id: session.sharing_id })]))),
    share: () => [links.draw()],
    accesses: () => [accessLog(path)],
  };
  function open(tab: Tab): void {
    show(() => ({
      title: 'film',
      leave,
      back,
      content: contents[tab](),
      isFixed: tab === 'images' && !!study.series.length,
      tabs: el('nav', '', ...tabs.map(it => button(t(it), () => open(it), { 'aria-current': String(it === tab) }))),
    }));
  }
  open('report');
}

function fullViewer(study: string): HTMLElement {
  const open = (): void => location.assign(`viewer/viewer?StudyInstanceUIDs=${study}`);
  return card(button(t('fullViewer'), open), muted(t('fullViewerHelp')));
}

function video({ series, uid, description }: Study['videos'][number], path: string, mark: string): HTMLElement {
  const src = `api/${path}/series/${series}/instances/${uid}/bulkdata/7FE00010?accept=video/mp4`;
  const player = el('video', { src, controls: '', playsinline: '', preload: 'none', controlslist: 'nodownload' });
  player.addEventListener('error', () => player.replaceWith(warning(t('unplayable'))));
  return card(el('h2', '', description || t('videos')), player, muted(mark));
}

function factList(facts: [TextKey, string][]): HTMLElement {
  return el('dl', '', ...facts.filter(([, value]) => value).flatMap(([key, value]) => [el('dt', 'muted', t(key)), el('dd', '', value)]));
}

/** It is short, so that the impression follows on a phone's first screen. */
function summary(study: Study): HTMLElement {
  return card(
    el('h2', '', joined([formatName(study.patient_name), term('sex', study.sex), formatAge(study.age)])),
    factList([['examination', formatExamination(study)], ['date', formatDate(study.study_date)], ['hospital', study.hospital]]),
  );
}

function details(study: Study, showsExpiry: boolean, openImages: () => void): Child {
  const count = study.series.reduce((sum, series) => sum + imageCount(series), 0);
  const facts = factList([['accession', study.accession], ['validUntil', showsExpiry ? formatTime(study.film_expires) : '']]);
  const parts = [count > 0 && button(t('showImages', { count }), openImages, { class: 'primary' }), facts.hasChildNodes() && facts];
  return parts.some(Boolean) && card(...parts);
}

function written(text: string): HTMLElement {
  const row = (cells: string[]): HTMLElement => el('tr', '', ...cells.map(it => el('td', '', it)));
  return el('div', 'written', ...partsOf(text).flatMap(({ lines, table }) => [
    !!lines.length && el('p', '', lines.join('\n')),
    !!table.length && el('table', '', el('tbody', '', ...table.map(row))),
  ]));
}

function part(section: Section, all: Section[]): HTMLElement {
  const { kind, text } = section;
  const hasHeading = isHeaded(kind) || followsFindings(section, all);
  return el('div', { 'data-section': kind }, hasHeading && el('h3', '', term('section', kind)), written(text));
}

/** The node sets a report without a file of its own as a PDF. */
function reportCard(report: Report, files: Report[], path: string, isExpert: boolean): HTMLElement {
  const { title, author, time, text } = report;
  const sections = sectionsOf(text ?? '');
  const name = formatName(author);
  const answer = sections.filter(isAnswer);
  const printable = files.length || !text ? files : [report];
  return card(
    muted(joined([title || t('report'), time && t('reportedAt', { time })])),
    !!answer.length && el('div', 'answer stack', ...answer.map(section => part(section, sections))),
    ...sections.filter(section => !isAnswer(section)).map(section => part(section, sections)),
    !isSignedBy(text ?? '', name) && muted(name ? t('writtenBy', { name }) : t('reportWithoutAuthor')),
    ...printable.map(file => download(t('savePdf'), `${path}/reports/${file.uid}`, isExpert, 'link')),
    !printable.length && muted(t('unreadableReport')),
  );
}

function download(label: string, path: string, isExpert: boolean, style = ''): HTMLElement {
  async function save(): Promise<void> {
    // The browser would hide the reason for a refused download.
    await call('GET', path.startsWith('archive/') ? 'archive/session' : 'session');
    el('a', { href: `api/${path}`, download: '' }).click();
  }
  const hint = IS_WECHAT && el('p', 'note', t(isExpert ? 'expertWeChatDownload' : 'weChatDownload'));
  return el('div', 'stack', actionButton(label, save, style), hint);
}
