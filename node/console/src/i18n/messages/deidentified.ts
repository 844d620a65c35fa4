// The server's messages about de-identified copies and research.
import type { Entry } from '..';

export const DEIDENTIFIED = {
  'copies.excluded': ['excluded a series from a de-identified copy', '从去标识化副本中剔除一个序列'],
  'copies.released_device': ["released a device's images with {count} masks", '放行某设备的图像，遮盖 {1} 处'],
  'copies.withdrew_device': ['withdrew the release of the device {text}', '撤销对设备 {1} 的放行'],
  'copies.released_series': ['released a series with {count} masks', '放行一个序列，遮盖 {1} 处'],
  'copies.for_research': ['a de-identified copy for research', '去标识化副本，用于科研'],
  'copies.for_teaching': ['a de-identified copy for teaching', '去标识化副本，用于教学'],
  'research.counted': ['counted studies for research', '查询科研检查数量'],
  'research.applied_project': ['applied for the research project {word}', '申请科研项目 {1}'],
  'research.approved_project': ['approved the research project {word}', '批准科研项目 {1}'],
  'research.declined_project': ['declined the research project {word}', '不予批准科研项目 {1}'],
  'research.ended_project': ['ended the research project {word}', '终止科研项目 {1}'],
  'research.confirmed_project': ['confirmed the recalls of the research project {word}', '确认已删除科研项目 {1} 的召回检查'],
} satisfies Record<string, Entry>;
