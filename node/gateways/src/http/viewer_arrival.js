
// Marks a study that has not arrived completely. The node is asked about each study whose series the viewer has listed.
function tesseraArrivalBanner() {
  const banner = document.createElement('div');
  banner.id = 'tessera-arrival';
  banner.setAttribute('role', 'status');
  banner.style.cssText = `position: fixed; bottom: 40px; left: 50%; transform: translateX(-50%); z-index: 2147483647;
    width: max-content; max-width: 90vw; padding: 6px 14px; border-radius: 6px; pointer-events: none;
    text-align: center; white-space: pre-line; font: 600 14px/1.4 sans-serif`;
  /** @type {Record<string, (count: string) => string>} */
  const texts = {
    arriving: count => `检查不完整：正在传输，已收到 ${count} 幅图像\nIncomplete study: ${count} images have arrived`,
    interrupted: count =>
      `检查不完整：传输已中断，已收到 ${count} 幅图像\nIncomplete study: the transfer was interrupted at ${count} images`,
    closed: () => '调阅权限已终止，不能再读取图像\nAccess to this study has ended',
  };
  const statuses = new Map();
  let page = window.location.search;
  let isPolling = false;

  function show() {
    const marked = [...statuses.values()].filter(status => status.state in texts);
    if (!marked.length) return banner.remove();
    const isArriving = marked.every(status => status.state === 'arriving');
    Object.assign(banner.style, isArriving ? { background: '#ffd54a', color: '#000' } : { background: '#c62828', color: '#fff' });
    banner.textContent = marked.map(it => texts[it.state](`${it.objects_here}/${it.objects_total}`)).join('\n');
    document.documentElement.append(banner);
  }

  function forgetOtherPages() {
    if (page !== window.location.search) statuses.clear();
    page = window.location.search;
  }

  /** @param {string} study */
  async function ask(study) {
    const status = await fetch(`/dicom-web/studies/${study}/arrival`, { headers: { 'Tessera-Background': '1' } })
      .then(answer => (answer.ok ? answer.json() : null))
      .catch(() => null);
    const last = statuses.get(study);
    if (!last) return;
    // A marked study loses its mark only by becoming complete.
    if (status && (status.state !== 'absent' || !(last.state in texts))) statuses.set(study, status);
    else if (status) last.state = 'closed';
    else if (last.state === 'arriving') last.state = 'interrupted';
  }

  async function poll() {
    if (isPolling) return;
    isPolling = true;
    forgetOtherPages();
    await Promise.all([...statuses].filter(([, status]) => status.state !== 'complete').map(([study]) => ask(study)));
    show();
    isPolling = false;
  }

  const open = XMLHttpRequest.prototype.open;
  /** @param {unknown[]} options The method, the address and the rest. */
  XMLHttpRequest.prototype.open = function (...options) {
    const study = /\/dicom-web\/studies\/([\d.]+)\/series(\?|$)/.exec(String(options[1]))?.[1];
    if (study) {
      forgetOtherPages();
      if (!(statuses.get(study)?.state in texts)) statuses.set(study, {});
      this.addEventListener('loadend', () => ask(study).then(show));
    }
    Reflect.apply(open, this, options);
  };
  setInterval(poll, 1000);
}
tesseraArrivalBanner();
