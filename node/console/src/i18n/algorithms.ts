// Labels and errors for algorithms and their results.
import type { Entry } from '.';

export const AI_TEXT = {
  algorithms: ['Algorithms', '算法管理'],
  'algorithm-results': ['Algorithm results', '算法结果'],
  aiResultsHelp: ['Patients and other hospitals see no result until a doctor accepts it.', '算法结果仅供参考。医生采纳之前，患者和外院均无法看到。'],
  aiFindings: ['Findings of quality algorithms', '智能质控提示'],
  aiBy: ['Algorithm {name}', '算法 {name}'],
  aiSuspected: ['Suspected critical finding', '疑似危急值'],
  aiDefect: ['Check the images', '请核查图像'],
  aiView: ['View {name}', '查看 {name}'],
  aiAccept: ['Accept', '采纳'],
  aiReject: ['Reject', '不采纳'],
  aiAskAccept: ['Add these results to the study for good? Whoever may see the study will see them.', '采纳后结果将归入该检查，有权调阅者均可看到，且不能撤销。是否采纳？'],
  aiAskConfirm: ['Confirm these findings?', '确认该质控提示属实？'],
  aiAskReject: ['Reject these results for good?', '确定不采纳？此操作不能撤销。'],
  aiStaysHere: ["A document that could pass for a doctor's report is not added to the study, even if accepted.", '可能被误认为医生报告的文档，采纳后也不归入该检查。'],
  aiRegister: ['Register an algorithm', '登记算法'],
  aiAskRemove: ['Remove its device and token first, or what they send will join studies unreviewed. Remove it?', '请先删除其设备并撤销令牌，否则其后续发送的结果将不经审核直接归入检查。是否删除？'],
  aiName: ['Algorithm', '算法名称'],
  aiVersion: ['Version', '版本'],
  aiRegistration: ['Medical device registration number', '医疗器械注册证编号'],
  aiTask: ['Task', '用途'],
  aiMode: ['Mode', '运行方式'],
  aiDeviceHelp: ['A registered device. All that it sends counts as a result, so never name a scanner or the PACS.', '须先在“设备”页面登记。该设备发来的内容一律视为算法结果，请勿填写检查设备或 PACS。'],
  aiStowPath: ['STOW-RS path for images', '接收图像的 STOW-RS 路径'],
  aiToken: ['Name of its token for results', '回传结果的令牌名称'],
  aiStoreOtherwise: ['Empty for C-STORE', '使用 C-STORE 时留空'],
  aiModality: ['Modality', '检查类型'],
  aiDeadline: ['Deadline (s)', '时限（秒）'],
  aiStudyWords: ['Study description or body part contains one of', '检查描述或部位包含任一关键词'],
  aiSeriesWords: ['Series description contains one of', '序列描述包含任一关键词'],
  aiImagesMin: ['Fewest images in a series', '序列最少图像数'],
  aiThickness: ['Greatest slice thickness (mm)', '最大层厚（mm）'],
  aiAlertCodes: ['Alert codes', '预警编码'],
  aiAlertCodesHelp: ['The codes in its structured reports that mean a critical finding or a quality defect. Ask the vendor.', '结构化报告中表示危急值或质量缺陷的编码，请向厂商索取。'],
  aiJobs: ['Answered / jobs', '已返回 / 任务数'],
  aiFailures: ['Failures', '失败数'],
  aiDelay: ['Mean delay (s)', '平均用时（秒）'],
  aiFlagged: ['Alerts', '预警数'],
  aiAcceptance: ['Acceptance rate', '采纳率'],
} as const satisfies Record<string, Entry>;

export const AI_TERMS = {
  aiTask: { diagnosis: ['Diagnosis', '辅助诊断'], quality: ['Quality', '图像质控'] },
  aiMode: { visible: ['Visible', '正式运行'], shadow: ['Unseen', '后台试运行'], stopped: ['Stopped', '停用'] },
  aiState: {
    queued: ['Queued', '等待发送'],
    running: ['Running', '分析中'],
    failed: ['Failed', '失败'],
    undecided: ['Not reviewed', '未经医生确认'],
    accepted: ['Accepted', '已采纳'],
    rejected: ['Rejected', '未采纳'],
  },
  aiFailure: {
    undelivered: ['The images could not be sent in time', '图像未能在时限内送达'],
    refused: ['The algorithm refused the images', '算法拒收图像'],
    unanswered: ['No result came in time', '未在时限内返回结果'],
  },
} as const satisfies Record<string, Record<string, Entry>>;

export const AI_ERRORS = {
  'algorithm.changed': ['The results have changed, or were decided on meanwhile. Look at them again.', '结果已有更新或已由他人处理，请重新查看。'],
  'algorithm.device_in_use': ['Another running version has this device or token. Stop it, or give this one its own.', '该设备或令牌已被另一个运行中的版本使用。请先停用该版本，或改用其他设备和令牌。'],
  'algorithm.invalid': ['This value is missing, too long, unknown or invalid.', '此项未填写、过长、不存在或格式有误。'],
  'algorithm.not_found': ['This algorithm or result no longer exists. Reload the page.', '该算法或结果已不存在，请刷新页面。'],
  'algorithm.too_many': ['No more algorithms can be registered. Remove old versions.', '算法数量已达上限，请删除旧版本。'],
} as const satisfies Record<string, Entry>;
