// The header, and the pages that the user's permissions allow.
import { useMutation } from '@tanstack/react-query';
import { Button, Dropdown, Menu } from 'antd';
import type { ComponentType } from 'react';
import { useAbilities } from './abilities';
import { api, call, type Schema } from './api/client';
import { Boundary } from './components/boundary';
import { Failure, Notice } from './components/feedback';
import { LanguageSwitch } from './components/language_switch';
import { Watermark } from './components/watermark';
import { type TextKey, useText } from './i18n';
import { Account } from './pages/account';
import { Devices } from './pages/admin/devices';
import { HealthNotice } from './pages/admin/findings';
import { Health } from './pages/admin/health';
import { Hl7Feed } from './pages/admin/hl7';
import { Members } from './pages/admin/members';
import { Quarantine } from './pages/admin/quarantine';
import { Tokens } from './pages/admin/tokens';
import { Users } from './pages/admin/users';
import { Algorithms } from './pages/algorithms/page';
import { AlgorithmResults } from './pages/algorithms/results';
import { Audit } from './pages/audit';
import { Retention } from './pages/retention';
import { Reviews, UnreviewedCount } from './pages/break_glass/reviews';
import { Mapping } from './pages/catalogue/mapping';
import { Catalogue } from './pages/catalogue/page';
import { endAlarm } from './pages/consultation/alarm';
import { CriticalBanner, RequestedCount, WorklistCount } from './pages/consultation/banner';
import { useDraftGuard } from './pages/consultation/draft';
import { Requested, Worklist } from './pages/consultation/lists';
import { CasePage } from './pages/consultation/page';
import { Stage } from './pages/consultation/stage';
import { CopyReview } from './pages/copy_review';
import { Consents } from './pages/desk/consents';
import { Encounters } from './pages/desk/encounters';
import { Crosswalk } from './pages/desk/crosswalk';
import { Identity } from './pages/desk/identity';
import { Directory } from './pages/directory/page';
import { Experts } from './pages/experts/page';
import { Films } from './pages/films/page';
import { Indicators } from './pages/indicators/page';
import { Oversight } from './pages/oversight/page';
import { MonthlyReports } from './pages/oversight/reports';
import { forgetPatient } from './pages/patients/current';
import { Patients } from './pages/patients/search';
import { PeerReview } from './pages/peer_review/page';
import { Policies } from './pages/policies/page';
import { Quality } from './pages/quality/page';
import { Reception } from './pages/reception/page';
import { AlertCount, Alerts } from './pages/recognition/alerts';
import { PromptPage } from './pages/recognition/page';
import { ReferralCount, Referrals } from './pages/referrals/list';
import { ReferralPage } from './pages/referrals/page';
import { Repeats } from './pages/repeats/page';
import { ApplicationCount, ResearchApproval } from './pages/research/approval';
import { RecallCount, Research } from './pages/research/page';
import { BulkExports, PendingExportCount } from './pages/security/bulk_exports';
import { Controls } from './pages/security/controls';
import { Sensitivity } from './pages/sensitivity/page';
import { Setup } from './pages/setup/page';
import { Statistics } from './pages/statistics/overview';
import { Storage } from './pages/storage/page';
import { Transfers } from './pages/transfers';
import { Teaching } from './pages/teaching/page';
import { Captures } from './pages/upload/captures';
import { Upload } from './pages/upload/page';
import { useRoute } from './route';
import { useSession } from './session/state';

interface Page {
  /** Both the route and the title. */
  id: TextKey;
  permission: Schema['Permission'];
  /** Another permission that opens a part of the page. */
  alternative?: Schema['Permission'];
  View: ComponentType;
  /** Shown beside the title in the navigation. */
  Count?: ComponentType;
  showsPatients?: boolean;
  needsHospital?: boolean;
  needsObserver?: boolean;
}

