// Says how far an opening has come. OHIF's page is black until it has started, and a pane until its image has arrived.
import { hasFailures } from './failures';
import { addStyle, create, frame, parameter, say } from './page';
import { allPanes, hasPanes } from './panes';
import { onRequest } from './requests';
import { hasStarted } from './services';

const REFRESH_MS = 200;
/** A quick opening ends before it appears. */
const STYLE = `
  #tessera-progress { position: fixed; top: 50%; left: 50%; z-index: 9997; display: grid; gap: 10px; justify-items: center; padding: 16px 24px;
    border-radius: 8px; transform: translate(-50%, -50%); pointer-events: none; background: #14191e; color: #fff; font: 16px/22px sans-serif;
    animation: tessera-delay 0.3s }
  #tessera-progress progress { width: 260px; accent-color: #5acce6 }
  @keyframes tessera-delay { from, to { opacity: 0 } }`;

interface Step {
  text: string;
  /** From 0 to 1, if it is known. */
  done?: number;
}

/** The requests of one kind since all of them last ended. */
class Requests {
  sent = 0;
  ended = 0;
  bytes = 0;

  get arePending() {
    return this.ended < this.sent;
  }

  add(request: XMLHttpRequest) {
    if (!this.arePending) Object.assign(this, { sent: 0, ended: 0, bytes: 0 });
    let counted = 0;
    this.sent++;
    request.addEventListener('progress', ({ loaded }) => {
      this.bytes += loaded - counted;
      counted = loaded;
    });
    request.addEventListener('loadend', () => this.ended++, { once: true });
  }
}

function isOpening() {
  if (document.getElementById('tessera-closed') || window.location.pathname.includes('/notfound')) return false;
  return frame?.hasAttribute('data-address') ? !!frame.getAttribute('data-address') : parameter('StudyInstanceUIDs').length > 0;
}

function currentStep(series: Requests, frames: Requests): Step | undefined {
  if (!isOpening()) return undefined;
  if (!hasStarted()) return { text: say('正在启动阅片器…', 'Starting the viewer…') };
  const panes = hasPanes() ? allPanes() : [];
  const lacksImage = panes.some(pane => pane.series?.numImageFrames && !pane.viewport);
  if (lacksImage && frames.arePending) {
    const received = frames.bytes ? ` ${(frames.bytes / 1e6).toFixed(1)} MB` : '';
    return { text: say('正在加载图像…', 'Loading the images…') + received };
  }
  if (panes.some(pane => pane.series)) return undefined;
  const { sent, ended } = series;
  if (series.arePending) return { text: say(`正在读取序列（${ended}/${sent}）…`, `Reading the series (${ended} of ${sent})…`), done: ended / sent || undefined };
  return panes.length || hasFailures() ? undefined : { text: say('正在打开检查…', 'Opening the study…') };
}

export function showProgress() {
  const series = new Requests();
  const frames = new Requests();
  const label = create('span');
  const bar = create('progress');
  const box = create('div', { id: 'tessera-progress' });
  box.setAttribute('role', 'status');
  bar.setAttribute('aria-hidden', 'true');
  box.append(label, bar);
  addStyle(STYLE);
  onRequest((request, address) => {
    const kind = address.endsWith('/metadata') ? series : address.includes('/frames/') && frames;
    if (kind) request.addEventListener('loadstart', () => kind.add(request), { once: true });
  });

  function update() {
    const step = currentStep(series, frames);
    if (!step) return box.remove();
    if (label.textContent !== step.text) label.textContent = step.text;
    if (step.done === undefined) bar.removeAttribute('value');
    else bar.value = step.done;
    if (!box.isConnected) document.documentElement.append(box);
  }
  update();
  setInterval(update, REFRESH_MS);
}
