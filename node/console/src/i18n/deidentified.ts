// Labels and errors for de-identified copies and their review.
import type { Entry } from '.';

export const COPY_TEXT = {
  'copy-review': ['De-identification', '去标识化审核'],
  heldHelp: ['These series go to teaching or research only after you have looked at them.', '以下序列须经人工审核后，才能用于教学或科研。'],
  heldSeries: ['Series', '序列'],
  heldImages: ['{count} images, {columns} × {rows}', '{count} 幅，{columns} × {rows}'],
  heldText: ['May have burned-in text', '图像上可能带有文字'],
  heldFace: ['A face could be rebuilt', '可能重建出面部'],
  heldReview: ['Review', '审核'],
  heldViewer: ['See every frame in the viewer', '在阅片器中逐帧查看'],
  releasedDevices: ['Released devices', '已放行的设备'],
  releasedBy: ['Released by', '放行人'],
  releasedWithdraw: ['Withdraw the release', '撤销放行'],
  releasedWithdrawHelp: ['Copies with unreviewed images of this device are recalled. Research studies return here for review; teaching cases must be added again.', '含该设备未经人工审核图像的副本将被召回：科研检查重新进入审核，教学病例须重新添加。'],
  maskHelp: ['Drag over every name, number and date. The masks apply to all images of the series.', '请拖动鼠标框选图像上的姓名、编号和日期。遮盖区域将应用于本序列的全部图像。'],
  maskClear: ['Clear the masks', '清除遮盖'],
  maskRelease: ['Release', '放行'],
  maskExclude: ['Leave this series out', '剔除本序列'],
  maskRemember: ['Release this device’s other images of this size with the same masks', '该设备同尺寸的其他图像沿用此遮盖，不再逐一审核'],
  maskFace: ['I approve the release although a face could be rebuilt', '我已知晓可能重建出面部，仍同意放行'],
  maskFaceRequired: ['Confirm this, or leave the series out.', '请勾选确认，或剔除本序列。'],
  maskUnseen: ['The image cannot be shown. Leave the series out, or try again later.', '图像无法显示。请剔除本序列，或稍后重试。'],
} satisfies Record<string, Entry>;

export const COPY_TERMS = {
  copyUsage: { research: ['Research', '科研'], teaching: ['Teaching', '教学'] },
  deidentifiedState: {
    making: ['Being de-identified', '正在去标识化'],
    held: ['Awaits review', '待审核'],
    arriving: ['Arriving', '正在传输'],
    ready: ['Ready', '可用'],
    closed: ['Closed', '已停用'],
  },
  copyClosure: {
    'not-permitted': ['Consent or permission has ended', '患者授权或医院许可已终止'],
    withdrawn: ['The study was withdrawn or erased', '原检查已撤回或删除'],
    corrected: ['The study was changed or corrected', '原检查已变更或更正'],
    ended: ['Its use has ended', '使用已结束'],
    empty: ['No image could be released', '没有可放行的图像'],
    restored: ['Its hospital restored a backup; it arrives again if it is still permitted', '提供方已从备份恢复；如授权仍有效，将重新送达'],
  },
} satisfies Record<string, Record<string, Entry>>;
