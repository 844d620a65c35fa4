// Audit details and quarantine causes that concern algorithms.
import type { Entry } from '..';

export const ALGORITHMS = {
  'algorithms.runs': ['algorithm {text} runs on {text}', '算法 {1} 在 {2} 上正式运行'],
  'algorithms.runs_unseen': ['algorithm {text} runs unseen on {text}', '算法 {1} 在 {2} 上后台试运行'],
  'algorithms.stopped': ['algorithm {text} was stopped', '停用算法 {1}'],
  'algorithms.removed': ['algorithm {text} was removed', '删除算法 {1}'],
  'algorithms.sent': ['to the algorithm {text}: {count} objects', '发送至算法 {1}：{2} 个文件'],
  'algorithms.listed': ['algorithm results', '算法结果'],
  'algorithms.accepted': ['accepted the results of {text}', '采纳 {1} 的结果'],
  'algorithms.rejected': ['rejected the results of {text}', '不采纳 {1} 的结果'],
  'algorithms.added': ['added a series of uncertain origin to its study', '将来源待确认的序列归入检查'],
  'algorithms.kept_out': ['kept a series of uncertain origin out of its study', '未将来源待确认的序列归入检查'],
  'algorithms.possible': ["it may be an algorithm's result, and its study has no images yet or no room", '可能是算法结果，且所属检查的图像尚未收到或待确认内容已满'],
  'algorithms.no_job': ['an algorithm sent it, but has no open job for its study', '由算法发来，但该检查没有对应的未结任务'],
  'algorithms.other_patient': ['an algorithm sent it, but it names another patient than its study', '由算法发来，但患者与所属检查不符'],
  'algorithms.repeated_uid': ["an algorithm's result and a different object have this SOP Instance UID", '算法结果与另一个文件的实例 UID 重复'],
} as const satisfies Record<string, Entry>;
