// Sentences for the error codes of consultations.
import type { Entry } from '.';

export const CONSULTATION_ERRORS = {
  'consultation.already_open': [
    'A consultation of this service is already open for this study. Find it under Consultations.',
    '该检查已有同类会诊正在进行，请在“会诊申请”中查看。',
  ],
  'consultation.taken': ['This case is no longer in your pool. A colleague may have taken it.', '该检查已不在待阅列表中，可能已被其他医师领取。'],
  'consultation.unconfirmed': [
    'The requesting hospital has not answered yet. The case enters your worklist when it does; read another meanwhile.',
    '暂时联系不上申请医院。连接恢复后，该检查会进入您的阅片任务，请先阅其他检查。',
  ],
  'consultation.worklist_full': ['Your worklist is full. Finish a case before you take another.', '您的阅片任务已满，请先完成已领取的检查。'],
  'consultation.attachment_pending': ['The attachment has not arrived yet. Retry later.', '附件尚未传到本院，请稍后重试。'],
  'consultation.attachment_too_large': [
    'A case takes 10 attachments of up to 5 MiB each, and 16 MiB together. Remove some, or make them smaller.',
    '每例会诊最多 10 个附件，单个不超过 5 MiB，合计不超过 16 MiB。请删减或压缩附件。',
  ],
  'consultation.case_full': ['The case has reached its limit of entries. Request a new consultation.', '该会诊的记录数已达上限，请重新申请会诊。'],
  'consultation.draft_changed': ['The draft was changed in another window. Choose which text to keep.', '草稿已在其他窗口中修改，请选择要保留的内容。'],
  'consultation.incomplete': ['Fill in the required fields.', '请填写必填项。'],
  'consultation.invalid': ['This entry is not accepted. Correct it as the details say.', '填写的内容不符合要求，请参照详情修改。'],
  'consultation.needs_signed_form': [
    'A study of this case is sensitive, so the patient must agree on a signed form.',
    '本次会诊包含敏感检查，须患者签署书面知情同意书。',
  ],
  'consultation.no_contract': [
    'No consultation contract with this hospital is in force. Both hospitals must agree on one first.',
    '与该院没有生效的会诊协议，请双方先签订协议。',
  ],
  'consultation.not_active': [
    'The federation has not activated protocol 2, which consultations need. Tell an administrator.',
    '联盟尚未启用会诊所需的协议版本 2，请联系管理员。',
  ],
  'consultation.not_allowed': [
    'You cannot take this step now. The case may have been closed or reassigned; see its timeline.',
    '当前无法执行此操作。会诊可能已结束或已改派，请查看会诊过程记录。',
  ],
  'consultation.not_eligible': [
    'The expert is not eligible or not available for this case. Check the title, certificates and duty hours under Experts.',
    '该专家不具备本次会诊的资质或暂时无法接诊。请在“会诊专家”中核对职称、证书和值班时间。',
  ],
  'consultation.not_found': ['There is no such consultation, or you take no part in it.', '该会诊不存在，或您未参与该会诊。'],
  'consultation.not_viewed': ["Open the study's present images before you submit the report.", '请先调阅该检查的最新图像，再提交报告。'],
  'consultation.referral_changed': ['The referral has changed, and no longer allows this.', '该转诊的状态已变化，不能再执行此操作。'],
  'consultation.referral_not_found': ['This hospital has no such referral.', '本院没有该转诊记录。'],
  'consultation.prior_in_doubt': [
    "The patient's identity in this study or in a prior is under review. Leave the priors out, or wait for the review.",
    '本次检查或所选既往检查的患者身份待核实。请去掉既往检查，或待身份核对完成后再添加。',
  ],
} satisfies Record<string, Entry>;
