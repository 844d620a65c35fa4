// The page's sentences in Chinese and English, and the chosen language.
import { codeOf, Problem } from './api';

type Entry = readonly [chinese: string, english: string];

const TEXT = {
  film: ['云胶片', 'Cloud film'],
  otherLanguage: ['English', '中文'],
  loading: ['正在加载……', 'Loading…'],
  retry: ['重试', 'Try again'],
  leave: ['退出', 'Sign out'],
  cancel: ['取消', 'Cancel'],

  code: ['访问码', 'Access code'],
  filmEntry: ['查看您的影像和报告', 'See your images and report'],
  filmEntryHelp: ['请输入印在二维码下方的 8 位访问码。从短信打开的，请输入确认手机号时医院给您的访问码。', 'Enter the 8-digit access code printed under the QR code. For a link from a text message, enter the code that you got when you confirmed your number.'],
  consentEntryHelp: ['请输入授权凭证上的 8 位访问码。它与云胶片的访问码不同。', "Enter the 8-digit access code on your consent credential. It differs from a cloud film's code."],
  enter: ['进入', 'Open'],
  lostCode: ['访问码丢失或无法打开？请携带身份证件到医院服务台办理。', "Lost the code, or cannot open the page? Take your ID to the hospital's desk."],
  expertEntry: ['患者邀请您查看一次检查', 'A patient invites you to see an examination'],
  expertEntryHelp: [
    '此链接只能在一个浏览器中使用，打开后转发无效。患者可以看到您的访问记录。',
    'This link works only in the first browser that opens it. The patient sees that you opened it.',
  ],
  expertWeChat: [
    '微信内无法下载文件。如需下载，请先不要打开：点右上角“…”，选择“在浏览器中打开”。',
    'WeChat cannot download files. If you need them, do not open the examination yet: tap "…" and choose "Open in Browser".',
  ],
  openStudy: ['查看检查', 'Open the examination'],
  noLink: ['请扫描医院提供的二维码。如没有二维码，请到医院服务台领取。', "Scan the QR code that the hospital gave you. If you have none, ask at the hospital's desk."],
  expertClosed: [
    '此链接已过期、已撤销或已被使用。请联系患者重新分享，或咨询医院服务台。',
    "This link has expired, was revoked or was already used. Ask the patient for a new one, or ask the hospital's desk.",
  ],

  report: ['报告', 'Report'],
  images: ['影像', 'Images'],
  share: ['分享', 'Share'],
  accesses: ['访问记录', 'Access log'],
  hospital: ['医院', 'Hospital'],
  examination: ['检查项目', 'Examination'],
  date: ['检查日期', 'Date'],
  accession: ['检查号', 'Accession no.'],
  validUntil: ['有效期至', 'Valid until'],
  expertNote: ['患者分享给您的检查，可查看至 {time}。', 'Shared by the patient. You can view it until {time}.'],
  showImages: ['查看影像（{count} 幅）', 'View the images ({count})'],
  lacksImages: ['本次检查的图像不完整，如有需要请联系医院。', 'Some images of this study are missing. Contact the hospital if you need them.'],
  reportedAt: ['报告时间 {time}', 'Reported {time}'],
  writtenBy: ['报告医师：{name}', 'Written by {name}'],
  reportWithoutAuthor: ['报告医师以文中签名为准', 'Author not recorded: see the signature'],
  severalReports: ['该检查有多份报告，较晚的报告可能更正了较早的报告，请全部查看。', 'This study has several reports. A later one may correct an earlier one, so read them all.'],
  reportWithdrawn: [
    '医院已撤回本次检查的一份报告。此前查看或保存的报告请勿再使用，以本页为准；如有疑问请联系医院。',
    'The hospital has withdrawn a report of this study. Rely only on this page, not on what you read or saved earlier.',
  ],
  revised: ['本次检查的内容刚刚有变动，请以现在显示的内容为准。', 'This examination has just changed. Rely only on what the page shows now.'],
  noReport: ['暂无报告。请稍后再来查看，或咨询医院服务台。', "There is no report yet. Look again later, or ask at the hospital's desk."],
  unreadableReport: ['此报告无法在这里显示，请到医院服务台领取。', "This report cannot be shown here. Ask for it at the hospital's desk."],
  savePdf: ['下载 PDF 报告', 'Download the PDF report'],
  originals: ['原始影像', 'Original images'],
  originalsHelp: [
    '供医生在电脑上阅片的 DICOM 文件（ZIP 压缩包），内含患者个人信息。建议连接 Wi-Fi 后下载。',
    "DICOM files in a ZIP archive, for a doctor's computer. They contain the patient's details. Wi-Fi is best for this download.",
  ],
  download: ['下载 DICOM（约 {size}）', 'Download DICOM ({size})'],
  weChatDownload: ['微信内无法下载文件。请点右上角“…”，选择“在浏览器中打开”。', 'WeChat cannot download files. Tap "…" and choose "Open in Browser".'],
  expertWeChatDownload: [
    '微信内无法下载文件。请患者重新分享，并在浏览器中打开新链接。',
    'WeChat cannot download files. Ask the patient for a new link, and open it in a browser.',
  ],

  noImages: ['此检查没有可在手机上显示的影像，可在“报告”页下载原始文件。', 'This examination has no images that a phone can show. Download the originals on the Report tab.'],
  sharedMark: ['GX 共享 {id}', 'GX {id}'],
  videos: ['视频', 'Video'],
  unplayable: ['这段视频未能播放。请重试，或在“报告”页下载原始文件。', 'This video could not be played. Try again, or download the originals on the Report tab.'],
  fullViewer: ['打开专业阅片器', 'Open the full viewer'],
  fullViewerHelp: ['原始图像，可测量、读取 CT 值，建议在电脑上使用。测量不会保存。', 'Original images, with measurements and CT values. It works best on a computer. Measurements are not saved.'],
  viewerEnded: [
    '本次分享已结束，或医院已更正该检查。采用此前看到的内容之前，请先联系患者。',
    'The sharing has ended, or the hospital has corrected the examination. Contact the patient before you rely on what you saw.',
  ],

  archive: ['影像档案', 'My archive'],
  back: ['返回', 'Back'],
  noExaminations: ['目前没有可显示的检查。', 'There is no examination to show at present.'],
  archiveHelp: ['有些检查只能当面领取。如缺少某次检查，请携带身份证件咨询医院服务台。', "Some examinations are issued only in person. If one is missing, take your ID to the hospital's desk."],
  archiveRevised: ['您的档案刚刚有变动，请以现在显示的内容为准。', 'Your archive has just changed. Rely only on what it shows now.'],
  otherHospitals: ['其他医院', 'Other hospitals'],
  otherHospitalsHelp: ['以上医院也有您的检查，请向各医院领取。', 'These hospitals have examinations of yours too. Ask each for them.'],
  noOtherHospitals: ['没有可列出的其他医院。未成年人或他人代领的档案不列出其他医院。', 'No other hospital is listed. A child’s or a representative’s credential never lists any.'],
  hospitalsIncomplete: ['暂时未能查全，请稍后再看。', 'The search could not be completed. Look again later.'],
  compareWith: ['与其他检查对比', 'Compare with another examination'],
  comparison: ['对比', 'Comparison'],
  requestReading: ['申请专家阅片', "Ask for an expert's reading"],
  requestHelp: [
    '医院受理后，会把本次检查发给专家，可能产生费用。病情紧急请直接就医。',
    'If the hospital confirms, it sends this examination to an expert. There may be a fee. If it is urgent, see a doctor now.',
  ],
  question: ['您想咨询的问题', 'Your question'],
  sendRequest: ['提交申请', 'Send the request'],

  expertPhone: ['专家手机号（选填）', "The expert's mobile number (optional)"],
  expertPhoneHelp: ['填写后，须输入发到该手机的验证码才能打开链接。', 'With a number, the link opens only with the code that is sent there.'],
  smsCode: ['短信验证码', 'Code from the text message'],
  smsCodeHelp: ['患者要求验证手机。请输入您收到的 8 位验证码。', 'The patient requires the 8-digit code that was sent to your telephone.'],

  shareTitle: ['请专家看片', 'Show an expert'],
  shareHelp: [
    '链接须在几分钟内打开，且只能由一人使用。对方无需访问码即可查看、下载本次检查的影像和报告，请只发给您信任的医生。',
    'The link must be opened within a few minutes, and works for one person. It shows and downloads this examination and its report without a code, so send it only to a doctor you trust.',
  ],
  createLink: ['生成专家链接', 'Create an expert link'],
  expertLink: ['专家链接', 'Expert link'],
  scanOrCopy: ['请专家扫码，或复制链接发给专家。', 'Let the expert scan this, or copy the link and send it.'],
  copy: ['复制链接', 'Copy the link'],
  copied: ['已复制', 'Copied'],
  copyByHand: ['请长按上方链接复制。', 'Press and hold the link above to copy it.'],
  created: ['生成于 {time}', 'Created {time}'],
  timeLeft: ['剩余时间 ', 'Time left '],
  revoke: ['撤销链接', 'Revoke the link'],
  accessesHelp: ['如有您不了解的访问，请联系医院服务台。', "If you do not recognise an entry, ask at the hospital's desk."],
  noAccesses: ['暂无访问记录。', 'Nobody has accessed this examination.'],
  accessesUnconfirmed: [
    '{hospital}调阅过本次检查，目前无法确认该院的查看记录是否齐全。可稍后再看，或向该院查询。',
    '{hospital} has retrieved this examination, and some of its views may be missing here. Look again later, or ask that hospital.',
  ],
  accessesCut: ['此处的记录可能不完整。如需核实，请到医院服务台查询。', "Some entries may be missing here. To check, ask at the hospital's desk."],

  consent: ['跨院调阅授权', 'Consent for other hospitals'],
  consentOf: ['{hospital} · 患者 {patient}', '{hospital} · patient {patient}'],
  consents: ['我的授权', 'My consents'],
  noConsents: ['您尚未授权任何医院。', 'You have not given consent to any hospital.'],
  allHospitals: ['所有为您诊疗的医院', 'All hospitals that treat you'],
  anyPurpose: ['所有用途', 'Any purpose'],
  allStudies: ['全部检查', 'All examinations'],
  someStudies: ['部分检查', 'Some examinations'],
  until: ['至 {time}', 'until {time}'],
  withdraw: ['撤回授权', 'Withdraw'],
  askWithdraw: [
    '撤回后，{hospital}不能再凭此授权调阅您的检查。如该授权是在其他医院办理的，再次授权须到服务台。',
    '{hospital} can then no longer open your examinations under this consent. If you gave it at another hospital, only the desk can restore it.',
  ],
  confirmWithdraw: ['确认撤回', 'Yes, withdraw'],
  withdrawn: [
    '授权已撤回。如对方医院网络中断，已调阅的影像在到期前仍可打开；情况紧急请联系医院服务台。',
    "The consent is withdrawn. A disconnected hospital can open images that it has already fetched until they expire. If it is urgent, ask at the hospital's desk.",
  ],
  grant: ['授权其他医院', 'Give consent to a hospital'],
  chooseHospital: ['请选择医院', 'Choose a hospital'],
  noHospitals: ['目前没有可授权的其他医院。', 'There is no other hospital to give consent to.'],
  purpose: ['用途', 'Purpose'],
  duration: ['期限', 'Duration'],
  days: ['{count} 天', '{count} days'],
  proceed: ['下一步', 'Continue'],
  askGrant: [
    '您同意{hospital}在 {count} 天内，为“{purpose}”调阅您在{holder}的影像和报告，包括敏感检查。您可以随时撤回。',
    'You allow {hospital} to open your images and reports from {holder}, sensitive ones too, for {count} days. Purpose: {purpose}. You can withdraw this at any time.',
  ],
  confirmGrant: ['同意授权', 'I consent'],
  granted: ['授权已生效。', 'The consent is in force.'],
  queued: ['已记录，正在通知其他医院。请稍后再来确认。', 'Recorded. The other hospitals are still being told; check again later.'],
} satisfies Record<string, Entry>;

