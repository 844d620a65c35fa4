// The viewer of the patient portal, where an invited expert sees one study and stores nothing.
import { configure } from './common';
import { config, source } from './config';
import { say } from './page';
import { hasWatermark, showWatermark } from './screen';

configure();

const WATCH_MS = 3000;
const portal = new URL('..', window.location.href);
const api = `${portal.href}api`;
const back = { onClick: () => window.history.back(), style: { color: '#fff', fontSize: '15px' } };
Object.assign(config, { routerBasename: `${portal.pathname}viewer`, showStudyList: false, measurementTrackingMode: 'simplified' });
// The expert is behind a slow line. Frames that JPEG-LS does not suit come as they are stored.
const acceptHeader = ['multipart/related; type=image/jls', 'multipart/related; type=application/octet-stream; transfer-syntax=*'];
Object.assign(source, { wadoUriRoot: api, qidoRoot: api, wadoRoot: api, acceptHeader });
config.whiteLabeling.createLogoComponentFn = react => react.createElement('button', back, say('‹ 返回报告', '‹ Report'));

const read = <Answer>(path: string): Promise<Answer | null> => fetch(`${api}/${path}`).then(answer => (answer.ok ? answer.json() : null)).catch(() => null);
let edition: number | undefined;

// The images leave the screen when the link ends or the study is corrected.
async function watch() {
  const film = await read<{ state: string; edition: number }>('session/state');
  if (!film) return;
  edition ??= film.edition;
  if (film.state !== 'open') return window.location.replace(`${portal.href}#ended`);
  if (film.edition !== edition) return window.location.reload();
  const session = !hasWatermark() && (await read<{ sharing_id: string; hospital: string }>('session'));
  if (session) showWatermark(`GX 共享 ${session.sharing_id} · ${session.hospital}`);
}
watch();
setInterval(watch, WATCH_MS);
