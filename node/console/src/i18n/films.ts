// Labels, terms and errors for cloud films and consent credentials.
import type { Entry } from '.';

export const FILM_TEXT = {
  films: ['Cloud film', '云胶片'],
  filmsHelp: [
    "Find the patient, then print a sheet that opens one of this hospital's examinations on the patient's phone.",
    '查找患者后，可为本院的检查打印云胶片单，患者扫码即可在手机上查看。',
  ],
  portalOff: ['The patient portal is off, so nothing can be issued.', '患者门户未启用，暂时无法发放云胶片和授权凭证。'],
  portalOffHelp: [
    'An administrator turns it on on the Set-up page.',
    '请管理员在“开通向导”中开启。',
  ],
  issueFilm: ['Issue a film', '发放云胶片'],
  filmSensitive: ['Reason for issuing a sensitive study', '发放敏感检查的理由'],
  filmSensitiveHelp: ['Check that you hand it to the patient in person. The reason is audited.', '请确认交给患者本人。理由将记入审计。'],
  linkIssued: ['Issued', '发放记录'],
  wrongCodes: ['Wrong codes: {count}', '访问码已输错 {count} 次'],
  unlockLink: ['Unlock', '解锁'],
  reissue: ['Reissue', '补发'],
  askReissue: ['The old sheet stops working. Issue a new one?', '补发后原云胶片单即失效，确定补发？'],
  askRevokeLink: ['It stops working at once. Revoke it?', '撤销后立即失效，确定撤销？'],
  askUnlockLink: ["Have you checked the patient's identity?", '是否已核验患者身份？'],
  expertLinkUntil: ['Expert link, until {time}', '专家链接，有效至 {time}'],
  revokeExpertLink: ['Revoke the expert link', '撤销专家链接'],
  accessCode: ['Access code', '访问码'],
  qrCode: ['QR code', '二维码'],
  sheetOnce: ['The access code is shown only now. Print the sheet before you close it.', '访问码仅显示这一次，请打印后再关闭。'],
  filmScan: ["Scan the QR code with WeChat or your phone's camera.", '用微信“扫一扫”或手机相机扫描二维码。'],
  filmEnter: ['Enter the access code.', '输入上方的访问码。'],
  filmUse: ['Read the report, view or download the images, or show them to an expert.', '查看报告和影像，也可下载或分享给专家。'],
  filmKeep: ['Keep this sheet safe: whoever holds it can see this examination.', '请妥善保管，勿拍照转发：持此单即可查看本次检查。'],
  sheetHelp: ['If the sheet is lost, the code is locked or your phone cannot open it, take your ID to our desk.', '如遗失、访问码被锁定或手机无法打开，请携带身份证件到本院服务台办理。'],
  credential: ['Consent credential', '授权凭证'],
  credentialHelp: [
    "With this credential the patient grants and withdraws other hospitals' access on a phone. It opens no images. A new one replaces the earlier ones.",
    '患者凭此凭证可在手机上授权或撤回其他医院的调阅，不能查看影像。发放新凭证后，原凭证即失效。',
  ],
  issueCredential: ['Issue a credential', '发放授权凭证'],
  identityCheck: ['How did you check the identity?', '身份核验方式'],
  identityNote: ['Details of the check', '核验说明'],
  identityNoteHelp: ["For example the guardian's name and relationship.", '如监护人姓名及与患者的关系。'],
  identityChecked: ['I have checked the identity in person', '我已当面核验身份'],
  credentialUse: ['Allow another hospital to open your examinations, or withdraw that consent.', '授权其他医院调阅您的检查，或撤回授权。'],
  credentialKeep: [
    'Keep this sheet apart from your cloud films, and give it to nobody: whoever holds it can consent in your name.',
    '请与云胶片单分开保管，切勿交给他人：持此凭证即可以您的名义授权。',
  ],
  patientArchive: ['Patient archive', '影像档案'],
  patientArchiveHelp: [
    "This credential opens all of the patient's examinations here, future ones too, except sensitive ones. A child's ends at the age that the hospital has set. A new one replaces the earlier ones.",
    '患者凭此凭证可查看在本院的历次及今后的检查，敏感检查除外。儿童的凭证到本院规定的年龄即失效。发放新凭证后，原凭证即失效。',
  ],
  issuePatientArchive: ['Issue an archive credential', '发放档案凭证'],
  patientArchiveUse: ["See and compare your examinations, save reports, or ask for an expert's reading.", '查看、对比历次检查，保存报告，或申请专家阅片。'],
  patientArchiveKeep: ['Give this sheet to nobody: whoever holds it can see all your examinations here.', '切勿交给他人或拍照转发：持此凭证即可查看您在本院的历次检查。'],
  reportPhone: ['Mobile number for notices', '接收通知的手机号'],
  reportPhoneHelp: ['Optional. A text message says when a report is ready or corrected, and names no finding.', '选填。报告发出或更正时短信通知，短信不含检查结果。'],
  patientRequests: ["Patients' requests for a reading", '患者的阅片申请'],
  confirmPatientRequest: ['Confirm and request', '受理并发起会诊'],
  declinePatientRequest: ['Decline the request', '不予受理'],
  reasonForPatient: ['Reason, which the patient reads', '理由（患者可见）'],
} satisfies Record<string, Entry>;

export const FILM_TERMS = {
  linkState: {
    active: ['Active', '有效'],
    locked: ['Locked', '已锁定'],
    expired: ['Expired', '已过期'],
    revoked: ['Revoked', '已撤销'],
    closed: ['Closed: the records changed', '已关闭：资料已变更'],
  },
  identityCheck: {
    'id-card': ['Resident ID card', '居民身份证'],
    'insurance-card': ['Insurance card', '医保卡'],
    passport: ['Passport', '护照'],
    guardian: ['Guardian', '监护人代办'],
    other: ['Other', '其他'],
  },
} satisfies Record<string, Record<string, Entry>>;

export const FILM_ERRORS = {
  'portal.disabled': ['The patient portal is off. Ask an administrator.', '患者门户未启用，请联系管理员。'],
  'portal.sensitive': ['This study is sensitive. A registrar can issue it, with a reason.', '该检查属于敏感检查，须由登记员填写理由后发放。'],
  'portal.not_found': ['This film or credential no longer exists. Search for the patient again.', '该云胶片或凭证已不存在，请重新查找患者。'],
  'portal.no_request': ['This request is already answered, or is no longer valid.', '该申请已处理或已失效。'],
  'portal.code_required': ['Enter the code from the text message.', '请输入短信验证码。'],
  'portal.text_failed': ['The text message could not be sent.', '短信发送失败。'],
  'portal.too_many': ['Too many are in force. Revoke one first.', '有效的数量已达上限，请先撤销不再使用的。'],
  'portal.study_not_found': ['This hospital does not hold the study.', '本院没有该检查。'],
  'portal.study_unavailable': ['The study cannot be shared now. Check whether it is withdrawn or has an identity issue.', '该检查暂不能对外提供，请确认是否已撤回或存在身份问题。'],
} satisfies Record<string, Entry>;
