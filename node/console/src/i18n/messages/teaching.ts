// The server's messages about teaching.
import type { Entry } from '..';

export const TEACHING = {
  'teaching.began': ['began a teaching case', '开始编写教学病例'],
  'teaching.added': ['added a teaching case', '添加教学病例'],
  'teaching.edited': ['edited a teaching case', '修改教学病例'],
  'teaching.published': ['published a teaching case: {text}', '发布教学病例，依据：{1}'],
  'teaching.withdrew': ['withdrew a teaching case', '撤下教学病例'],
} satisfies Record<string, Entry>;
