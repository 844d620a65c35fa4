// Labels and errors for research projects.
import type { Entry } from '.';

export const RESEARCH_TEXT = {
  research: ['Research', '科研项目'],
  'research-approval': ['Research approval', '科研审批'],
  researchProjects: ['My projects', '我的项目'],
  researchNew: ['Count and apply', '查询与申请'],
  researchPersonal: ['De-identified images are still personal data. Do not pass them on or try to identify anybody.', '去标识化影像仍属于个人信息，不得转交他人，也不得尝试识别患者身份。'],
  researchCountHelp: ['Counts are rounded down to tens. They include patients who have not consented yet, but none who opted out or whose consents cannot be checked. A person seen at two hospitals counts at both.', '数量向下取整到十，包含尚未同意科研使用的患者，不含已禁止调阅或暂时无法核实授权的患者；同一人在两家医院检查的，分别计数。'],
  researchCount: ['Count', '查询数量'],
  researchStudies: ['Studies', '检查'],
  researchAtLeast: ['{count} or more', '{count} 例以上'],
  researchPartial: ['May be too low: some patients’ consents could not be checked.', '部分患者的授权暂时无法核实，数量可能偏低。'],
  researchRegion: ['Body region', '检查部位'],
  researchAgeFrom: ['Age from', '年龄下限'],
  researchAgeUntil: ['Age up to', '年龄上限'],
  researchYearFrom: ['Year from', '起始年份'],
  researchYearUntil: ['Year up to', '截止年份'],
  researchAny: ['Any', '不限'],
  researchCriteria: ['Criteria', '纳入条件'],
  researchApply: ['Apply', '申请项目'],
  researchTitle: ['Title', '项目名称'],
  researchAim: ['Aim', '研究目的'],
  researchEthics: ['Ethics approval', '伦理批件'],
  researchEthicsHelp: ['The committee, and the number of its approval', '伦理委员会名称和批件号'],
  researchPeople: ['Researchers', '研究人员'],
  researchPeopleHelp: ['Your colleagues in this project', '参加本项目的本院其他研究人员'],
  researchKeep: ['Keep the makers’ measurements', '保留厂商测量参数'],
  researchKeepHelp: ['Needed for diffusion, functional MRI and SUV. It cannot be added later.', '弥散、功能磁共振和 SUV 等定量分析需要此项，提交后不能补选。'],
  researchKeepApproval: ['This project also gets listed scan parameters from the makers’ private fields, each of them checked. All other private content is removed.', '本项目还将获得厂商私有字段中列入清单并经逐项校验的扫描参数，其余私有内容一律删除。'],
  researchMeasurements: ['Makers’ measurements', '厂商测量参数'],
  researchMeasurementsKept: ['Kept', '保留'],
  researchMeasurementsDropped: ['Removed: diffusion values, the geometry of mosaics and SUV factors may be missing', '不保留（可能缺少弥散参数、拼图格式图像的层面位置和 SUV 系数）'],
  researchProgress: ['Ready: {ready}; in preparation or review: {preparing}', '可用 {ready} 例，处理或审核中 {preparing} 例'],
  researchFull: ['The limit of 10,000 studies is reached.', '已达 10000 例上限，不再新增。'],
  researchManifest: ['Manifest (CSV)', '导出清单'],
  researchEnd: ['End the project', '终止项目'],
  researchEndHelp: ['The copies are deleted. This cannot be undone.', '终止后副本将被删除，且无法恢复。'],
  researchRecalled: ['Recalled studies: {count}. Delete your downloads of them; they are listed first under Studies.', '有 {count} 例检查已被召回（排在检查列表最前），请删除已下载的文件。'],
  researchAcknowledge: ['I have deleted them', '我已删除'],
  researchPseudonym: ['Pseudonym', '受试者代号'],
  researchDate: ['Shifted date', '检查日期（已偏移）'],
  researchImages: ['Images: {images}; files left out: {left_out}', '图像 {images} 幅，另有 {left_out} 个文件未提供'],
  researchTexts: ['Approve texts', '审核描述文字'],
  researchText: ['Text', '原文'],
  researchTextStudies: ['Studies', '检查例数'],
  researchTextsHelp: ['Labels replace these texts in the copies. Tick those without a name, initials, date, age or number of a person, and they stay as written. Studies whose texts change are recalled and delivered again.', '以下文字在副本中默认以代号替换。请勾选不含姓名、姓名缩写、日期、年龄和个人编号的条目，勾选后按原文提供。文字有变动的检查将被召回并重新送达。'],
  researchTextsTruncated: ['Only 3,000 texts are listed. Rarer ones keep their labels.', '仅列出 3000 条，其余较少出现的文字仍以代号替换。'],
  researchDownload: ['Download', '下载'],
  researchApprove: ['Approve', '批准'],
  researchDecline: ['Decline', '不予批准'],
  researchApproveHelp: ['Check the ethics approval first. Until the project expires, matching studies of patients with a research consent are sent, new ones too.', '请先核实伦理批件。批准后至项目到期前，已同意科研使用的患者中符合条件的检查（含新增检查）将自动提供给对方。'],
} satisfies Record<string, Entry>;

const NO_CONTRACT: Entry = ['No research contract', '未签订科研协议'];
const OLD_RELEASE: Entry = ['Its node needs an upgrade', '对方节点需要升级'];

export const RESEARCH_TERMS = {
  researchRegion: {
    head: ['Head', '头部'], neck: ['Neck', '颈部'], chest: ['Chest', '胸部'], breast: ['Breast', '乳腺'],
    abdomen: ['Abdomen', '腹部'], pelvis: ['Pelvis', '盆腔'], spine: ['Spine', '脊柱'], limbs: ['Limbs', '四肢'],
  },
  researchStage: {
    sending: ['Not reached yet', '尚未送达'], 'old-release': OLD_RELEASE, 'no-contract': NO_CONTRACT,
    pending: ['Awaits approval', '待审批'], approved: ['Approved', '已批准'], declined: ['Declined', '未获批准'], ended: ['Ended', '已结束'],
  },
  researchCount: {
    suppressed: ['Fewer than 10 patients', '患者少于 10 人'], counting: ['Still counting; ask again shortly', '正在统计，请稍后再查'],
    'limit-reached': ['Today’s limit is reached', '今日查询次数已用完'], unreachable: ['No answer', '未应答'],
    'old-release': OLD_RELEASE, 'no-contract': NO_CONTRACT,
  },
} satisfies Record<string, Record<string, Entry>>;
