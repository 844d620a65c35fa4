// Names the study on each pane of a comparison, warns if they show different sides, and withholds an unchecked prior.
import { sideWarning } from '../light/labels';
import { config } from './config';
import { placeIn } from './order';
import { addStyle, create, frame, isChinese, isReading, onTurn } from './page';
import { allPanes, drawnImageId, onDrawn, PANE } from './panes';
import { relyOn } from './patch';
import { type DisplaySet, type Instance, ohif } from './services';

const dateOf = ({ StudyDate = '' }: Instance) => StudyDate.replace(/^(\d{4})(\d\d)/, '$1-$2-');

/** A study's date and time, and whether it is older than another one that is open. */
function studyCaption(instance: Instance, sets: DisplaySet[]) {
  const [newer, older, undated] = isChinese ? ['较新', '既往', '日期不详'] : ['Newer', 'Prior', 'No date'];
  const time = (it?: Instance) => `${it?.StudyDate}${it?.StudyTime ?? ''}`;
  if (!instance.StudyDate) return { text: undated, isOlder: false };
  const others = sets.filter(it => it.StudyInstanceUID !== instance.StudyInstanceUID && it.numImageFrames && it.instance?.StudyDate).map(it => time(it.instance));
  const isOlder = others.some(it => it > time(instance));
  const age = isOlder ? older : others.some(it => it < time(instance)) && newer;
  const parts = [age, dateOf(instance), /^(\d\d):?(\d\d)/.exec(instance.StudyTime ?? '')?.slice(1).join(':')];
  return { text: parts.filter(Boolean).join(' '), isOlder };
}

/** Of several panes of each study, it is enough that two show the same side. */
function currentWarning() {
  const images = allPanes().flatMap(({ series, viewport }) => placeIn(series, drawnImageId(viewport)) ?? []);
  const study = images[0]?.instance.StudyInstanceUID;
  const own = images.filter(image => image.instance.StudyInstanceUID === study);
  const others = images.filter(image => !own.includes(image));
  const warnings = own.flatMap(one => others.map(other => sideWarning(one.description, other.description, [dateOf(one.instance), dateOf(other.instance)])));
  return warnings.every(Boolean) ? warnings[0] : undefined;
}

export function warnOfSides() {
  const banner = create('div', { id: 'tessera-sides' });
  banner.setAttribute('role', 'alert');
  addStyle(`
    #tessera-sides { position: fixed; inset: auto 0 calc(var(--mark) + 4px); z-index: 9996; width: fit-content; margin: auto; padding: 5px 20px; border-radius: 6px;
      background: #ffd54a; color: #000; text-align: center; font: 600 18px/26px sans-serif }
    #tessera-sides.certain { background: #c62828; color: #fff }`);
  onDrawn(() => {
    const warning = currentWarning();
    if (!warning) return banner.remove();
    if (banner.textContent !== warning.text) banner.textContent = warning.text;
    banner.classList.toggle('certain', warning.isCertain);
    if (!banner.isConnected) document.documentElement.append(banner);
  });
  onTurn('leave', () => banner.remove());
}

/** While the console's frame says so, only the panes of the address's first study can be seen. */
export function withholdPrior() {
  if (!frame || !isReading) return;
  addStyle(`.withholding :is(${PANE}:not([data-current]), #tessera-sides) { opacity: 0; pointer-events: none }`);
  const follow = () => document.documentElement.classList.toggle('withholding', !!frame?.hasAttribute('data-withholding'));
  follow();
  new MutationObserver(follow).observe(frame, { attributeFilter: ['data-withholding'] });
  onDrawn(viewport => {
    const current = new URLSearchParams(window.location.search).get('StudyInstanceUIDs')?.split(',')[0];
    const series = allPanes().find(pane => pane.id === viewport.id)?.series;
    viewport.element.closest(PANE)?.toggleAttribute('data-current', series?.StudyInstanceUID === current);
  });
}

export function captionStudies() {
  // Otherwise the first drag on the other pane would only select it.
  config.activateViewportBeforeInteraction = false;
  // The captions' room is there from the start, so that the images are drawn once and do not jump.
  const reserve = () => document.documentElement.classList.toggle('comparing', window.location.search.includes('hpCompare'));
  reserve();
  onTurn('open', reserve);
  relyOn('captions', 'safety', '.viewport-wrapper canvas');
  // The reading screen has no height to spare, so there the caption replaces OHIF's date.
  addStyle(isReading ? `
    .viewport-wrapper[data-study] [data-cy=viewport-overlay-top-left] :is([title='检查日期'], [title='Study date']) { visibility: hidden }
    .viewport-wrapper[data-study]::after { content: attr(data-study); position: absolute; top: 26px; left: 4px; padding: 0 6px;
      border-radius: 4px; pointer-events: none; background: #0b4f9e; color: #fff; font: 600 15px/24px sans-serif }
    .viewport-wrapper[data-older]::after { background: #874d00 }` : `
    :where(.comparing) .viewport-wrapper, .viewport-wrapper[data-study] { border-top: 26px solid #0b4f9e }
    .viewport-wrapper[data-study] ~ * [class*='top-[4px]'] { margin-top: 26px }
    .viewport-wrapper[data-older] { border-top-color: #874d00 }
    .viewport-wrapper[data-study]::before {
      content: attr(data-study); position: absolute; inset: -26px 0 auto; text-align: center; color: #fff; font: 600 16px/26px sans-serif }`);
  onDrawn(() => {
    const sets = ohif.services.displaySetService.getActiveDisplaySets();
    if (new Set(sets.map(it => it.StudyInstanceUID)).size < 2) return;
    for (const { id, series } of allPanes()) {
      const pane = ohif.services.cornerstoneViewportService.getCornerstoneViewport(id)?.element.closest<HTMLElement>('.viewport-wrapper');
      if (!pane || !series?.instance) continue;
      const { text, isOlder } = studyCaption(series.instance, sets);
      if (pane.dataset.study !== text) pane.dataset.study = text;
      pane.toggleAttribute('data-older', isOlder);
    }
  });
}
