// The pages' labels and sentences.
import type { Entry } from '.';
import { ACCESS_TEXT } from './access_text';
import { AI_TEXT } from './algorithms';
import { CONSULTATION_TEXT } from './consultation_text';
import { CRITICAL_TEXT } from './critical';
import { DEVICE_TEXT } from './devices';
import { EDITOR_TEXT } from './editor';
import { READING_SCREEN_TEXT } from './reading';
import { POLICY_TEXT } from './policy_text';
import { FORM_TEXT } from './policy_forms';
import { STAFF_TEXT } from './staff';
import { CROSSWALK_TEXT } from './crosswalk';
import { FILM_TEXT } from './films';
import { GUIDANCE_TEXT } from './guidance';
import { CLOUD_TEXT } from './cloud';
import { ISSUER_TEXT } from './issuers';
import { HARVEST_TEXT } from './harvest';
import { TRANSFER_TEXT } from './transfers';
import { HOME_TEXT } from './home';
import { HL7_TEXT } from './hl7';
import { LAB_TEXT } from './laboratory';
import { MEETING_TEXT } from './meetings';
import { OUTCOME_TEXT } from './reading_quality';
import { REPORT_DATA_TEXT } from './report_data';
import { MERGE_TEXT } from './merges';
import { OVERSIGHT_TEXT } from './oversight';
import { PATIENT_TEXT } from './patient_text';
import { DIRECTORY_TEXT } from './directory';
import { PRIOR_TEXT } from './priors';
import { FOLLOW_UP_TEXT } from './follow_ups';
import { REPEAT_TEXT } from './repeats';
import { RESULT_TEXT } from './results';
import { RESEARCH_TEXT } from './research';
import { COPY_TEXT } from './deidentified';
import { RETENTION_TEXT } from './retention';
import { SECURITY_TEXT } from './security';
import { QUALITY_TEXT } from './quality_text';
import { RECEPTION_TEXT } from './reception';
import { SCREENING_TEXT } from './screening';
import { REFERRAL_TEXT } from './referrals';
import { SLOT_TEXT } from './slots';
import { TEACHING_TEXT } from './teaching';
import { RECOGNITION_TEXT } from './recognition_text';
import { FUNCTIONS_TEXT } from './functions';
import { SETUP_TEXT } from './setup';
import { CLOCK_TEXT } from './clock';
import { STANDBY_TEXT } from './standby';
import { STORAGE_TEXT } from './storage';
import { CAPTURE_TEXT } from './captures';
import { UPLOAD_TEXT } from './upload';
import { LIGHT_TEXT } from './light';
import { VIEWING_TEXT } from './viewing';

