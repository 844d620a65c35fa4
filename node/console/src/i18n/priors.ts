// Labels and sentences about a patient's earlier and later studies.
import type { Entry } from '.';

export const PRIOR_TEXT = {
  newerStudy: ['This is not the latest study. There is a newer one: {study}', '这不是最新的检查，患者此后还做过：{study}'],
  sameDayStudy: ['This may not be the latest study. There is another of the same day: {study}', '这可能不是最新的检查，患者同一天还做过：{study}'],
  showNewerStudy: ['Show that study', '查看该检查'],
  bookingNotPerformed: ['No images of this {item} have arrived. Any study below is another examination.', '本次{item}尚无图像和报告，下方如有影像或报告，均属其他检查。'],
  bookingMaybePerformed: ['No images could be matched to this {item}. Check the date and the examination below.', '尚无图像对应到本次{item}，请核对下方检查的日期和项目。'],
  bookingSeveralStudies: ['This examination arrived as {count} studies. The list below has the others.', '本次检查分为 {count} 份上传，其余请在下方“历次检查”中查看。'],
  otherStudies: ['Other studies', '患者其他检查'],
  otherStudyCount: ['Other studies: {count}', '其他检查 {count} 项'],
  noOtherStudies: ['No other study was found.', '未查到该患者的其他检查。'],
  otherStudiesLoading: ['Looking for other studies…', '正在查询其他检查…'],
  otherStudiesPartial: ['The list may be incomplete', '可能不全'],
  otherStudiesUnknown: [
    "The history cannot be listed: the patient's identity is under review, or the requesting hospital has not sent an identifier.",
    '暂时无法列出历次检查：患者身份尚待核实，或申请医院尚未提供患者标识。',
  ],
  otherStudiesStale: ['This node is cut off from the federation. Recent studies elsewhere may be missing.', '本节点与联盟暂时断开，外院近期的检查可能未列出。'],
  priorReport: ['Report of {date}', '{date} 报告'],
  priorWithoutReport: ['{date}: no report', '{date} 无报告'],
  priorPoor: [' (failed quality)', '（质控不合格）'],
  priorSensitiveHere: [
    "A sensitive study of this hospital, which is not part of the case. Do not mention it to another hospital without the patient's consent.",
    '本院敏感检查，未随本次申请附上。未经患者同意，请勿在报告或讨论中向外院提及。',
  ],
  priorArriving: ['{date}: fetching', '{date} 调取中'],
  priorUnavailable: ['{date}: cannot be opened', '{date} 无法调阅'],
  priorAutomatic: ['Added by the system', '由系统附上'],
  priorLater: ['Later', '晚于本次'],
  priorAsk: ['Fetch', '调取'],
  priorWanted: ["Waiting for the requesting hospital's node.", '正在等待申请医院的节点处理。'],
  priorRefused: [
    "It cannot be added automatically. Ask the requesting hospital, which may need the patient's separate consent.",
    '该检查不能自动调取，可能需要患者另行同意。请联系申请医院补充。',
  ],
  priorNotInCase: ['Not part of this case. The requesting hospital can add it.', '未随本次申请附上，可由申请医院补充。'],
  assignmentPriors: ['Readers open priors', '阅片任务可调阅既往检查'],
  assignmentPriorsHelp: [
    "An assigned reader opens a case's ordinary priors at other hospitals without a code, until the report is signed. Opt-outs still apply.",
    '阅片医师在报告签发前，无需授权码即可调阅该患者在其他医院的普通既往检查。患者禁止调阅的除外。',
  ],
} satisfies Record<string, Entry>;
