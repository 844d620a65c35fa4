// What the hospital's viewer and the portal's have in common.
import { correctAreas } from './areas';
import { calibrate } from './calibration';
import { translate } from './chinese';
import { config } from './config';
import { reportFailures } from './failures';
import { adaptMetadata } from './metadata';
import { applyModalityLuts } from './modality_lut';
import { orderSlices } from './order';
import { say } from './page';
import { patch, patches, wrap } from './patch';
import { chooseRenderer } from './processor';
import { showProgress } from './progress';
import { hookRequests, onRequest } from './requests';
import { showScales } from './scale';
import { arrangeScreen } from './screen';
import { adaptSegmentation } from './segments';
import { ohif } from './services';
import { watchSaving } from './session';
import { markSides } from './sides';
import { shareUptakeWindows } from './uptake';

// OHIF's reset would turn a MONOCHROME1 radiograph into its negative.
function keepPolarity() {
  wrap(ohif.cornerstone.StackViewport.prototype, '_resetProperties', (viewport, reset) => {
    reset();
    if (!viewport.initialInvert) return;
    viewport.colormap = undefined;
    viewport.setVOI(viewport.voiRange, { forceRecreateLUTFunction: true });
  });
}

export function configure() {
  // OHIF reads its language from a cookie.
  document.documentElement.lang = say('zh', 'en-US');
  document.cookie = `i18next=${document.documentElement.lang}; path=/; SameSite=Strict`;
  // OHIF's ONNX runtime reads `__filename` if a style sheet arrives after its script. Without it, the viewer stays black.
  Object.assign(window, { config, __filename: '' });
  config.extensions.push(patches());
  hookRequests();
  [adaptMetadata, adaptSegmentation, watchSaving].forEach(onRequest);
  patch('calibration', 'safety', calibrate);
  patch('order', 'safety', orderSlices);
  patch('Modality LUT', 'safety', applyModalityLuts);
  patch('areas', 'safety', correctAreas);
  patch('polarity', 'safety', keepPolarity);
  patch('uptake', 'safety', shareUptakeWindows);
  chooseRenderer();
  arrangeScreen();
  markSides();
  showScales();
  showProgress();
  reportFailures();
  translate();
}
