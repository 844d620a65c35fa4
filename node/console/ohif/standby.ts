// Lets the console load the viewer ahead of time and keep it between studies. The viewer shows what the `data-address` of
// its frame names, and otherwise waits on an empty route.
import { areStudiesUnchanged, leaveStudies } from './arrival';
import { config } from './config';
import { announceTurn, frame, isReading } from './page';
import { hasPanes, PANE } from './panes';
import { wrap } from './patch';
import { onRequest } from './requests';
import { ohif } from './services';

export function standBy() {
  if (!frame?.hasAttribute('data-address')) return;
  const STANDBY = '/viewer-standby';
  /** OHIF keeps the attributes of every study that it has opened. */
  const STUDIES_MAX = 30;
  const STALL_SECONDS = 15;
  let [isStarted, turn, requests] = [false, 0, 0];

  onRequest(request => request.addEventListener('loadstart', () => {
    requests++;
    request.addEventListener('loadend', () => requests--, { once: true });
  }, { once: true }));

  /** OHIF can stop halfway through an opening. Reloads once for an address if it waits for nothing, and no failure is shown. */
  function reloadIfStalled() {
    const [address, ownTurn] = [frame?.getAttribute('data-address') ?? '', turn];
    let idleSeconds = 0;
    const timer = setInterval(() => {
      const isOver = document.querySelector(`${PANE}, #tessera-closed, #tessera-failure`);
      if (isOver || ownTurn !== turn || frame?.getAttribute('data-reloaded') === address) return clearInterval(timer);
      idleSeconds = requests ? 0 : idleSeconds + 1;
      if (idleSeconds < STALL_SECONDS) return;
      frame?.setAttribute('data-reloaded', address);
      window.location.reload();
    }, 1000);
  }

  function navigate(address: string) {
    window.history.replaceState(null, '', address);
    window.dispatchEvent(new PopStateEvent('popstate'));
  }

  async function follow() {
    const [address, ownTurn] = [frame?.getAttribute('data-address'), ++turn];
    announceTurn('leave');
    document.body.style.opacity = '0';
    if (window.location.pathname !== STANDBY) navigate(STANDBY);
    // OHIF leaves a study only once it has drawn the empty route.
    while (hasPanes() && ownTurn === turn) await new Promise(done => setTimeout(done));
    if (ownTurn !== turn) return;
    document.body.style.opacity = '';
    // Signing closes a case's study, which must neither cover the next case nor cost a reload.
    const next = new URLSearchParams(address?.split('?')[1]).get('StudyInstanceUIDs')?.split(',') ?? [];
    if (isReading && leaveStudies(next) > STUDIES_MAX) return window.location.reload();
    // OHIF cannot forget a study's attributes, so it restarts once one has changed.
    if (!(await areStudiesUnchanged())) return window.location.reload();
    if (!address || ownTurn !== turn) return;
    // Each opening is authorised and audited, so nothing may come from a cache.
    ohif.cornerstone.cache.purgeCache();
    ohif.services.uiViewportDialogService.hide();
    navigate(address);
    announceTurn('open');
    reloadIfStalled();
  }

  /** A study that was refused ahead of time may be open to its reader now. */
  function notice(changes: MutationRecord[]) {
    const hasFailed = window.location.pathname.startsWith('/notfound') || document.getElementById('tessera-closed');
    const isShown = frame?.getAttribute('data-reading') === 'shown';
    if ((hasFailed && isShown) || changes.some(it => it.attributeName === 'data-address')) follow();
  }

  /** Draws a blank image, so that the first real one finds its shaders compiled. */
  function warmUp() {
    if (frame?.getAttribute('data-address') || config.useCPURendering) return;
    const { imageLoader, utilities } = ohif.cornerstone;
    const blank = { scalarData: new Int16Array(4), dimensions: [2, 2], spacing: [1, 1], origin: [0, 0, 0], direction: [1, 0, 0, 0, 1, 0, 0, 0, 1] };
    utilities.genericMetadataProvider.add('blank:1', { type: 'generalSeriesModule', metadata: { modality: 'CT' } });
    return utilities.renderToCanvasGPU(document.createElement('canvas'), imageLoader.createAndCacheLocalImage('blank:1', blank));
  }

  const start = () => {
    // Each opening would create seven WebGL contexts, and a browser drops the oldest beyond sixteen.
    ohif.cornerstone.getConfiguration().rendering.webGlContextCount = 1;
    if (frame) new MutationObserver(notice).observe(frame, { attributeFilter: ['data-address', 'data-reading'] });
    follow();
    const { loadedModes, peerImport } = ohif.extensionManager.appConfig;
    const extensions = loadedModes.find(mode => mode.routeName === 'viewer')?.extensions ?? {};
    Promise.allSettled(Object.keys(extensions).map(peerImport)).then(warmUp).catch(console.warn);
  };

  function Standby() {
    if (!isStarted) setTimeout(start);
    isStarted = true;
    return null;
  }

  // The browser's history and the way back belong to the console.
  wrap(window.history, 'pushState', (history, _, ...values) => history.replaceState(...values));
  Object.assign(config, { showStudyList: false, whiteLabeling: { createLogoComponentFn: () => ' ' } });
  config.customizationService.push({ 'routes.customRoutes': { routes: { $push: [{ path: STANDBY, children: Standby }] } } });
  window.history.replaceState(null, '', STANDBY);
}
