// Watches the studies that the viewer has opened: covers a closed one, and marks an incomplete one.
import { type Closure, CLOSURES_CHANNEL } from '../src/api/viewer_messages';
import { hasFailures } from './failures';
import { createBanner, setCover, showBanner } from './notices';
import { parameter, say, type Wording } from './page';
import { onRequest } from './requests';

/** The node's last answer about a study. */
interface Study {
  uid: string;
  state: string;
  stamp?: string;
  reason?: string;
  objects_here?: number;
  objects_total?: number;
  lacks_images?: boolean;
  deleted_in_pacs?: boolean;
  outgrown?: boolean;
  unconfirmed_since?: string;
  isAsking?: boolean;
  /** The query of the address under which it was opened. */
  page?: string;
}

const TIMEOUT_MS = 15_000;
/** Those that are watched, and those that were set aside. */
const [studies, left] = [new Map<string, Study>(), new Map<string, Study>()];

// Returns a function that covers the whole viewer and says why, or removes the cover if it gets no reason.
function makeCover() {
  const reasons: Record<string, Wording> & { restricted: Wording } = {
    moved: ['该检查已改归其他患者，请勿用于本患者的诊疗。', 'The study has been moved to another patient. Do not use it for this one.'],
    withdrawn: ['影像所在医院已撤回或更正该检查，请勿依据此前看到的内容诊疗。', 'Its hospital has withdrawn or corrected the study. Do not rely on what you saw.'],
    'in-doubt': ['该检查可能属于他人，正在核对患者身份。', 'The study may belong to another patient, and is under review.'],
    unlinked: ['患者档案的合并或关联已撤销，该检查可能属于他人。', 'A link between patient records was undone, so the study may belong to another patient.'],
    revised: ['部分图像或报告已撤除，或患者信息已更正，请在控制台重新调阅。', 'Images or reports were removed, or patient details corrected. Open the study again from the console.'],
    'report-corrected': ['该检查的报告已更正，请在控制台重新调阅，以更正后的报告为准。', 'A report was corrected. Open the study again from the console, and read the new one.'],
    'report-withdrawn': ['该检查的报告已撤回，或其中的危急值已撤回或经复核否定。请勿再引用其结论，并请在控制台重新调阅。', 'A report was withdrawn, or its critical finding was withdrawn or disputed. Do not rely on its conclusion, and open the study again from the console.'],
    revoked: ['患者已撤回授权或禁止调阅。', 'The patient has withdrawn consent or refused access.'],
    expired: ['本次调阅已失效，请在控制台重新调阅。', 'This copy is no longer valid. Open the study again from the console.'],
    restricted: ['您对该检查的调阅权限已终止。', 'Your access to this study has ended.'],
    'signed-out': ['登录已失效。在控制台重新登录后可继续查看。', 'Your session has ended. Sign in to the console again to continue.'],
    absent: ['本院当前无法显示该检查，请在控制台重新调阅。', 'The study is not available here. Open it again from the console.'],
  };

  /** @param isOther The address does not name the study. */
  return (reason: string | undefined, isOther: boolean, address: string) => {
    if (!reason) return setCover('closure');
    const text = say(...(reasons[reason] ?? reasons.restricted));
    const heading = isOther
      ? say('本窗口打开过的另一项检查已停止显示', 'Another study that was opened in this window is no longer shown')
      : say('影像已停止显示', 'The images are no longer shown');
    setCover('closure', { heading, text, address });
  };
}

// Returns a function that marks the studies that have not arrived completely, or whose state is unknown.
function arrivalBanner() {
  const banner = createBanner('tessera-arrival', 'status');
  const texts: Record<string, (count: string, study: Study) => string> = {
    arriving: count => say(`检查不完整：正在传输，已收到 ${count} 个文件`, `Incomplete study: ${count} files have arrived`),
    interrupted: count =>
      say(`检查不完整：传输已中断，已收到 ${count} 个文件`, `Incomplete study: the transfer was interrupted at ${count} files`),
    lacking: () => say('图像不完整：部分图像尚未收到，阅片时请注意', 'Incomplete study: some images have not been received'),
    deleted: () => say('该检查已在 PACS 中删除，可能已改归其他患者，使用前请核实', 'This study was deleted in the PACS and may have been refiled for another patient. Check before you use it'),
    outgrown: () => say('该检查有新增图像或报告，请重新打开以查看全部内容', 'Images or reports were added to this study; open it again to see all of them'),
    unconfirmed: (_, study) => {
      const since = new Date(study.unconfirmed_since ?? 0).toLocaleString('sv').slice(0, 16);
      return say(`自 ${since} 起未能向影像所在医院再次确认授权，当前显示本院副本`, `Its hospital has not confirmed access since ${since}. This is the copy stored here`);
    },
    unknown: () => say('暂时无法确认该检查是否已被更正或撤回', 'Cannot check whether this study has been corrected or withdrawn'),
  };
  return (statuses: Study[]) => {
    // This mark stays until a reload, because the viewer does not load images that come later.
    const lacking = statuses.filter(it => it.lacks_images).map(it => ({ ...it, state: 'lacking' }));
    const outgrown = statuses.filter(it => it.outgrown).map(it => ({ ...it, state: 'outgrown' }));
    const deleted = statuses.filter(it => it.deleted_in_pacs).map(it => ({ ...it, state: 'deleted' }));
    const unconfirmed = statuses.filter(study => study.unconfirmed_since).map(study => ({ ...study, state: 'unconfirmed' }));
    const marked = [...statuses, ...deleted, ...lacking, ...outgrown, ...unconfirmed].filter(status => status.state in texts);
    if (!marked.length) return banner.remove();
    const isInterrupted = marked.some(status => status.state === 'interrupted');
    banner.textContent = [...new Set(marked.map(it => texts[it.state]?.(`${it.objects_here}/${it.objects_total}`, it)))].join('\n');
    showBanner(banner, isInterrupted ? 'error' : 'warning');
  };
}

