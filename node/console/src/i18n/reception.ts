// Labels of the registration page and of the site's telephone number.
import type { Entry } from '.';

export const RECEPTION_TEXT = {
  reception: ['Registration', '检查登记'],
  bookingHelp: ['For examinations that no other system orders. They appear on the scanner at once.', '未在其他系统开单的检查在此登记，登记后即可在设备上选到患者。'],
  bookingFind: ['Find a returning patient', '查找复诊患者'],
  bookingFor: ['Returning patient {id}', '复诊患者，患者号 {id}'],
  bookingResidentId: ['Resident ID number', '身份证号'],
  bookingBirthHelp: ['For an unidentified patient, leave it empty or estimate the age.', '无名氏可不填，或填估计年龄，如 50岁。'],
  bookingResidentHelp: ["Without it, other hospitals' studies cannot be found.", '不填则查不到外院的检查。'],
  bookingPatientPhone: ["Patient's phone", '患者电话'],
  bookingItem: ['Examination', '检查项目'],
  bookingHistoryHidden: ['What a clinician wrote is not shown here. Your text is added to it.', '医护人员填写的病史不在此显示，您填写的内容会附在其后。'],
  bookingHistory: ['History and purpose', '病史及检查目的'],
  bookingClinician: ['Ordering doctor', '开单医师'],
  bookingToday: ['Leave it empty for today.', '不填即为今天。'],
  bookingSubmit: ['Register', '登记'],
  bookingDone: ['{name} is registered for {item}, with accession number {accession}.', '已登记：{name}，{item}，检查号 {accession}。'],
  bookingCorrect: ['Correct', '更正'],
  bookingCorrectHelp: ['Afterwards, refresh the worklist on the scanner.', '更正后，请在设备上刷新工作列表。'],
  bookingCancel: ['Cancel registration', '撤销登记'],
  bookingAskCancel: ["Cancel {name}'s {item}?", '撤销{name}的{item}？'],
  bookingAnother: ['Add an examination', '加做检查'],
  bookingOpen: ['Images and reports', '影像与报告'],
  bookingBack: ['Back to the list', '返回登记列表'],
  bookingList: ['Recent registrations', '近期登记'],
  bookingFilter: ['Filter by name or number', '按姓名或号码筛选'],
  bookingReported: ['Report signed', '报告已签发'],
  bookingUnmatched: ['Images could not be matched', '有图像未能对应登记'],
  bookingUnmatchedHelp: ['If they are this examination, add the history to their case, then cancel this registration.', '如确为本项检查，请先在会诊中补充病史，再撤销本条登记。'],
  bookingMore: ['Older registrations are not shown.', '较早的登记未显示。'],
  sitePhoneHelp: ['New cases use this number unless they name another. Text messages need a mobile number.', '申请时未另填电话的，均使用此号码。如需接收短信，请填写值班手机号。'],
  sitePhoneMissing: ["This hospital's administrator has set no default number.", '管理员尚未设置本院的默认号码。'],
  sitePhoneInvalid: ['Enter one number only, such as 13900000001 or 0571-8888123.', '只能填写一个号码，如 13900000001 或 0571-8888123转801。'],
  sitePhoneSaved: ['The number is saved.', '号码已保存。'],
} as const satisfies Record<string, Entry>;

export const RECEPTION_TERMS = {
  bookingPrompt: {
    undecided: ['A recognisable study awaits the doctor', '有可互认的检查，待医师决定'],
    accepted: ['Recognised; cancel the registration', '已互认，请撤销登记'],
    repeated: ['The doctor wants a repeat', '医师决定重新检查'],
  },
} as const satisfies Record<string, Record<string, Entry>>;
