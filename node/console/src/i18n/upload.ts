// Labels and sentences for uploading and downloading images.
import type { Entry } from '.';

export const UPLOAD_TEXT = {
  'image-upload': ['Upload images', '上传影像'],
  downloadStudy: ['Download', '下载'],
  imageOrigin: ['Where were the images made?', '影像来源'],
  'origin-outside': ['At another institution', '外院影像'],
  'origin-outside-help': [
    "For example a patient's disc. The images are kept apart from this hospital's patients, even if a patient ID is the same.",
    '如患者自带的光盘。即使患者编号相同，也不会归入本院患者名下。',
  ],
  'origin-own': ['At this hospital', '本院影像'],
  'origin-own-help': ['The images are filed under the patient ID that they carry.', '按影像中的患者编号归入本院患者名下。'],
  uploadFiles: ['Upload files or ZIP archives', '上传文件或 ZIP 压缩包'],
  uploadFolder: ['Upload a folder', '上传文件夹'],
  uploading: ['{done} of {total} files. Stay on this page until the upload has finished.', '已处理 {done} / {total} 个文件。上传完成前请勿离开本页。'],
  uploadResult: ['Result', '结果'],
  'upload-stored': ['Stored', '已保存'],
  'upload-quarantined': ['In quarantine', '已隔离待审'],
  'upload-skipped': ['Skipped: not an image', '已跳过：非影像文件'],
  'upload-conflict': ["Another patient's ID", '患者编号冲突'],
  'upload-full': ['The disk is full', '磁盘已满'],
  'upload-refused': ['Refused', '已拒收'],
  'upload-unreadable': ['Cannot be read', '无法读取'],
  'upload-unsent': ['Not sent', '未上传'],
  uploadConflictHelp: [
    'A patient here has the same ID but another name, sex or birth date. If the images come from another institution, say so above and upload them again.',
    '本院已有相同编号的患者，但姓名、性别或出生日期不符。如为外院影像，请选择“外院影像”后重新上传。',
  ],
  uploadAgain: ['Upload the same files again to send the rest. Nothing is stored twice.', '重新上传同一批文件即可补传，已保存的文件不会重复保存。'],
  outsideStored: [
    "Search for the patient by name to open the study. To add it to a patient's history here, have it moved to that patient.",
    '可按姓名查找并打开该检查。如需归入本院患者的检查记录，请将该检查转移至该患者名下。',
  ],
} satisfies Record<string, Entry>;
