// Reports requests for attributes and images that have failed. OHIF would wait for ever, or leave out what it lacks.
import { causeOf, type Failure, messageIn } from '../src/api/image_failure';
import { LIGHT_TEXT } from '../src/i18n/light';
import { createBanner, detailLine, type Notice, reloadLink, setCover, showBanner } from './notices';
import { create, onTurn, parameter, say } from './page';
import { allPanes, hasPanes } from './panes';
import { onRequest } from './requests';
import { hasStarted, ohif } from './services';

const REFRESH_MS = 200;
const SEARCH = /\/studies(\?|$)/;
const CONTENT = /\/studies\/[^/]+\//;
const ATTRIBUTES = /\/(series|metadata)(\?|$)/;

/** By address. One stays until the same request succeeds, or the study is left. */
const failures = new Map<string, Failure>();
/** The requests of this opening that have not ended, with their addresses. */
const pending = new Map<XMLHttpRequest, string>();
let openedAddress = '';
let openedStudies = '';

const isNotFound = () => window.location.pathname.includes('/notfound');

/** A failed search for other studies takes nothing from this one, unless OHIF gives up over it. */
const relevantFailures = () => [...failures].filter(([address]) => isNotFound() || !SEARCH.test(address)).map(([, failure]) => failure);

export const hasFailures = () => relevantFailures().length > 0;

function forget() {
  failures.clear();
  pending.clear();
}

/** OHIF's own links change the study without a reload. It drops the address when it cannot open one. */
function followAddress() {
  if (isNotFound()) return;
  const studies = parameter('StudyInstanceUIDs').join();
  if (studies !== openedStudies) forget();
  openedStudies = studies;
  openedAddress = window.location.href;
}

function watch(request: XMLHttpRequest, address: string) {
  followAddress();
  pending.set(request, address);
  request.addEventListener('readystatechange', () => {
    // OHIF asks for JSON or bytes, which would lose the node's message.
    if (request.readyState === XMLHttpRequest.HEADERS_RECEIVED && request.status >= 400) request.responseType = 'text';
  });
  request.addEventListener('abort', () => pending.delete(request));
  request.addEventListener('loadend', () => {
    if (!pending.delete(request)) return;
    const { status } = request;
    if (status >= 200 && status < 300) return void failures.delete(address);
    const body = request.responseType === 'text' ? request.responseText : '';
    failures.set(address, { status, message: messageIn(request.getResponseHeader('Content-Type'), body) });
  });
}

function noticeOf(all: Failure[], heading: string): Notice {
  const failure = all.find(candidate => candidate.message) ?? all[0]!;
  const [english, chinese] = LIGHT_TEXT[causeOf(failure)];
  return { heading, text: say(chinese, english), detail: failure.message, address: openedAddress };
}

/** Whether there is no series to turn to, and none on its way. */
function hasNothingToShow() {
  if (isNotFound()) return true;
  const isLoading = [...pending.values()].some(address => ATTRIBUTES.test(address));
  return !isLoading && hasStarted() && !ohif.services.displaySetService.getActiveDisplaySets().length;
}

export function reportFailures() {
  const UNOPENED = say('影像未能打开', 'The images cannot be opened');
  const INCOMPLETE = say('检查不完整：部分序列或图像未能加载', 'Incomplete study: some series or images could not be loaded');
  const banner = createBanner('tessera-failure', 'alert');
  let drawn = '';

  function drawBanner(notice: Notice) {
    if (drawn !== JSON.stringify(notice)) {
      drawn = JSON.stringify(notice);
      const text = create('p', { textContent: `${notice.heading}\n${notice.text}` });
      banner.replaceChildren(text, reloadLink(notice.address), detailLine(notice.detail));
    }
    showBanner(banner, 'error');
  }

  function update() {
    followAddress();
    const all = relevantFailures();
    const isCovered = all.length > 0 && hasNothingToShow();
    setCover('failure', isCovered ? noticeOf(all, UNOPENED) : undefined);
    if (isCovered || !all.length) return banner.remove();
    const showsImage = hasPanes() && allPanes().some(pane => pane.viewport);
    drawBanner(noticeOf(all, showsImage ? INCOMPLETE : UNOPENED));
  }

  onRequest((request, address, method) => {
    const isWatched = method === 'GET' && (SEARCH.test(address) || CONTENT.test(address));
    if (isWatched) request.addEventListener('loadstart', () => watch(request, address), { once: true });
  });
  onTurn('leave', () => {
    forget();
    update();
  });
  setInterval(update, REFRESH_MS);
}