export const TEXT = {
  ...CRITICAL_TEXT,
  ...HOME_TEXT,
  ...CLOCK_TEXT,
  ...GUIDANCE_TEXT,
  ...STANDBY_TEXT,
  ...STORAGE_TEXT,
  ...SETUP_TEXT,
  ...FUNCTIONS_TEXT,
  ...CAPTURE_TEXT,
  ...UPLOAD_TEXT,
  ...RECEPTION_TEXT,
  ...SCREENING_TEXT,
  ...REFERRAL_TEXT,
  ...SLOT_TEXT,
  ...TEACHING_TEXT,
  ...LIGHT_TEXT,
  ...VIEWING_TEXT,
  ...FORM_TEXT,
  ...STAFF_TEXT,
  ...CROSSWALK_TEXT,
  // All pages
  required: ['This field is required.', '此项为必填项。'],
  retry: ['Retry', '重试'],
  partFailed: ['This part cannot be shown. Try again, and tell your IT staff if it keeps failing.', '这部分内容无法显示。请重试；如仍不行，请联系信息科。'],
  save: ['Save', '保存'],
  cancel: ['Cancel', '取消'],
  confirm: ['Confirm', '确认'],
  search: ['Search', '查询'],
  more: ['Load more', '加载更多'],
  empty: ['Nothing to show', '暂无记录'],
  truncated: ['The list is incomplete. Narrow the search.', '结果过多，未能全部显示，请缩小查询范围。'],
  exportCsv: ['Export CSV', '导出 CSV'],
  details: ['Technical details', '技术详情'],
  name: ['Name', '名称'],
  state: ['State', '状态'],
  time: ['Time', '时间'],
  reason: ['Reason', '原因'],
  site: ['Hospital', '医院'],
  patient: ['Patient', '患者'],
  study: ['Study', '检查'],
  user: ['User', '用户'],
  role: ['Role', '角色'],
  purpose: ['Purpose', '用途'],
  days: ['Valid for (days)', '有效天数'],
  actions: ['Actions', '操作'],
  detail: ['Detail', '详情'],
  auditNeedsId: [
    'The audit trail cannot be searched by name. Enter a patient ID or an ID number; write an ID without digits as hospital:ISSUER/ID.',
    '审计日志不能按姓名查询，请输入患者号或身份证号。不含数字的患者号请写作“hospital:签发机构/患者号”。',
  ],

  // Sign-in and account
  signIn: ['Sign in', '登录'],
  help: ['Help', '帮助'],
  signOut: ['Sign out', '退出登录'],
  userName: ['User name', '用户名'],
  password: ['Password', '密码'],
  totpCode: ['Authenticator code', '动态验证码'],
  expired: [
    'Your session has ended. Sign in again to continue where you left off.',
    '登录已失效。重新登录后可继续操作，已填写的内容不会丢失。',
  ],
  noAccounts: [
    'This node has no accounts yet. Its operator creates the first one with:',
    '本节点尚未创建账号。请运维人员运行以下命令创建首个账号：',
  ],
  accountsLost: [
    "This node's accounts were lost when its database was rebuilt or restored. Its operator creates a new one with:",
    '本节点的数据库经重建或恢复后，原有账号已丢失。请运维人员运行以下命令重新创建账号：',
  ],
  oidcSignIn: ['Single sign-on', '统一身份认证'],
  orLocalAccount: ['or use a local account', '或使用本地账号'],
  oidcFailed: ['Single sign-on failed. Retry, or ask an administrator.', '统一身份认证失败，请重试或联系管理员。'],
  oidcSignedIn: ['You are signed in. Close this tab to continue in the previous one.', '登录成功。请关闭此标签页，回到原页面继续操作。'],
  signInAgain: ['Sign in again', '重新登录'],
  externalAccount: [
    "Your hospital's sign-in service manages your password, roles and title.",
    '您的密码、角色和职称由医院的统一身份认证系统管理。',
  ],
  externalUser: [
    'Single sign-on replaces the name, roles and title at each sign-in.',
    '该用户每次通过统一身份认证登录时，姓名、角色和职称都会被覆盖。',
  ],
  totpOnExternal: ['Your authenticator is set up. Its code confirms emergency access.', '已绑定验证器，可用动态验证码确认紧急调阅。'],
  totpOffExternal: [
    'Not set up. With an authenticator app, you can confirm emergency access yourself.',
    '尚未启用。绑定验证器后，您可自行确认紧急调阅。',
  ],
  firstPage: ["Open the node's status page", '打开节点状态页'],
  account: ['My account', '我的账号'],
  changePassword: ['Change password', '修改密码'],
  currentPassword: ['Current password', '当前密码'],
  newPassword: ['New password', '新密码'],
  repeatPassword: ['Repeat the new password', '确认新密码'],
  passwordsDiffer: ['The passwords differ.', '两次输入的密码不一致。'],
  passwordRule: ['At least 10 characters.', '至少 10 个字符。'],
  passwordChanged: ['Password changed. Your other sessions have ended.', '密码已修改，其他设备上的登录已失效。'],
  totp: ['Authenticator', '动态验证码'],
  totpOn: ['Signing in requires a code from your authenticator app.', '已启用：登录时需输入动态验证码。'],
  totpOff: [
    'Not set up. An authenticator app protects your account if the password leaks.',
    '尚未启用。启用后，即使密码泄露，他人也无法登录。',
  ],
  totpBegin: ['Set up authenticator', '绑定验证器'],
  totpScan: [
    'Scan the QR code with the app, or type the key. Then enter the code that it shows.',
    '请用验证器应用扫描二维码或输入密钥，再填写应用显示的验证码。',
  ],

  // Patients
  ...PATIENT_TEXT,
  ...PRIOR_TEXT,
  ...FOLLOW_UP_TEXT,
  ...REPEAT_TEXT,
  ...DIRECTORY_TEXT,
  patients: ['Patient imaging', '影像调阅'],
  searchPatient: ['Resident ID, patient ID or name', '身份证号、患者号或姓名'],
  patientId: ['Resident ID or patient ID', '身份证号或患者号'],
  choosePatient: ['Several records have this patient ID. Check the name, sex and birth date, and choose one.', '该患者号下有多份记录，请核对姓名、性别和出生日期后选择。'],
  registeredPatient: ["This hospital's registered patient (includes other hospitals' studies)", '本院登记的患者（可查外院检查）'],
  searchHelp: [
    "An ID finds studies at all hospitals. A name finds this hospital's patients. For a passport, enter passport:COUNTRY/NUMBER.",
    '输入证件号或患者号可查询各医院的检查；按姓名仅查询本院患者。护照请输入 passport:国家代码/号码。',
  ],
  patientName: ['Name', '姓名'],
  localId: ['Patient ID', '患者号'],
  sex: ['Sex', '性别'],
  birthDate: ['Birth date', '出生日期'],
  lastStudy: ['Last study', '最近检查'],
  select: ['Select', '选择'],
  studyCount: ['Studies: {studies} · Hospitals: {sites}', '共 {studies} 项检查 · {sites} 家医院'],
  noStudies: [
    "No studies found. Check the ID, or try another of the patient's IDs.",
    '未找到检查记录。请核对号码，或改用患者的其他证件号查询。',
  ],
  partialHistory: ['Partial history: the federation cannot be searched in full', '仅显示部分检查记录：暂时无法完整查询联盟'],
  partialHistoryHelp: [
    'Studies at this hospital are listed. Those at other hospitals may be missing; search again later.',
    '本院检查已列出，外院检查可能未显示，请稍后重新查询。',
  ],
  missing: ['This list may be incomplete', '检查记录可能不完整'],
  openHeldStudy: ['Show this study', '查看该检查'],
  heldStudiesElsewhere: ['To open one, sign in to the console and search for this patient.', '如需查看，请登录本系统后查询该患者。'],
  heldStudiesHelp: ['Check whose study it is before you use it, and ask the registration desk to decide.', '使用前请核实是否为患者本人的检查，并请登记处尽快核对。'],
  hints: ['Suggestions', '查询建议'],
  namesDisagree: [
    'The names on these studies differ. Some may belong to another person: check before use, and tell the registration desk.',
    '这些检查的患者姓名不一致，部分可能属于他人。请核实后再使用，并告知登记处。',
  ],
  holderLeft: ['Unavailable: its hospital has left the federation.', '无法调阅：检查医院已退出联盟，请直接联系该院。'],
  custodyHelp: [
    "The hospital that recorded this has left. As its custodian, check the patient's ID and keep the signed form.",
    '原登记医院已退出联盟，由本院代管。请核对患者证件，并留存其签字的申请书。',
  ],
  collides: [
    "Cannot be opened: another patient's study here has the same UID. Tell an administrator.",
    '无法调阅：本院另一位患者的检查使用了相同的内部编号，请联系管理员。',
  ],
  linked: ['Linked to this patient by {sites}', '由{sites}关联至该患者'],
  own: ['This hospital', '本院'],
  copyHere: ['Already fetched', '已调取'],
  images: ['Images: {count}', '{count} 幅图像'],
  open: ['Open', '调阅'],
  compare: ['Compare', '对比'],
  compareWith: ['Compare with this', '与此对比'],
  choosePrior: ['Choose the study to show beside it.', '请选择要并排对比的另一项检查。'],
  fetching: ['Fetching from {site}…', '正在从{site}调取影像…'],
  fetched: ['{done} of {total} files', '已接收 {done} / {total} 个文件'],
  notOpened: ['The study was not opened', '未能调阅该检查'],
  refusedBy: ['{site} did not release the study', '{site}未提供该检查'],
  retryIn: ['Retry in about {seconds} s.', '请约 {seconds} 秒后重试。'],
  lastResort: ['If this persists or is urgent, telephone {site}.', '如仍无法调阅或情况紧急，请致电{site}。'],
  codeAndOpen: ['Submit code and open', '提交授权码并调阅'],

  // Consents
  consents: ['Consents', '患者授权'],
  code: ["Patient's consent code", '患者授权码'],
  codeTerms: [
    "Enter the purpose, days and study as printed on the patient's slip.",
    '用途、有效天数和检查范围须与患者的授权凭条一致。',
  ],
  issueCode: ['Issue a code', '开具授权码'],
  enterCode: ['Enter a code', '录入授权码'],
  attest: ['Record consent', '登记现场授权'],
  attestHelp: [
    "Record only what the patient agreed to in person. It covers this hospital's images.",
    '仅在患者本人当面同意后登记，授权范围限于本院影像。',
  ],
  appliesToSite: ['Applies to', '适用医院'],
  toSite: ['Receiving hospital', '被授权医院'],
  slipStudyHelp: ['Only if the slip names one study. If it is not listed, scan the slip’s small code, and select it.', '仅在凭条指定了某次检查时选择。如列表中没有，请扫描凭条上的小二维码，再选中。'],
  allStudies: ['All studies', '全部检查'],
  oneStudy: ['Only this study', '仅限本次检查'],
  allSites: ['All treating hospitals', '所有接诊医院'],
  recordedBy: ['Recorded by', '登记医院'],
  until: ['Valid until', '有效期至'],
  revoke: ['Revoke', '撤销'],
  lift: ['Lift opt-out', '解除禁止'],
  askRevoke: ['Revoke this consent?', '确认撤销该授权？'],
  askLift: ['Lift this opt-out? Access may open again.', '确认解除禁止？解除后外院可能恢复调阅。'],
  recorded: ['Recorded.', '已登记。'],
  revocationRecorded: ['Revoked.', '已撤销。'],
  partlyDone: ['Only partly done', '操作仅部分完成'],
  queued: [
    'Saved here. Other hospitals apply it once the federation confirms it.',
    '已在本院保存，待联盟确认后在其他医院生效。',
  ],
  copiesRemain: [
    'A disconnected hospital can open a copy that it has already fetched until that expires; if it is urgent, call it.',
    '失联医院已调阅的副本在到期前仍可打开，情况紧急请电话通知对方。',
  ],
  deadline: ['In effect at all hospitals by {time} at the latest.', '最迟于 {time} 在所有医院生效。'],
  denialRecorded: [
    'Another hospital recorded this consent, so a denial now overrides it.',
    '该授权由其他医院登记，现已登记禁止调阅以阻止其使用。',
  ],
  slip: ['Consent to share medical images', '医学影像调阅授权凭条'],
  issuedBy: ['Issued by', '开具医院'],
  slipHelp: [
    'Show this slip at the receiving hospital within {days} days. You may withdraw your consent at any time.',
    '请在 {days} 天内向被授权医院出示本凭条。您可随时撤销授权。',
  ],
  print: ['Print', '打印'],

  // Identity
  identity: ['Identity review', '身份核对'],
  issues: ['To review', '待处理'],
  decisions: ['Decisions', '处理记录'],
  noIssues: ['No identities need review.', '没有待核对的患者身份。'],
  date: ['Date', '日期'],
  accept: ['Same person', '确认为同一人'],
  keep: ['Keep with this patient', '保留原归属'],
  correct: ['Correct details', '更正患者信息'],
  move: ['Move to another patient', '转至其他患者'],
  confirmId: ['Confirm the number', '确认证件号'],
  confirmName: ['Confirm a real name', '确认本名'],
  documentName: ['Name on the document', '证件上的姓名'],
  documentNameHelp: ["Only for an adult who was taken for a newborn. Check the patient's own document.", '仅用于因姓名或年龄被误判为新生儿的成人，请核对本人证件。使用母亲证件的新生儿不得确认。'],
  releasesStudies: [
    "Confirming puts every study above ({count}) into this adult's history, where other hospitals find it. If one is the child's, cancel and move it to the child's own patient ID first.",
    '确认后，以上 {count} 项检查将全部计入该成人的历次检查，其他医院也能查到。如其中有患儿的检查，请先取消，将其“转至其他患者”。',
  ],
  holderHasOtherId: [
    "The holder of {number} has another patient ID here: {others}. This patient ID may be the child's own.",
    '证件 {number} 的持有人在本院另有患者号 {others}，当前患者号可能是患儿本人的。',
  ],
  removeParentsNumber: ["Remove the parent's number", '移除家长证件号'],
  parentsNumber: ["The parent's number", '家长的证件号'],
  parentsNumberHelp: [
    "Only if this patient ID and all the studies above are the child's. They stay under it. Correct their name and birth date first if those are the parent's.",
    '仅用于该患者号及以上检查都属于患儿的情况，检查仍保留在该患者号下。如姓名、出生日期仍是家长的，请先“更正患者信息”。',
  ],
  patientIdIsAdults: [
    "This patient ID has other studies or was merged, so it keeps its number. Move the child's studies to the child's own patient ID.",
    '该患者号下还有其他检查，或曾经合并，不能移除证件号。请将患儿的检查“转至其他患者”，填写患儿本人的患者号。',
  ],
  documentId: ['Number on the document (KIND:NUMBER)', '证件上的号码（类型:号码）'],
  rightPatient: ["The right patient's ID", '正确的患者号'],
  issuer: ['Issuer of the ID', '患者号分配机构'],
  moveIssuerHelp: ["If it is empty, a study that was uploaded gets this hospital's, and any other keeps the one that its device sent.", '通常不必填写：导入的光盘或文件使用本院的，其他检查沿用设备发来的。'],
  unchanged: ['Unchanged', '不修改'],
  rewriteHelp: [
    'The original images are kept. Copies at other hospitals close. Text inside images and reports is not changed, and exported files are not recalled.',
    '原始影像将保留，其他医院已调取的副本将失效。图像画面和报告正文中的文字不会改变，已导出的文件也无法收回。',
  ],

  // Administration
  health: ['Health', '运行状态'],
  expiries: ['End dates', '到期事项'],
  expiryValid: ['Valid', '有效'],
  expiryNear: ['Expires soon', '即将到期'],
  expiryPast: ['Expired', '已到期'],
  expiryUnknown: ['Unknown', '未知'],
  renew: ['Renew', '续期'],
  renewalWaits: ['The renewal takes effect once the other hospitals have renewed too.', '其他签约医院也续期后，续签即生效。'],
  healthNotice: ['Problems on this server: {count}', '服务器自检发现 {count} 个问题'],
  healthy: ['Nothing needs attention.', '节点运行正常。'],
  warnings: ['Needs attention', '需要处理'],
  studies: ['Studies', '检查数'],
  objects: ['Files', '文件数'],
  size: ['Size', '数据量'],
  copies: ['Fetched copies', '外院副本'],
  pending: ['Waiting to submit', '待提交记录'],
  federation: ['Federation', '联盟'],
  node: ['Node', '节点'],
  leader: ['Leader', '主节点'],
  ledger: ['Certified / all entries', '已确认 / 全部账本记录'],
  certifiedAt: ['Last certified', '最近确认时间'],
  peers: ['Other nodes', '其他节点'],
  relays: ['Relays', '中继节点'],
  connected: ['Connected', '已连接'],
  disconnected: ['Not connected', '未连接'],
  members: ['Members', '联盟成员'],
  proposals: ['Awaiting approval', '待审批事项'],
  approve: ['Approve', '批准'],
  askApprove: ['Approve this change in the name of this node?', '确认以本节点名义批准该变更？'],
  approvedBy: ['Approved by', '已批准'],
  waitsFor: ['Waiting for', '待批准'],
  protocol: ['Protocol version {version}', '协议版本 {version}'],
  users: ['Users', '用户管理'],
  addUser: ['Add user', '新增用户'],
  edit: ['Edit', '编辑'],
  displayName: ['Full name', '姓名'],
  roles: ['Roles', '角色'],
  title: ['Professional title', '职称'],
  active: ['Active', '正常'],
  disabled: ['Disabled', '已停用'],
  locked: ['Locked', '已锁定'],
  disable: ['Disable the account', '停用账号'],
  unlock: ['Unlock the account', '解除锁定'],
  removeTotp: ['Remove the authenticator', '解绑验证器'],
  tokens: ['API tokens', '接口令牌'],
  launchPermission: ['Launch from the HIS', 'HIS 免登录调阅'],
  launchGranted: ['Allowed', '已开通'],
  launchHelp: ["It can open any patient as any doctor of this hospital. Keep it on the HIS's server.", '此令牌能以本院任一医生的身份打开任一患者，请只保存在 HIS 服务器上。'],
  launchEnded: ['This page has expired. Open the patient again in the HIS.', '本页已失效，请回到医生工作站重新打开该患者。'],
  createToken: ['Create token', '创建令牌'],
  created: ['Created', '创建时间'],
  askRevokeToken: ['Revoke this token? Programs that use it lose access.', '确认撤销该令牌？使用它的系统将无法访问。'],
  tokenOnce: ['Copy the token now. It is not shown again.', '请立即复制并妥善保存，令牌仅显示一次。'],
  quarantine: ['Quarantine', '隔离区'],
  sender: ['Sender', '发送方'],
  release: ['Release', '放行入库'],
  discard: ['Discard', '丢弃'],
  selected: ['Selected objects: {count}', '已选择 {count} 个对象'],
  quarantineDone: [
    'Released: {released}. Discarded: {discarded}.',
    '已放行 {released} 个，已丢弃 {discarded} 个。',
  ],

  // Audit and statistics
  listedIds: ['Further IDs of the listed patients: {count}', '列表中的患者另有 {count} 个号码'],
  otherIds: ['Linked IDs: {count}', '另有 {count} 个关联号码'],
  audit: ['Audit', '审计'],
  trail: ['Audit trail', '操作日志'],
  disclosures: ['Disclosures', '对外提供记录'],
  requester: ['Requested by', '调阅医院'],
  action: ['Action', '操作'],
  verify: ['Verify integrity', '校验日志完整性'],
  verified: [
    'Records checked: {records}. Days confirmed by the ledger: {days}.',
    '已校验 {records} 条记录，其中 {days} 天的记录已与账本核对一致。',
  ],
  daysDiffering: [
    '{day}: differs from the ledger; restored from a backup, or altered.',
    '{day}：与账本不一致，可能曾从备份恢复或被篡改。',
  ],
  daysMissing: [
    '{day}: no records here; the node was restored from a backup.',
    '{day}：本节点缺少记录，曾从备份恢复。',
  ],
  statistics: ['Statistics', '统计分析'],
  asOf: ['As of {time}', '数据截至 {time}'],
  hospitals: ['Hospitals', '成员医院'],
  studiesRegistered: ['Registered studies', '已登记检查数'],
  studiesInScope: [
    "Studies are those registered in this regulator's area since it was admitted. The other figures cover the whole federation.",
    '检查数仅含本监管节点加入后、监管范围内登记的检查；其余为全联盟数据。',
  ],
  consentRecords: ['Consent records', '授权记录'],
  siteId: ['Site ID', '机构代码'],
  month: ['Month', '月份'],
  fromMonth: ['From month', '起始月份'],
  toMonth: ['To month', '截止月份'],
  byMonth: ['Studies by month', '各月检查量'],
  bySite: ['Studies by hospital', '各医院检查量'],
  noVolumes: ["No volumes to show. Only a regulator's node can read them.", '暂无业务量数据。业务量仅可在监管节点查看。'],

  ...ACCESS_TEXT,
  ...POLICY_TEXT,
  ...RECOGNITION_TEXT,
  ...QUALITY_TEXT,
  ...CONSULTATION_TEXT,
  ...HL7_TEXT,
  ...MERGE_TEXT,
  ...COPY_TEXT,
  ...RESEARCH_TEXT,
  ...RESULT_TEXT,
  ...OUTCOME_TEXT,
  ...REPORT_DATA_TEXT,
  ...AI_TEXT,
  ...LAB_TEXT,
  ...MEETING_TEXT,
  ...RETENTION_TEXT,
  ...SECURITY_TEXT,
  ...DEVICE_TEXT,
  ...EDITOR_TEXT,
  ...READING_SCREEN_TEXT,
  ...HARVEST_TEXT,
  ...CLOUD_TEXT,
  ...ISSUER_TEXT,
  ...TRANSFER_TEXT,
  ...FILM_TEXT,
  ...OVERSIGHT_TEXT,
} satisfies Record<string, Entry>;