const ACCOUNT: Page = { id: 'account', permission: 'own-account', View: Account };
/** Reached by `recognition/ID`. A user who may not decide is told so there. */
const PROMPT: Page = { id: 'recognition', permission: 'decisions', View: PromptPage, showsPatients: true };
/** Reached by `referral/ID`. */
const REFERRAL: Page = { id: 'referral', permission: 'readings', View: ReferralPage, showsPatients: true };
/** Reached by `consultation/ID`. */
const CASE: Page = { id: 'consultation', permission: 'consultations', View: CasePage, showsPatients: true };
const PAGES: Page[] = [
  { id: 'patients', permission: 'patients', View: Patients, showsPatients: true },
  { id: 'worklist', permission: 'readings', View: Worklist, Count: WorklistCount, showsPatients: true, needsHospital: true },
  { id: 'consultations', permission: 'consultations', View: Requested, Count: RequestedCount, showsPatients: true, needsHospital: true },
  { id: 'alerts', permission: 'decisions', View: Alerts, Count: AlertCount, showsPatients: true, needsHospital: true },
  { id: 'referrals', permission: 'readings', View: Referrals, Count: ReferralCount, showsPatients: true, needsHospital: true },
  { id: 'consents', permission: 'consents', View: Consents, showsPatients: true },
  { id: 'reception', permission: 'consents', View: Reception, showsPatients: true, needsHospital: true },
  { id: 'encounters', permission: 'encounters', View: Encounters, showsPatients: true },
  { id: 'quality', permission: 'quality', View: Quality, showsPatients: true, needsHospital: true },
  { id: 'peer-review', permission: 'peer-review', View: PeerReview, showsPatients: true, needsHospital: true },
  { id: 'films', permission: 'films', View: Films, showsPatients: true, needsHospital: true },
  { id: 'identity', permission: 'desk', View: Identity, showsPatients: true },
  { id: 'crosswalk', permission: 'desk', View: Crosswalk, showsPatients: true },
  { id: 'image-upload', permission: 'upload', View: Upload, showsPatients: true, needsHospital: true },
  { id: 'captures', permission: 'upload', View: Captures, showsPatients: true, needsHospital: true },
  { id: 'transfers', permission: 'images', View: Transfers, showsPatients: true, needsHospital: true },
  { id: 'algorithm-results', permission: 'readings', View: AlgorithmResults, showsPatients: true, needsHospital: true },
  { id: 'teaching', permission: 'readings', View: Teaching, showsPatients: true, needsHospital: true },
  { id: 'health', permission: 'administration', View: Health },
  { id: 'setup', permission: 'administration', View: Setup },
  { id: 'storage', permission: 'administration', View: Storage },
  { id: 'audit', permission: 'audit', View: Audit, showsPatients: true },
  { id: 'reviews', permission: 'audit', View: Reviews, Count: UnreviewedCount, showsPatients: true },
  { id: 'retention', permission: 'audit', View: Retention, showsPatients: true },
  { id: 'security', permission: 'controls', View: Controls },
  { id: 'bulk-exports', permission: 'controls', View: BulkExports, Count: PendingExportCount },
  { id: 'members', permission: 'administration', View: Members },
  { id: 'devices', permission: 'administration', View: Devices, needsHospital: true },
  { id: 'users', permission: 'security', View: Users },
  { id: 'tokens', permission: 'security', View: Tokens },
  { id: 'quarantine', permission: 'administration', View: Quarantine, showsPatients: true },
  { id: 'hl7', permission: 'administration', View: Hl7Feed, showsPatients: true, needsHospital: true },
  { id: 'algorithms', permission: 'policies', View: Algorithms, needsHospital: true },
  { id: 'sensitivity', permission: 'sensitivity', View: Sensitivity, showsPatients: true },
  { id: 'research', permission: 'research', View: Research, Count: RecallCount, showsPatients: true, needsHospital: true },
  { id: 'research-approval', permission: 'research-approval', View: ResearchApproval, Count: ApplicationCount, needsHospital: true },
  { id: 'oversight', permission: 'indicators', View: Oversight, needsHospital: true },
  { id: 'oversight', permission: 'statistics', View: Oversight, needsObserver: true },
  { id: 'monthly-reports', permission: 'statistics', View: MonthlyReports, needsObserver: true },
  { id: 'statistics', permission: 'statistics', View: Statistics },
  { id: 'indicators', permission: 'indicators', View: Indicators },
  { id: 'repeated-examinations', permission: 'indicators', alternative: 'grading', View: Repeats, showsPatients: true, needsHospital: true },
  { id: 'policies', permission: 'policies', View: Policies },
  { id: 'copy-review', permission: 'copy-review', View: CopyReview, showsPatients: true, needsHospital: true },
  { id: 'mapping', permission: 'mapping', View: Mapping, needsHospital: true },
  { id: 'catalogue', permission: 'catalogue', View: Catalogue },
  { id: 'experts', permission: 'catalogue', View: Experts },
  { id: 'directory', permission: 'catalogue', View: Directory },
];
/** More pages than this get a row of their own. */
const INLINE_PAGES_MAX = 5;

export function Shell() {
  const { t } = useText();
  const { session, site_name, is_observer, is_restricted } = useSession();
  const route = useRoute();
  const { may } = useAbilities();
  useDraftGuard();
  const suitsNode = (page: Page) => !(is_observer ? page.needsHospital : page.needsObserver);
  const pages = PAGES.filter(page => [page.permission, page.alternative].some(it => it && may(it)) && suitsNode(page));
  const named = /^\w+\/\w+$/.test(route) ? [PROMPT, CASE, REFERRAL].find(({ id }) => route.startsWith(`${id}/`)) : [...pages, ACCOUNT].find(({ id }) => id === route.split('?')[0]);
  const page = named ?? pages[0] ?? ACCOUNT;
  const link = ({ id, Count }: Page) => ({ key: id, label: <a href={`#/${id}`}>{t(id)}{Count && <Boundary fallback=" ?"><Count /></Boundary>}</a> });
  // Loading the page again discards everything that it holds.
  const signOut = useMutation({
    onMutate: forgetPatient,
    mutationFn: () => call(api.DELETE('/session')),
    onSuccess() {
      endAlarm();
      window.location.replace('/console/');
    },
  });
  const userMenu = [link(ACCOUNT), { key: 'out', label: t('signOut'), onClick: () => signOut.mutate() }];
  return (
    <>
      <header className={pages.length > INLINE_PAGES_MAX ? 'two-rows' : undefined}>
        <span className="brand">Tessera</span>
        <span className="site muted">{site_name}</span>
        <nav><Menu mode="horizontal" selectedKeys={[page.id]} items={pages.map(link)} /></nav>
        <LanguageSwitch />
        <Dropdown trigger={['click']} menu={{ items: userMenu }}>
          <Button aria-haspopup="menu">{session.user.display_name || session.user.name}</Button>
        </Dropdown>
      </header>
      <Boundary resetOn={route}><CriticalBanner hasWatermark={page.showsPatients} /></Boundary>
      <main className="stack">
        <Failure error={signOut.error} />
        {is_restricted && <Notice type="warning" title={t('restrictedMode')} />}
        {may('administration') && page.id !== 'health' && <Boundary><HealthNotice /></Boundary>}
        <h1>{t(page.id)}</h1>
        {/* Each route gets a new element, so nothing of one patient's page can remain on another's. */}
        <div key={named ? route : page.id} className="route"><Boundary><page.View /></Boundary></div>
        <Boundary resetOn={route}><Stage /></Boundary>
      </main>
      {page.showsPatients && <Watermark />}
    </>
  );
}