/** Names for the portal's codes, by group. */
const TERMS = {
  error: {
    code_format: ['访问码是 8 位数字，请核对后重新输入。', 'The access code has 8 digits. Check it and enter it again.'],
    wrong_code: ['访问码不正确，还可以尝试 {count} 次。如访问码丢失，请到医院服务台补办。', "Wrong access code. Attempts left: {count}. If you lost it, ask at the hospital's desk."],
    wrong_sms_code: ['验证码不正确，还可以尝试 {count} 次。', 'Wrong code. Attempts left: {count}.'],
    phone_format: ['请输入 11 位手机号。', 'Enter a mobile number of 11 digits.'],
    text_failed: ['短信发送失败，未生成链接。请核对手机号，或稍后重试。', 'The text message failed, so no link was created. Check the number, or try again later.'],
    locked: ['访问码输错次数过多，已被锁定。请携带身份证件到医院服务台解锁。', "Locked after too many wrong codes. Take your ID to the hospital's desk to have it unlocked."],
    not_found: ['此链接无效、已过期或已被撤销。请携带身份证件到医院服务台重新领取。', "This link is not valid, has expired or was revoked. Take your ID to the hospital's desk for a new one."],
    suspended: [
      '医院正在核对本次检查，暂时无法查看，此前看到的内容请暂勿使用。请保留此链接，稍后再试；如急需，请咨询医院服务台。',
      "The hospital is checking this examination. Do not rely on what you saw for now. Keep this link and try again later, or ask at the hospital's desk.",
    ],
    closed: [
      '医院已更正或停止提供本次检查。此前查看或保存的内容，请先向医院服务台核实后再使用。',
      "The hospital has corrected this examination or stopped sharing it. Ask at its desk before you rely on what you saw or saved.",
    ],
    unconfirmed: [
      '医院影像系统暂时无法确认本次检查。链接仍然有效，请稍后再试。',
      "The hospital's imaging system cannot confirm this examination at the moment. Your link is still valid; try again later.",
    ],
    no_session: ['本次访问已结束，请重新输入访问码。', 'This visit has ended. Enter the access code again.'],
    offline: ['网络连接中断，请检查网络后重试。如仍无法打开，请到医院服务台求助。', "The connection was lost. Check your network and try again, or ask at the hospital's desk."],
    busy: ['访问人数较多，请稍后重试。', 'The service is busy. Try again in a moment.'],
    preparing: ['医院仍在调取影像，请稍后重试，或咨询医院服务台。', "The hospital is still retrieving the images. Try again later, or ask at the hospital's desk."],
    too_many: ['数量已达上限。请先撤销不再需要的，或咨询医院服务台。', "The limit is reached. Revoke one that you no longer need, or ask at the hospital's desk."],
    unrenderable: ['这幅图像无法在手机上显示，可在“报告”页下载原始文件。', 'A phone cannot show this image. Download the originals on the Report tab.'],
    unavailable: ['暂时无法完成，请稍后重试，或到医院服务台求助。', "This is not possible at the moment. Try again later, or ask at the hospital's desk."],
  },
  request: {
    waiting: ['申请已提交，等待医院受理。', 'Your request waits for the hospital to confirm it.'],
    confirmed: ['医院已受理。专家的报告签发后会显示在本页。', "The hospital has confirmed. The expert's report appears on this page once it is signed."],
    declined: ['医院未受理：{reason}', 'The hospital has declined: {reason}'],
  },
  section: {
    critical: ['危急值', 'Critical finding'],
    doubted: ['原危急值记录（以上方提示为准）', 'Critical finding as first recorded (see the notice above)'],
    correction: ['更正原因', 'Reason for the correction'],
    other: ['其他信息', 'Other information'],
    addendum: ['补充报告', 'Addendum'],
    impression: ['诊断意见', 'Impression'],
    advice: ['建议', 'Advice'],
    findings: ['影像所见', 'Findings'],
  },
  sex: { M: ['男', 'male'], F: ['女', 'female'], O: ['', ''] },
  age: { Y: ['岁', 'years'], M: ['个月', 'months'], W: ['周', 'weeks'], D: ['天', 'days'] },
  link: { waiting: ['等待打开', 'Not opened yet'], opened: ['已打开', 'Opened'], expired: ['已过期', 'Expired'], revoked: ['已撤销', 'Revoked'] },
  who: {
    staff: ['本院工作人员', "This hospital's staff"],
    hospital: ['其他医院', 'Another hospital'],
    expert: ['专家（通过您的链接）', 'An expert, with your link'],
    patient: ['持访问码的人（通常是您）', 'Someone with the code, usually you'],
    system: ['医院信息系统', 'A hospital system'],
  },
  action: { view: ['查看', 'Viewed'], download: ['下载', 'Downloaded'], disclosure: ['调阅', 'Retrieved'], report: ['查阅报告', 'Read the report'] },
  role: {
    physician: ['临床医师', 'Physician'],
    radiologist: ['影像科医师', 'Radiologist'],
    technologist: ['技师', 'Technologist'],
    nurse: ['护士', 'Nurse'],
    registrar: ['登记员', 'Registrar'],
    'privacy-officer': ['隐私保护专员', 'Privacy officer'],
    administrator: ['系统管理员', 'Administrator'],
    regulator: ['监管人员', 'Regulator'],
    'quality-reviewer': ['质控人员', 'Quality reviewer'],
    researcher: ['科研人员', 'Researcher'],
    'insurance-assessor': ['医保审核员', 'Insurance assessor'],
    service: ['对接系统', 'Program'],
  },
  purpose: {
    treatment: ['诊疗', 'Treatment'],
    recognition: ['检查结果互认', 'Recognition of results'],
    consultation: ['会诊', 'Consultation'],
    emergency: ['急救', 'Emergency'],
    'quality-review': ['质控', 'Quality review'],
    research: ['科研', 'Research'],
    insurance: ['医保审核', 'Insurance'],
    'patient-access': ['患者查阅', 'Patient access'],
    legal: ['司法调取', 'Legal'],
  },
  grounds: {
    'patient-consent': ['依据：您本人的授权', 'Under your own consent'],
    'holder-consent': ['依据：您在本院登记的授权', 'Under your consent, recorded at this hospital'],
    'separate-consent': ['依据：您的单独同意', 'Under your separate consent'],
    encounter: ['依据：该院登记了您的就诊', 'That hospital recorded a visit of yours'],
    contract: ['依据：医院间的协议', 'Under a contract between the hospitals'],
    'break-glass': ['依据：紧急调阅', 'As emergency access'],
    'own-house': ['依据：本院内部使用', "For the hospital's own use"],
    'lawful-order': ['依据：依法调取', 'Under a lawful order'],
    duty: ['依据：岗位职责', "As part of the user's duties"],
    agreed: ['依据：联盟的调阅规则', "Under the federation's rules"],
  },
  consent: {
    pending: ['待生效', 'Pending'],
    active: ['生效中', 'In force'],
    blocked: ['已暂停，请咨询服务台', 'Blocked: ask at the desk'],
    expired: ['已过期', 'Expired'],
    withdrawn: ['已撤回', 'Withdrawn'],
    void: ['无效', 'Void'],
  },
} satisfies Record<string, Record<string, Entry>>;

export type TextKey = keyof typeof TEXT;
type Values = Record<string, string | number>;

let isEnglish = navigator.language.startsWith('en');

export const language = (): string => (isEnglish ? 'en' : 'zh-CN');

export function switchLanguage(): void {
  isEnglish = !isEnglish;
}

const fill = (entry: Entry, values: Values): string =>
  entry[isEnglish ? 1 : 0].replace(/\{(\w+)\}/g, (_, name: string) => String(values[name] ?? ''));

export const t = (key: TextKey, values: Values = {}): string => fill(TEXT[key], values);

/** An unknown code is shown as it is. */
export function term(group: keyof typeof TERMS, code: string | null, values: Values = {}): string {
  const found = Object.entries<Entry>(TERMS[group]).find(([key]) => key === code);
  return found ? fill(found[1], values) : code ?? '';
}

export function explain(error: unknown): string {
  const count = error instanceof Problem ? error.attemptsLeft ?? 0 : 0;
  return term('error', codeOf(error) in TERMS.error ? codeOf(error) : 'unavailable', { count });
}
