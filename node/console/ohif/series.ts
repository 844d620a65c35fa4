// Describes OHIF's series, and offers them in a list that needs no side panel.
import { describe } from '../light/description';
import type { SeriesFacts } from '../light/hanging';
import { seriesLabels } from '../light/labels';
import { imagesOf } from './order';
import { create, parameter, say } from './page';
import type { Pane } from './panes';
import { type DisplaySet, ohif } from './services';

export type Series = SeriesFacts & { set: DisplaySet };

/** By its middle image, as in the node's outline, since a reformatted series may start with a scout. */
function describeSeries(set: DisplaySet): Series {
  const numbered = imagesOf(set).map(image => image.description).sort((one, other) => Number(one.number) - Number(other.number));
  const description = numbered[numbered.length >> 1] ?? describe(set);
  return { ...description, set, images: set.unsupported || set.isDerivedDisplaySet ? 0 : (set.numImageFrames ?? 0) };
}

/** By number. */
export const seriesOf = (study?: string) =>
  ohif.services.displaySetService.getActiveDisplaySets().filter(it => it.StudyInstanceUID === study).sort((a, b) => a.SeriesNumber - b.SeriesNumber).map(describeSeries);

function option(series: Series, at: number, all: Series[]) {
  const { set, modality, name, images } = series;
  const size = ['SR', 'DOC'].includes(modality) ? say('报告', 'report') : images && say(`${images} 幅`, images > 1 ? `${images} images` : '1 image');
  const label = [`${at + 1}/${all.length}`, name ?? modality, ...seriesLabels([series]), size].filter(Boolean).join(' · ');
  return create('option', { label, value: set.displaySetInstanceUID, disabled: !!set.unsupported });
}

function group(study: string) {
  const series = seriesOf(study);
  const { StudyDate, StudyDescription } = series[0]?.set.instance ?? {};
  const element = create('optgroup', { label: [StudyDate?.replace(/^(\d{4})(\d\d)/, '$1-$2-'), StudyDescription].join(' ') });
  element.append(...series.map(option));
  return element;
}

/** Adds a list that puts a series into the active pane, and returns the function that updates it. */
export function seriesPicker(parent: HTMLElement) {
  const select = parent.appendChild(create('select', { title: say('选择序列', 'Choose a series') }));
  select.setAttribute('aria-label', select.title);
  let listed = '';
  select.onchange = () => {
    const { hangingProtocolService, viewportGridService, uiNotificationService } = ohif.services;
    try {
      const viewportsToUpdate = hangingProtocolService.getViewportsRequireUpdate(viewportGridService.getActiveViewportId(), select.value);
      ohif.commandsManager.run('setDisplaySetsForViewports', { viewportsToUpdate });
    } catch {
      uiNotificationService.show({ message: say('该序列不能重建，请先点击“二维”。', 'This series cannot be reconstructed. Choose 2D first.') });
    }
    // The arrow keys belong to the images.
    select.blur();
  };
  return (pane?: Pane) => {
    const sets = ohif.services.displaySetService.getActiveDisplaySets();
    const [current, shown] = [sets.map(it => [it.displaySetInstanceUID, it.numImageFrames]).join(), pane?.series?.displaySetInstanceUID ?? ''];
    if (current !== listed) select.replaceChildren(...[...new Set([...parameter('StudyInstanceUIDs'), ...sets.map(it => it.StudyInstanceUID)])].map(group));
    listed = current;
    if (select.value !== shown) select.value = shown;
  };
}
