// Labels for laboratory and pathology results.
import type { Entry } from '.';

export const LAB_TEXT = {
  labResults: ['Laboratory and pathology results', '检验与病理结果'],
  labMayLack: ['Only a limited number of results is sent automatically. Ask the requester for any that you miss.', '自动发送的检验结果条数有限，可能不全；如需其他结果，请联系申请医师。'],
  labChartFull: ['This patient has too many results to keep. Look for older routine ones in the laboratory system.', '该患者的结果条数已达上限，较早的常规检验结果可能未显示，请到检验系统查询。'],
  labChoose: ['Only the ticked results are sent. Their corrections follow automatically.', '仅发送勾选的结果；结果如有更正，将自动同步给会诊专家。'],
  labRange: ['Reference range {range}', '参考范围 {range}'],
  labTaken: ['Taken {time}', '采样时间 {time}'],
  labToday: ['today', '今天'],
  labAge: ['{days} d ago', '{days} 天前'],
  labKidney: ['Latest kidney function', '最近一次肾功能'],
  labNoKidney: ['No result of the last 90 days was received. The laboratory system may have one.', '未收到近 90 天的肾功能结果，请以检验系统为准。'],
  labReview: ['Agreement with pathology', '影像与病理诊断符合情况'],
  labRecordReview: ['Compare with pathology', '登记病理对照'],
  labConclusion: ['Pathology conclusion', '病理诊断'],
  labReviewOutdated: ['The conclusion has changed. Compare again.', '病理结果已变更，请重新对照'],
} as const satisfies Record<string, Entry>;

export const LAB_TERMS = {
  labStatus: {
    preliminary: ['Preliminary', '初步结果'],
    final: ['Final', '已审核'],
    corrected: ['Corrected', '已更正'],
    withdrawn: ['Withdrawn', '已撤回'],
  },
  pathologyVerdict: {
    agrees: ['Agrees', '符合'],
    'partly-agrees': ['Partly agrees', '部分符合'],
    disagrees: ['Disagrees', '不符合'],
  },
} as const satisfies Record<string, Record<string, Entry>>;
