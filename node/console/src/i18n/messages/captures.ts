// The server's messages about pictures, documents and film sheets.
import type { Entry } from '..';

export const CAPTURES = {
  'captures.format': ['this file format is not supported; save it as JPEG, PNG, BMP, PDF or MP4 with H.264', '不支持此文件格式，请另存为 JPEG、PNG、BMP、PDF 或 H.264 编码的 MP4'],
  'captures.dicom': ['this is already a DICOM file; send it with the image upload', '这已是 DICOM 文件，请在“上传影像”页上传'],
  'captures.too_large': ['the file exceeds 128 MiB; split the video, or lower its resolution', '文件超过 128 MiB，请分段或降低分辨率'],
  'captures.interrupted': ['the file exceeds 128 MiB or did not arrive in time; send a smaller one', '文件超过 128 MiB 或上传超时，请缩小后重试'],
  'captures.picture': ['the picture is damaged, unusual or over 22 megapixels; save it as a smaller RGB JPEG or PNG', '图片已损坏、格式特殊或超过 2200 万像素，请缩小并另存为普通的 JPEG 或 PNG'],
  'captures.document': ['the document is incomplete or exceeds 16 MiB; scan it again at a lower resolution', '文档不完整或超过 16 MiB，请降低分辨率重新扫描'],
  'captures.video': ['the video is damaged, rotated or not plain H.264 up to level 4.2; convert it to an H.264 MP4 of at most 1080p', '视频已损坏、带旋转标记或编码不受支持，请转换为 H.264 编码、不超过 1080p 的 MP4'],
  'captures.kind': ['the kind does not suit the file; a PDF is a request form, laboratory result or report, and a video is none of these nor a film', '资料类型与文件不符：PDF 只能是申请单、检验结果或诊断报告；视频只能是临床照片、超声或内镜'],
  'captures.patient': ['this hospital has no single named patient with this ID; register the patient, or choose an examination', '无法按此编号确定本院的患者，请先登记患者，或选择一项检查'],
  'captures.study': ['this patient has no single such study or open order here; choose again', '无法确定该患者的这项检查或申请，请重新选择'],
  'captures.film': ['a photographed film has a study of its own; choose only the patient', '翻拍胶片须单独归档'],
  'captures.order': ['this file would close an order that it does not fulfil; choose only the patient, or wait for the images', '该申请尚无影像，归入此文件会使其被当作已完成。请单独归档，或等影像到达后再归入'],
  'captures.report': ['only a doctor or the reporting system may file a report; choose another kind', '只有医师或报告系统可以归档诊断报告，请选择其他类型'],
  'captures.date': ['the date must be today or earlier', '日期不能晚于今天'],
  'captures.held': ['the file was held for review; see the quarantine list', '文件已被隔离，请到隔离区查看'],
  'captures.withdrawn': ['this file was withdrawn from the study; send a corrected one', '此文件已从该检查撤回，请上传更正后的文件'],
  'captures.changed': ['the file has changed or left its folder; list the folder again', '文件已变动或已移走，请刷新列表'],
  'captures.folder': ['cannot read or change the watched folder; check its path and permissions: {phrase}', '无法读写监视文件夹，请检查路径和权限：{1}'],
  'captures.instructions': ['the instructions are invalid or older than the file; write them again, with the patient and the kind', '说明文件无效或早于影像文件，请重新写入，并注明患者和资料类型'],
  'captures.account': ['filing pictures and documents needs an account or a token; create one first', '图文归档需要账号或令牌，请先创建'],
  'captures.previewed': ['a file in a watched folder', '监视文件夹中的文件'],
  'captures.window': ['give a centre and a positive width, such as 40,400', '请填写窗位和大于零的窗宽，如 40,400'],
  'captures.no_image': ['there is no still image to print, or over 120 series; download the study instead', '没有可打印的静态图像，或序列超过 120 个，请改为下载'],
  'captures.no_font': ['no Chinese TrueType font is installed', '服务器未安装中文字体'],
} satisfies Record<string, Entry>;
