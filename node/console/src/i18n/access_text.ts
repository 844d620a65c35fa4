// Labels and sentences for encounters, restricted studies, break-glass and opt-outs.
import type { Entry } from '.';

export const ACCESS_TEXT = {
  // Timeline
  outdated: ['This list may be out of date', '检查列表可能不是最新的'],
  outdatedHelp: [
    'Contact with the federation is interrupted. The last update was at {time}; newer studies and consents are missing.',
    '与联盟的连接已中断，数据截至 {time}，此后新增的检查和授权暂时无法显示。',
  ],
  slowLookup: ['The search is taking longer than usual.', '查询耗时较长，请稍候。'],
  askTreating: [
    'Ask the treating physician or the registration desk to open an encounter.',
    '请联系接诊医师或登记处登记就诊。',
  ],
  restrictedStudy: ['Restricted study', '受限检查'],
  restrictedHelp: ['The patient has not allowed this hospital to see the details', '患者未授权本院查看详情'],
  restrictedAt: ['Restricted studies at {site}', '{site}的受限检查'],
  askHolder: ['Ask the hospital', '向该院申请'],
  askDirectly: ['Ask a hospital directly', '直接向医院申请'],
  askDirectlyHelp: [
    "For a study that is not listed, but that the patient's consent names.",
    '适用于列表中未显示、但患者已指定授权的检查。',
  ],
  ask: ['Ask', '申请'],
  holder: ['Holding hospital', '影像所在医院'],
  nothingOffered: ['{site} offered no study', '{site}未提供任何检查'],
  ownConsentNeeded: [
    "A restricted study needs the patient's own consent: a code from that hospital's desk, or a form signed there.",
    '受限检查需患者本人授权：请患者到该院登记处申领授权码，或在该院签署授权书。',
  ],
  codeAndAsk: ['Submit code and ask again', '提交授权码并重新申请'],
  born: ['born {date}', '{date} 出生'],
  checkPatient: ['Check the name, sex and birth date before you open a study.', '调阅前请核对患者姓名、性别和出生日期。'],
  detailsDisagree: [
    'The patient details on these studies differ. Some may belong to another person.',
    '这些检查的患者信息不一致，部分可能属于他人，请仔细核对。',
  ],

  // Encounters
  encounters: ['Encounters', '就诊登记'],
  careAndNotice: [
    'The patient is in my care and has been told that outside images may be opened.',
    '该患者由我接诊，且已告知患者可能调阅其外院影像。',
  ],
  careOnly: ['The patient is in my care.', '该患者由我接诊。'],
  statementHelp: ['Confirming opens an encounter, and is recorded in your name.', '确认后将以您的名义登记本次就诊并留痕。'],
  confirmAndOpen: ['Confirm and open', '确认并调阅'],
  confirmAndSearch: ['Confirm and continue', '确认并继续'],
  withConsent: ["Use the patient's consent instead", '改用患者授权调阅'],
  encounterUntil: ['In your care until {time}', '本次就诊有效至 {time}'],
  noticeGiven: ['Patient told', '已告知患者'],
  noNotice: ['Patient not told yet', '尚未告知患者'],
  openEncounter: ['Open an encounter', '登记就诊'],
  closeEncounter: ['Close encounter', '结束就诊'],
  askCloseEncounter: ['Close it? The images that it opened close too.', '确认结束就诊？据此调阅的外院影像将同时关闭。'],
  encountersHelp: ['An encounter records who is treating the patient now.', '就诊登记记录患者当前由哪位医师接诊，到期自动结束。'],
  clinician: ['Clinician', '接诊医师'],
  clinicianName: ['Clinician', '接诊医师'],
  visitNumber: ['Visit number', '就诊号/住院号'],
  notice: ['Notice', '患者告知'],
  openedAt: ['Opened', '登记时间'],
  hours: ['Valid for (hours)', '有效小时数'],
  hoursHelp: ['Default: 24, or the limit if lower.', '默认 24 小时，不超过联盟上限。'],
  patientTold: [
    'The patient has been told that outside images may be opened, and can opt out',
    '已告知患者可能调阅其外院影像，且患者有权拒绝',
  ],
  noticeHelp: ['Without this notice, the encounter opens no images.', '未告知患者时，不能凭本次就诊调阅外院影像。'],

  // Signed forms and opt-outs
  signedForm: ['Record a signed form', '登记书面授权'],
  formNumber: ['Form number', '授权书编号'],
  signedFormHelp: [
    "The form covers this hospital's images, sensitive ones included. A hidden study must be chosen below.",
    '书面授权适用于本院影像（含敏感检查）。已隐藏的检查须在下方单独选择。',
  ],
  optOut: ['Opt out', '登记禁止调阅'],
  optOutHelp: [
    'An opt-out overrides consents and encounters until it is lifted here. Break-glass access in an emergency remains possible. '
      + 'Other hospitals still see that the studies exist, and may see their details. To hide one, set it to "Hidden" under "Sensitive studies". '
      + 'If the patient has used another identity document elsewhere, record it under that number too.',
    '禁止调阅优先于已有授权和就诊登记，直至在本院解除。抢救时的紧急调阅不受此限。'
      + '外院仍能看到患者做过检查，也可能看到日期和项目；如需完全隐藏，请在“敏感检查”中设为“对外隐藏”。'
      + '患者如在外院用过其他证件，请用该证件号再登记一次。',
  ],
  optOutPatient: ['Patient: {name}', '患者：{name}'],
  optOutUnnamed: [
    'This hospital has no study under this number, so no name can be shown. Check the number against the patient’s document.',
    '本院没有该号码下的检查，无法显示姓名。请对照患者证件核对号码。',
  ],
  denialLifted: ['Opt-out lifted', '禁止已解除'],
  coversImagesOf: ['For the images of {site}', '适用于{site}的影像'],
  excludedSite: ['Hospital that must not see the images', '禁止调阅的医院'],
  allOtherSites: ['All other hospitals', '所有外院'],
  excludedHelp: ['Leave it empty for all other hospitals.', '不选择则禁止所有外院调阅。'],
  ownStudies: ['Studies here', '本院检查'],

  // Break-glass
  breakGlass: ['Emergency access', '紧急调阅'],
  breakGlassHint: [
    'In an emergency, use "Emergency access". It asks a hospital directly, without this search.',
    '如遇抢救等紧急情况，请使用“紧急调阅”，无需查询即可直接向影像所在医院调取。',
  ],
  emergencyOnly: ['Break-glass: only when the patient cannot wait for consent', '仅限抢救等无法及时取得患者授权的紧急情况'],
  emergencyRecorded: [
    'Your name and reason are recorded, reported to the holding hospital, and reviewed within 72 hours.',
    '您的身份和调阅理由将被记录并通知影像所在医院，72 小时内接受复核。',
  ],
  emergencyReason: ['What is the emergency?', '紧急调阅理由'],
  reasonExample: ['Unconscious after a fall; prior head CT needed', '如：外伤昏迷，需对比既往头颅 CT'],
  reasonLength: ['Enter {min} to {max} characters.', '请输入 {min} 至 {max} 个字符。'],
  confirmWith: ['Confirm with', '确认方式'],
  myAuthenticator: ['My authenticator', '本人动态验证码'],
  secondPerson: ['A second person', '双人确认'],
  secondPersonHelp: [
    'Another clinician of this hospital confirms the emergency with their own account.',
    '请本院另一位医护人员使用其本人账号确认。',
  ],
  colleagueName: ['Colleague', '确认人'],
  colleaguePassword: ["Colleague's password", '确认人密码'],
  colleagueCode: ["Colleague's authenticator code, if they have one", '确认人动态验证码（如已启用）'],
  recordEmergency: ['Record and request', '登记并紧急调阅'],
  caseUntil: ['Recorded: {patient} at {site}, until {time}.', '已登记：患者 {patient}，{site}，有效至 {time}。'],
  unanswered: ['{site} has not answered', '{site}暂未响应'],
  unansweredHelp: ['You can ask again without confirming again.', '可直接重新请求，无需再次确认身份。'],
  caseRefused: ['{site} refused', '{site}拒绝了本次紧急调阅'],
  caseEmpty: ['{site} found no study for this patient', '{site}未找到该患者的检查'],
  caseEmptyHelp: ['Check the ID, or ask another hospital.', '请核对号码，或向其他医院请求。'],
  withheld: ['Further studies not shown: {count}', '另有 {count} 项检查未显示'],
  identifiersCut: [
    'Only four of the patient’s numbers were searched. If a study is missing, ask again with the number used at that hospital.',
    '本次仅按患者的 4 个号码查询。如缺少所需检查，请用患者在该院就诊时使用的号码重新申请。',
  ],
  withheldHelp: [
    "There are too many, or the patient's identity on them is under review. If you need them, telephone {site}.",
    '检查数量过多，或其患者身份正在核对。如有需要，请致电{site}。',
  ],
  offersCut: [
    'Only the newest {count} studies are shown. If you need older ones, telephone {site}.',
    '仅显示最近 {count} 项检查。如需更早的检查，请致电{site}。',
  ],
  askAgain: ['Ask again', '重新请求'],
  otherHolder: ['Ask another hospital', '向其他医院请求'],
  ownCases: ['My emergency cases ({count})', '我的紧急调阅（{count}）'],
  view: ['View', '查看'],

  // Reviews
  reviews: ['Emergencies', '紧急调阅复核'],
  reviewsHelp: [
    'Review each break-glass case within 72 hours. Too many unreviewed cases block further emergencies from that hospital.',
    '每次紧急调阅须在 72 小时内复核。未复核的记录过多时，对方医院将无法再向本院紧急调阅。',
  ],
  showReviewed: ['Include reviewed cases', '显示已复核记录'],
  direction: ['Direction', '方向'],
  incoming: ['Incoming', '外院调阅本院'],
  outgoing: ['Outgoing', '本院调阅外院'],
  overdue: ['Overdue', '已逾期'],
  unreviewed: ['Unreviewed', '待复核'],
  reviewDue: ['Due {time}', '期限 {time}'],
  review: ['Review', '复核'],
  reviewCase: ['Review the emergency access', '复核紧急调阅'],
  confirmedBy: ['Confirmed by', '确认人/方式'],
  answer: ['Answer', '调阅结果'],
  verdict: ['Verdict', '复核结论'],
  incomingVerdictHelp: [
    'A review is final. "Unjustified" stops further fetches, and closes the fetched copies. If that hospital is offline or not upgraded, they can stay open until the case expires.',
    '复核结论提交后不可修改。结论为不合理时，对方不能再调取影像，已调取的副本随之关闭。对方断网或尚未升级的，副本最迟在到期时关闭。',
  ],
  outgoingVerdictHelp: [
    'A review is final. "Unjustified" ends the case and closes its copies.',
    '复核结论提交后不可修改。结论为不合理时，本次调阅立即终止，已调取的副本同时关闭。',
  ],
  justified: ['Justified', '合理'],
  unjustified: ['Unjustified', '不合理'],
  reviewNote: ['Note', '复核意见'],
  saveReview: ['Save the review', '提交复核'],
  selfDeclared: ['Self-declared access', '无就诊依据的调阅'],
  selfDeclaredHelp: [
    'In the last 14 days, these users looked at, or tried to look at, patients who have no visit, order, case or referral here. A patient leaves the list once such a record arrives.',
    '近 14 天内，以下用户调阅或试图调阅的患者在本院没有就诊、申请单、会诊或转诊记录。有了相应记录后，该患者会自动移出列表。',
  ],
  lookConfirmationHelp: [
    'A physician, technologist or nurse of this hospital confirms that you need this patient’s studies. Both names are recorded for the privacy officer.',
    '请本院另一位医师、技师或护士确认您确需调阅该患者的检查。两人的姓名都会记录，供隐私保护专员核查。',
  ],
  lookCodeHelp: ['The hospital that holds the images issues the code, and must be reachable now.', '授权码由影像所在医院开具，输入后将向该院核实。'],
  lookCodeUnconfirmed: [
    'The hospital that issues this code has not confirmed it. Check the code and its terms, or have a colleague confirm.',
    '开具医院未能确认该授权码。请核对授权码、用途和天数，或请同事确认。',
  ],
  notEnforcing: ['These nodes do not enforce stricter privacy yet', '以下节点尚未执行严格隐私保护'],
  notEnforcingHelp: ['They run release 0.4, or have been offline since it was switched on.', '这些节点仍在运行 0.4 版，或在开启该设置后一直未联网。'],
  unusuallyMany: ['Unusually many', '人数异常'],
  patientsLookedAt: ['Patients: {count}', '{count} 名患者'],
  unusualVolumes: ['Unusual access by other hospitals', '外院异常调阅'],
  unusualVolumesHelp: [
    'These hospitals opened far more of your patients than usual. Find the users under Disclosures on the Audit page, and ask that hospital.',
    '以下医院调阅本院患者的人数明显多于平时。请在“审计”页面的“对外提供记录”中查出调阅人，并向对方医院核实。',
  ],
  volumeAgainstUsual: ['{count} patients; at most {usual} a day in the two weeks before', '{count} 名患者，此前两周每天最多 {usual} 名'],
} satisfies Record<string, Entry>;
