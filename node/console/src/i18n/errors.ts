// Sentences for the API's error codes. `area.*` covers the rest of an area.
import type { Entry } from '.';
import { ACCESS_ERRORS } from './access_errors';
import { AI_ERRORS } from './algorithms';
import { CONSULTATION_ERRORS } from './consultation_errors';
import { CROSSWALK_ERRORS } from './crosswalk';
import { DEVICE_ERRORS } from './devices';
import { FILM_ERRORS } from './films';
import { SETUP_ERRORS } from './setup';
import { STORAGE_ERRORS } from './storage';
import { GENERAL_ERRORS } from './general_errors';
import { HL7_ERRORS } from './hl7';
import { MERGE_ERRORS } from './merges';
import { RESULT_ERRORS } from './results';
import { RESEARCH_ERRORS } from './research';
import { COPY_ERRORS } from './deidentified';
import { RETENTION_ERRORS } from './retention';
import { TEACHING_ERRORS } from './teaching';
import { SECURITY_ERRORS } from './security';
import { RECOGNITION_ERRORS } from './recognition_errors';
import { TRANSFER_ERRORS } from './transfers';

export const ERRORS = {
  ...CROSSWALK_ERRORS,
  'console.unreachable': ['Cannot reach the server. Check the network and retry.', '无法连接服务器，请检查网络后重试。'],
  'auth.required': ['Sign in, then retry.', '请登录后重试。'],
  'auth.forbidden': ['Your roles do not allow this. Ask an administrator.', '您没有此操作的权限，请联系管理员。'],
  'auth.csrf': ['Your session has changed. Retry.', '登录状态已变化，请重试。'],
  'oidc.denied': ['The sign-in was cancelled or refused at the sign-in service.', '登录已取消，或被统一身份认证系统拒绝。'],
  'oidc.invalid_response': [
    "The sign-in service's answer could not be verified. Retry, or ask an administrator to check the node's log.",
    '无法验证统一身份认证系统的响应。请重试，或请管理员查看节点日志。',
  ],
  'oidc.invalid_state': [
    'This sign-in has expired, was already used, or began in another browser. Start again.',
    '本次登录已过期、已使用，或是在其他浏览器中发起的，请重新登录。',
  ],
  'oidc.unavailable': [
    'The sign-in service cannot be reached. Retry later, or use a local account.',
    '无法连接统一身份认证系统。请稍后重试，或使用本地账号登录。',
  ],
  'request.invalid_field': ['This value is not valid.', '填写的内容无效。'],
  'account.code_required': ['Enter the code from your authenticator app.', '请输入验证器应用显示的动态验证码。'],
  'account.new_password_required': ['Choose a password that differs from the initial one.', '请设置一个与初始密码不同的新密码。'],
  'account.initial_password_expired': ['The initial password has expired. Ask an administrator for a new one.', '初始密码已过期，请联系管理员重新发放。'],
  'staff.no_rows': [
    'No people were found. The header needs one column each for the staff number, the name and the roles.',
    '未找到人员。表头须有“工号”“姓名”“角色”各一列，其下每行一人；可下载模板填写。',
  ],
  'staff.too_many_rows': ['The list has more than 5,000 rows. Split the file.', '名单超过 5000 行，请拆分后导入。'],
  'account.disabled': ['This account is disabled. Ask an administrator.', '该账号已停用，请联系管理员。'],
  'account.external': ['This account uses single sign-on and has no password here.', '该账号使用统一身份认证，不能在此设置密码。'],
  'account.no_mapped_role': [
    'Your identity is confirmed, but you have no role in this system. Ask an administrator.',
    '身份已验证，但您尚未分配本系统的角色，请联系管理员。',
  ],
  'account.recent_sign_in_required': ['Sign in again first, then continue within 5 minutes.', '请先重新登录，并在 5 分钟内继续操作。'],
  'account.unusable_name': [
    'The sign-in service supplied no usable user name. Ask an administrator.',
    '统一身份认证系统未提供可用的用户名，请联系管理员。',
  ],
  'account.invalid_days': ['Enter 1 to 3660 days.', '请输入 1 至 3660 天。'],
  'account.invalid_display_name': ['Use at most 100 characters on one line.', '姓名不能超过 100 个字符，且不能换行。'],
  'account.locked': [
    'Too many failed sign-ins. Wait 15 minutes, or ask an administrator.',
    '登录失败次数过多，请 15 分钟后重试或联系管理员解锁。',
  ],
  'account.name_reserved': ['This name is reserved.', '该名称为系统保留，请更换。'],
  'account.name_taken': ['This name is taken.', '该名称已被使用。'],
  'account.no_totp_setup': ['Start the authenticator setup again.', '请重新开始绑定验证器。'],
  'account.not_found': ['There is no such account.', '账号不存在。'],
  'account.own_access': ['You cannot disable your own account or remove your own administrator role.', '不能停用本人账号或取消本人的管理员角色。'],
  'account.password_guessable': [
    'This password is easy to guess. Avoid the user name and repeated characters.',
    '密码过于简单，请勿包含用户名或大量重复字符。',
  ],
  'account.password_length': ['Use 10 to 256 characters.', '密码长度须为 10 至 256 个字符。'],
  'account.role_required': ['Choose at least one role.', '请至少选择一个角色。'],
  'account.launch_not_permitted': ['This token lacks the launch permission.', '该令牌未开通 HIS 免登录调阅。'],
  'account.invalid_launch_orders': ['There are too many orders, or one is too long.', '检查申请过多，或项目名称过长。'],
  'account.invalid_launch_link': ['The link was used or has expired. Open the patient again in the HIS.', '链接已使用或已过期，请回到医生工作站重新打开该患者。'],
  'account.outside_launch': ["This page only shows this patient's studies and records their recognition. Sign in for anything else.", '本页仅用于查看和互认当前患者的检查，其他操作请登录影像平台后进行。'],
  'account.session_ended': ['Your session had ended. Retry after signing in.', '登录已失效，请登录后重试。'],
  'account.token_not_found': ['There is no such token.', '令牌不存在。'],
  'account.too_many': ['The limit of accounts or tokens is reached.', '账号或令牌数量已达上限。'],
  'account.wrong_code': ['The code is wrong or already used.', '验证码错误或已使用。'],
  'account.wrong_credentials': ['The user name, password or code is wrong.', '用户名、密码或验证码错误。'],
  'account.wrong_password': ['The current password is wrong.', '当前密码错误。'],
  'audit.too_many': ['Too many records. Export by patient or user.', '记录过多，请按患者或用户分别导出。'],
  'consent.clock_ahead': ["This node's clock is ahead. Tell an administrator.", '本节点时钟偏快，请联系管理员。'],
  'consent.code_revoked': [
    "This code's consent was revoked. The patient needs a new code.",
    '该授权码对应的授权已撤销，请患者重新申领。',
  ],
  'consent.foreign_denial': [
    'Only the hospital that recorded this denial can lift it.',
    '该禁止记录只能由登记它的医院解除。',
  ],
  'consent.invalid_code': [
    'This is not a valid code. Enter all of it, including the part before the slash.',
    '授权码格式不正确，请完整输入（包括斜杠前的医院代码）。',
  ],
  'consent.invalid_days': ['Enter 1 to 3660 days.', '请输入 1 至 3660 天。'],
  'consent.no_such_denial': ['There is no such denial.', '未找到该禁止记录。'],
  'consent.not_certified': [
    'The federation has not confirmed this yet. Check again shortly.',
    '联盟尚未确认，请稍后查看。',
  ],
  'consent.not_found': ['There is no such consent.', '未找到该授权。'],
  'consent.own_site': ['Choose another hospital than your own. Only a signed form for research can name your own.', '请选择本院以外的医院。只有科研用途的书面同意可以授权给本院。'],
  'consent.records_unavailable': [
    "The patient's consents cannot be read now. Retry shortly.",
    '暂时无法读取患者的授权记录，请稍后重试。',
  ],
  'consent.rejected': ['The federation rejected this record.', '联盟未接受该记录。'],
  'consent.too_many_codes': ['This patient has too many unused codes.', '该患者未使用的授权码过多。'],
  ...TRANSFER_ERRORS,
  'holder.cannot_decide': ['The holding hospital cannot decide right now.', '影像所在医院暂时无法处理该请求。'],
  'audit.incomplete': [
    'The patient’s IDs at other hospitals cannot be looked up now, so consultations and reviews may be missing. Try again later.',
    '暂时无法查询该患者在其他医院的患者号，会诊和质控评审记录可能不全，请稍后重试。',
  ],
  'holder.denied': ['The holding hospital denied access.', '影像所在医院拒绝了本次调阅。'],
  'holder.not_here': ['That hospital no longer holds the study.', '该医院已不再保存此检查。'],
  'holder.refused': ['The holding hospital refused the request.', '影像所在医院未接受该请求。'],
  'access.ambiguous_study': ['Several hospitals hold a study with this UID.', '多家医院存在相同 UID 的检查。'],
  'access.uid_collision': [
    "Another patient's study here has the same UID. Tell an administrator.",
    '本院另一位患者的检查使用了相同的 UID，请联系管理员。',
  ],
  'access.other_patient': [
    'The study belongs to another patient. Tell the registration desk.',
    '该检查属于其他患者，请告知登记处核对。',
  ],
  'access.patient_unverified': ["The study's patient cannot be verified now.", '暂时无法核实该检查的患者身份。'],
  'access.copy_closed': ['Access to the fetched copy has ended.', '已调取副本的调阅权限已终止。'],
  'access.closed_after_fetch': ['Access ended while the study was being fetched.', '调取过程中调阅权限已终止。'],
  'access.*': ['The study cannot be opened now.', '暂时无法调阅该检查。'],
  'disclosure.copy_incomplete': ['Not all images of this study have arrived. Wait until it is complete.', '该检查的图像尚未全部传输，请等待传输完成。'],
  'access.incomplete': ['The transfer of this study is interrupted. Try again later.', '该检查的传输已中断，请稍后重试。'],
  'disclosure.access_ended': ['Access has ended. A new consent is required.', '调阅权限已终止，需患者重新授权。'],
  'disclosure.opted_out': ['The patient has refused this hospital access.', '患者已拒绝本院调阅。'],
  'disclosure.revoked_here': ['The consent was revoked. A new consent is required.', '授权已撤销，需患者重新授权。'],
  'disclosure.hidden_identifier': [
    "Search by the patient's resident ID, then open the study.",
    '请改用患者身份证号查询后再调阅。',
  ],
  'disclosure.holder_inactive': ['The holding hospital is not an active member.', '影像所在医院已暂停或退出联盟。'],
  'disclosure.incomplete': ['The transfer is incomplete. Retry to resume it.', '影像传输不完整，重试可继续传输。'],
  'disclosure.transfer_failed': ['The transfer from the holding hospital was interrupted.', '与影像所在医院之间的传输已中断。'],
  'disclosure.not_caught_up': ['This node is still synchronising. Retry shortly.', '系统正在同步数据，请稍后重试。'],
  'disclosure.study_not_found': ['The study is no longer listed. Search again.', '该检查已不在记录中，请重新查询。'],
  'disclosure.*': ['The study cannot be fetched now.', '暂时无法调取该检查。'],
  'identity.ambiguous_patient_id': [
    'Several patients have this ID. Use the resident ID.',
    '该患者号对应多名患者，请改用身份证号。',
  ],
  'identity.invalid_birth_date': ['Enter a valid date as YYYY-MM-DD.', '请按 YYYY-MM-DD 格式输入有效日期。'],
  'identity.invalid_move_target': ['This patient ID is not valid.', '目标患者号无效。'],
  'identity.invalid_sex': ['Choose a sex from the list.', '请从列表中选择性别。'],
  'identity.invalid_text': ['The text is too long or has invalid characters.', '内容过长或含有无效字符。'],
  'identity.local_id_required': ["Enter this hospital's patient ID.", '请输入本院患者号。'],
  'identity.mistyped': ['This number looks mistyped. Check it against the document.', '号码可能有误，请与证件核对。'],
  'identity.move_contradicts': [
    'The details contradict those of the target patient. If that is the right patient, enter the name, sex and birth date.',
    '患者信息与目标患者不符。如确为该患者，请同时填写姓名、性别和出生日期。',
  ],
  'identity.no_conflict': ['These studies have no conflict.', '这些检查不存在身份冲突。'],
  'identity.no_resend': ['The study was not resent under another ID.', '该检查未以其他患者号重新发送。'],
  'identity.not_confirmable': ['This number cannot be confirmed.', '该号码无法人工确认。'],
  'identity.not_identifying': ['This is a placeholder and identifies nobody.', '该号码为占位号码，无法识别患者。'],
  'identity.nothing_to_confirm': ['This number needs no confirmation.', '该号码无需确认。'],
  'identity.nothing_to_correct': ['Change at least one detail.', '请至少修改一项信息。'],
  'identity.other_patient': ['The studies belong to different patients.', '这些检查属于不同患者。'],
  'identity.other_site': ["Another hospital on this server uses this patient ID. Ask the server's operator.", '共用本服务器的其他医院也使用该患者号，请联系运维人员处理。'],
  'identity.row_not_found': ['The crosswalk has no such entry.', '患者号对照表中没有该记录。'],
  'identity.same_patient_id': ['The study already has this patient ID.', '该检查已属于此患者号。'],
  'identity.study_not_found': ['There is no such study here.', '本院没有该检查。'],
  'input.invalid_identifier': ['This is not a valid ID. Check it against the document.', '号码无效，请与证件核对。'],
  'input.invalid_justification': ['Give a short reason on one line.', '请简要填写原因，不要换行。'],
  'input.invalid_uid': ['This is not a valid study UID.', '检查 UID 无效。'],
  'input.invalid_user': ['Use only letters, digits and . _ - @', '只能使用字母、数字和 . _ - @'],
  'input.site_not_member': [
    'This hospital is not a member yet. Ask IT to follow “Add a township” in the manual.',
    '本院尚未加入联盟，请信息科按手册中的“新增卫生院”办理。',
  ],
  'input.unknown_site': ['This hospital is not a member.', '该医院不是联盟成员。'],
  'keys.backfill_paused': ["Today's budget for old studies is used up. They follow later.", '今日历史检查补登额度已用完，稍后将自动继续。'],
  'keys.budget_exhausted': ["This hospital's lookup quota is used up. Retry later.", '本院查询额度已用完，请稍后重试。'],
  'keys.core_unreachable': ['The federation cannot be reached. Retry later.', '暂时无法连接联盟服务器，请稍后重试。'],
  'keys.observer': ["A regulator's node cannot look up patients.", '监管节点不能查询患者。'],
  'lookup.not_logged': [
    'The lookup could not be audited, so it was refused. Tell an administrator.',
    '查询无法记入审计日志，已被拒绝，请联系管理员。',
  ],
  'lookup.*': [
    'The audit trail was altered or is incomplete. Report this at once.',
    '审计日志被篡改或有缺失，请立即上报。',
  ],
  'storage.disk_full': ["The server's disk is full. Tell an administrator.", '服务器磁盘已满，请联系管理员。'],
  'storage.*': ["The server's storage failed. Tell an administrator.", '服务器存储出现故障，请联系管理员。'],
  ...AI_ERRORS,
  ...ACCESS_ERRORS,
  ...RECOGNITION_ERRORS,
  ...CONSULTATION_ERRORS,
  ...GENERAL_ERRORS,
  ...HL7_ERRORS,
  ...MERGE_ERRORS,
  ...COPY_ERRORS,
  ...RESEARCH_ERRORS,
  ...RESULT_ERRORS,
  ...RETENTION_ERRORS,
  ...TEACHING_ERRORS,
  ...SECURITY_ERRORS,
  ...DEVICE_ERRORS,
  ...STORAGE_ERRORS,
  ...SETUP_ERRORS,
  ...FILM_ERRORS,
} satisfies Record<string, Entry>;
