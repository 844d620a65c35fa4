// Labels and errors for merges of patient IDs.
import type { Entry } from '.';

export const MERGE_TEXT = {
  merges: ['Merges', '患者合并'],
  mergeSearch: ['Patient ID or resident ID number', '患者号或身份证号'],
  mergeRetired: ['Retired patient', '被合并的患者'],
  mergeSurvivor: ['Merged into', '合并至'],
  mergeStanding: ['Merged', '已合并'],
  mergeUndone: ['The merge is undone', '合并已撤销'],
  mergeUndoing: ['Being undone', '正在撤销'],
  mergeUndo: ['Undo the merge', '撤销合并'],
  mergeUndoHelp: [
    'Each patient gets back what they had before. Grants, codes, credentials and encounters from the time of the merge end, and its denials hold for both. Separate the two in the HIS as well.',
    '两位患者将各自恢复合并前的资料。合并期间办理的授权、授权码、授权凭证和就诊登记将失效；其间登记的禁止调阅对两人均有效。请同时在 HIS 中拆分这两位患者。',
  ],
  mergeNoJournal: [
    'What each had before this merge is unknown. Both lose the documents that they share, and all their grants, codes and encounters at this hospital.',
    '系统没有本次合并前的记录。两人共用的证件号将被移除，在本院办理的全部授权、授权码和就诊登记将失效，需重新办理。',
  ],
  mergeAllow: ['Allow again', '允许重新合并'],
  mergeAllowHelp: [
    'Only if the two are one person after all. The merge is accepted when the HIS sends it again.',
    '仅在确认两者为同一人时使用。此后 HIS 再次发送合并消息时，系统将予以合并。',
  ],
  mergeResult: ['Result', '查看结果'],
  mergePending: [
    'Not finished yet. The node keeps trying; look at the result again later.',
    '部分处理尚未完成，系统会自动重试，请稍后再次查看结果。',
  ],
  mergeEnded: [
    'Revoked grants: {grants}. Ended codes: {codes}. Closed encounters: {encounters}.',
    '已撤销授权 {grants} 项，作废授权码 {codes} 个，结束就诊登记 {encounters} 项。',
  ],
  mergeDenials: ['These patients got a denial that may be theirs. Ask them whether to keep it.', '已为以下患者补登禁止调阅，请向本人确认是否保留。'],
  mergeRemoved: ['These documents may be either patient’s. Add each for its owner.', '以下证件号无法确定归属，已从两人名下移除。请核实后为本人重新登记。'],
  mergeShared: [
    'Both had these documents before, so they still count as one person. Remove the wrong crosswalk row.',
    '两人在合并前就登记了相同的证件号，因此仍被视为同一人。请在患者号对照表中删除错误的记录。',
  ],
  mergeReturnedStudies: ['Returned studies', '已归还原患者的检查'],
  mergeReturnedOrders: ['Returned orders', '已归还原患者的申请'],
  mergeCheckStudies: ['Check whose these studies are, and keep or move them. They are not shared until then', '请核对以下检查属于哪位患者，保留原归属或转至其他患者；处理前暂停对外提供'],
  mergeCheckOrders: ['Check whose these orders are, and resend or cancel them in the HIS', '请核对以下申请属于哪位患者，并在 HIS 中重新发送或取消'],
} satisfies Record<string, Entry>;
