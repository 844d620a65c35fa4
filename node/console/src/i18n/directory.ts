// Labels of the directory of sites.
import type { Entry } from '.';

export const DIRECTORY_TEXT = {
  directory: ['Directory', '机构名录'],
  directoryUpload: ['Import the directory', '导入机构名录'],
  directoryExport: ['Download as a spreadsheet', '下载名录（可作模板）'],
  directoryNone: ['No directory has been published, so there are no telephone numbers or areas yet.', '尚未发布机构名录，暂无联系电话和所属地区。'],
  directorySearch: ['Name, code, area or alliance', '名称、代码、地区或医联体'],
  directoryAdded: ['Added', '新增'],
  directoryOmitted: ['Not in the new directory', '不列入新名录'],
  directoryChanged: ['{field}: {before} → {after}', '{field}：{before} → {after}'],
  directoryName: ['Name', '机构名称'],
  directoryCode: ['Institution code', '医疗机构代码'],
  directoryGrade: ['Grade', '医院等级'],
  directoryTelephone: ['Telephone', '联系电话'],
  directoryCity: ['City', '地市'],
  directoryCounty: ['County', '区县'],
  directoryAlliances: ['Alliances', '所属医联体'],
  directoryCheck: ['Check the directory', '请核对机构名录'],
  directoryContact: ['{name} ({telephone})', '{name}（{telephone}）'],
  directoryTextHelp: ['One site on each line. The Directory page imports a spreadsheet.', '每行一家机构。也可在“机构名录”页导入表格。'],
  scopesTextHelp: [
    "One line for each regulator and county. A regulator with no line, or with the county *, is sent every site's figures.",
    '每行是一个监管方及其监管的一个区县。未列出或区县为 * 的监管方可收到全部机构的数据。',
  ],
  scopeCounties: ['For a regulator: send it only the figures of these counties', '监管方的监管范围（仅向其报送所选区县的数据）'],
  scopeEverySite: ['Every site', '全部机构'],
  scopePending: [
    'The regulator is not admitted yet: {count} more of the core nodes must approve its county. Then submit its ticket again.',
    '该监管方尚未加入：其监管范围还需 {count} 个核心节点批准。批准后请再次提交其申请文件。',
  ],
} satisfies Record<string, Entry>;