/** Asks the node now, so that a viewer that has waited is reused only if every study it knows is still open. */
export async function areStudiesUnchanged() {
  const answers = [...studies.values()].map(async ({ uid, stamp, state, lacks_images }) => {
    if (!stamp || state === 'closed' || lacks_images) return false;
    const options = { headers: { 'Tessera-Background': '1' }, signal: AbortSignal.timeout(TIMEOUT_MS) };
    const status = await fetch(`/dicom-web/studies/${uid}/arrival?stamp=${stamp}`, options).then(it => it.json()).catch(() => null);
    return ['complete', 'arriving'].includes(status?.state) && !status.outgrown;
  });
  return (await Promise.all(answers)).every(Boolean);
}

/**
 * Stops watching all studies but the next ones. One that is opened again is checked against its first stamp.
 * Returns how many were ever set aside.
 */
export function leaveStudies(next: string[]) {
  for (const [uid, study] of studies) if (study.stamp) left.set(uid, study);
  studies.clear();
  for (const [uid, study] of left) if (next.includes(uid)) studies.set(uid, study);
  return left.size;
}

function watched(uid: string) {
  const study = studies.get(uid) ?? left.get(uid) ?? { uid, state: '' };
  studies.set(uid, study);
  return study;
}

// Polls the node about each study that the viewer has opened. OHIF keeps their images until the page is reloaded, and shows
// them again without asking, so a study stays watched and a closed one keeps the viewer covered.
export function watchStudies() {
  const [cover, banner] = [makeCover(), arrivalBanner()];
  let [address, isSignedOut, isInUse] = [new URL(window.location.href), false, false];
  // The console's open histories listen (closures.ts).
  const closures = new BroadcastChannel(CLOSURES_CHANNEL);
  const isNotFound = () => window.location.pathname.startsWith('/notfound');

  /** The studies in the address. OHIF drops them when it cannot open one. */
  function named() {
    if (!isNotFound()) address = new URL(window.location.href);
    return parameter('StudyInstanceUIDs', address.search).filter(uid => /^[\d.]+$/.test(uid));
  }

  function show() {
    const [all, current] = [[...studies.values()], named()];
    const closed = all.filter(it => it.state === 'closed');
    const [own, other] = [closed.find(it => current.includes(it.uid)), closed.find(it => it.stamp)];
    const otherwise = isSignedOut ? 'signed-out' : isNotFound() && !hasFailures() ? 'absent' : undefined;
    cover(own || other ? (own ?? other)?.reason ?? 'restricted' : otherwise, !own && !!other, address.href);
    banner(all.filter(it => it.page === address.search || current.includes(it.uid)));
  }

  async function ask(uid: string) {
    const study = watched(uid);
    const isClosed = study.stamp && study.state === 'closed';
    // The holder's recall may yet explain what the ledger has closed.
    if (study.isAsking || (isClosed && !['revised', 'withdrawn', 'revoked'].includes(study.reason ?? ''))) return;
    // Scrolling through loaded images sends no request, so the poll after it counts as the user's.
    const [headers, abort] = [new Headers(isInUse ? [] : [['Tessera-Background', '1']]), new AbortController()];
    [study.isAsking, isInUse] = [true, false];
    setTimeout(() => abort.abort(), TIMEOUT_MS);
    const path = `/dicom-web/studies/${uid}/arrival${study.stamp ? `?stamp=${study.stamp}` : ''}`;
    const answer = await fetch(path, { headers, signal: abort.signal }).catch(() => null);
    const status: Partial<Study> | null = answer?.ok ? await answer.json().catch(() => null) : null;
    if (status || answer?.status === 401) isSignedOut = !status;
    if (study.stamp && status?.reason) closures.postMessage({ study: uid, reason: status.reason } satisfies Closure);
    // An incomplete study loses its mark only by becoming complete.
    const isIncomplete = ['arriving', 'interrupted'].includes(study.state);
    if (isClosed) study.reason = status?.reason ?? study.reason;
    else if (answer?.status === 403) study.state = 'closed';
    else if (status && !(isIncomplete && status.state === 'absent')) Object.assign(study, { deleted_in_pacs: false, unconfirmed_since: undefined }, status, { stamp: study.stamp ?? status.stamp });
    else if (study.stamp) study.state = isIncomplete ? 'interrupted' : 'unknown';
    study.isAsking = false;
    show();
  }

  function poll() {
    new Set([...named(), ...studies.keys()]).forEach(ask);
    show();
  }

  onRequest((request, path) => {
    const uid = /\/dicom-web\/studies\/([\d.]+)\/series(\?|$)/.exec(path)?.[1];
    if (!uid) return;
    ask(uid);
    watched(uid).page = window.location.search;
    request.addEventListener('loadend', () => studies.has(uid) && ask(uid));
  });
  for (const input of ['pointerdown', 'keydown', 'wheel']) {
    window.addEventListener(input, () => (isInUse = true), { capture: true, passive: true });
  }
  document.addEventListener('visibilitychange', poll);
  setInterval(poll, 1000);
  poll();
}
