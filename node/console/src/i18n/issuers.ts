// The words of the issuers that devices and clouds state.
import type { Entry } from '.';

export const ISSUER_TEXT = {
  issuersTitle: ['Issuers that sources state', '各来源填写的患者号分配机构'],
  issuersHelp: [
    "Patient IDs with another issuer than the hospital's do not match its crosswalk. Ignore an issuer only if its IDs are the hospital's own.",
    '分配机构与本院不同的患者号无法通过本院的对照表关联。只有确认这些患者号就是本院的患者号时，才可忽略其分配机构。',
  ],
  issuerProposal: [
    'Most recent studies from {source} link to nobody. They would if the issuer {issuer} were ignored.',
    '来自 {source} 的近期检查大多未能关联到患者。忽略分配机构 {issuer} 后即可关联。',
  ],
  issuerSource: ['Source', '来源'],
  issuerUploads: ['Uploads and imported files', '上传和导入的文件'],
  issuerHandling: ['Handling', '处理方式'],
  issuerIgnore: ['Ignore this issuer', '忽略此分配机构'],
  issuerRestore: ['Let it count again', '恢复采用'],
  issuerKeep: ['It is another numbering', '这是另一套患者号'],
  issuerChanged: [
    '{changed} studies change their issuer and are registered again: {linked} become linked without a conflict, and {unlinked} lose their link.',
    '{changed} 例检查将更换分配机构并重新登记，其中 {linked} 例可直接关联到患者，{unlinked} 例将失去关联。',
  ],
  issuerChangedInCloud: [
    '{linked} studies get their hospital, and {unlinked} are withdrawn and wait for a person.',
    '{linked} 例检查可确定归属医院，{unlinked} 例将撤回并等待人工确认。',
  ],
  issuerConflicts: [
    '{count} studies, counting those from other sources, will differ in name, sex or birth date from other records with their patient ID, and go to the identity review. They need not be among the studies below. If they are many, this is another numbering: cancel.',
    '全院将有 {count} 例检查因姓名、性别或出生日期与同一患者号的其他记录不符而转入身份核对。此数单独统计，也计入受牵连的其他来源的检查，不能与下方例数相加减。如果数量较多，说明这是另一套患者号，请取消。',
  ],
  issuerLikeMove: [
    'As after a move to another patient, their cloud films and copies at other hospitals close. The images are not changed.',
    '与更正患者后一样，这些检查已发放的云胶片和外院的副本将失效。影像文件不会改动。',
  ],
  issuerPartial: ['The node has more studies than were counted.', '节点中的检查较多，以上仅统计了一部分。'],
} satisfies Record<string, Entry>;

export const ISSUER_TERMS = {
  issuerState: {
    counts: ['Counts', '采用'],
    proposed: ['Counts; ignoring it is proposed', '采用（建议忽略）'],
    ignored: ['Ignored', '已忽略'],
    changing: ['Updating the studies', '正在更新已有检查'],
  },
} satisfies Record<string, Record<string, Entry>>;
