// Labels and sentences of the patient's page and of today's patients.
import type { Entry } from '.';

export const PATIENT_TEXT = {
  patientDetails: ['Patient details', '患者基本信息'],
  patientYears: ['{count} y', '{count} 岁'],
  patientMonths: ['{count} mo', '{count} 个月'],
  patientDays: ['{count} d', '{count} 天'],
  patientUnnamed: ['Name not on file here', '本院未登记姓名'],
  patientNamedBy: ['Name from {site}: check it with the patient', '姓名来自{site}，请与患者核对'],
  patientStatedAt: ['{site}: {person}', '{site}：{person}'],
  patientDiffers: [
    "A study has another name, sex or birth date. Check that it is this patient's before you use it.",
    '检查上的姓名、性别或出生日期与本院信息不一致，请先核实是否为同一患者。',
  ],
  allStudiesOfPatient: ['All examinations', '历次检查'],
  previewedStudy: ['Report and images', '报告与图像'],
  previewStudy: ['Show', '查看'],
  previewShown: ['Shown', '正在查看'],
  studiesMoved: ['Removed from this history after a correction of patient identity:', '患者身份已更正，以下检查已从本列表移除：'],
  refreshHistory: ['Refresh the history', '刷新检查列表'],
  previewAgain: ['Open it again', '重新调阅'],
  previewNextSteps: ['Continue to open', '继续调阅'],
  thumbnailOf: ['Thumbnail: {name}', '缩略图：{name}'],
  noThumbnails: ['No thumbnails. Open the images to see them.', '暂无缩略图，请调阅图像查看。'],
  acceptFinal: ['A mistake can be corrected later.', '如有误，提交后可更正。'],
  acceptWaiting: ['Saving once all images are here. Keep this page open.', '图像接收完毕后即保存，请勿关闭本页。'],
  acceptWithNote: ['Accept with a note', '填写备注并互认'],
  acceptedEvidence: ['This hospital keeps a copy as evidence.', '本院已留存该检查备查。'],
  todaysPatients: ["Today's patients", '今日患者'],
  noPatientsToday: ['Patients appear here once you have an encounter with them or order an examination.', '暂无患者。您接诊或开具检查申请后，患者会显示在这里。'],
  morePatientsToday: ['Only the latest patients are listed. Search for the others.', '仅显示最近的患者，其他患者请直接查询。'],
  awaitsDecision: ['Recognition to decide', '互认待处理'],
} satisfies Record<string, Entry>;
