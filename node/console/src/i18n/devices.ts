// The words of the device list and of "Send to PACS".
import type { Entry } from '.';

export const DEVICE_TEXT = {
  devices: ['Devices', '设备'],
  addDevice: ['Add device', '新增设备'],
  editDevice: ['Edit the device', '编辑设备'],
  removeDevice: ['Remove', '删除'],
  askRemoveDevice: ['Remove this device? Images that it sends will be quarantined.', '删除此设备？此后其发送的影像将被隔离。'],
  aeTitle: ['AE title', 'AE 名称'],
  deviceAddress: ['Address', '地址'],
  deviceAddressHelp: [
    'Host name or IP address, with the port if studies are sent to it: 10.0.0.5:104',
    '主机名或 IP 地址；需要向其发送影像时请带端口，如 10.0.0.5:104',
  ],
  deviceServices: ['Allowed', '允许的操作'],
  destinationOnly: ['Only receives', '仅接收'],
  deviceCharacterSet: ['Character set', '字符集'],
  deviceCharacterSetHelp: ['Set it only if received images show garbled names. It cannot repair text that a PACS has garbled itself.', '仅在已收到的影像姓名为乱码时设置。PACS 自身造成的乱码，须在 PACS 中修正。'],
  usesTls: ['The device uses TLS', '该设备使用 TLS'],
  tlsCa: ['Certificate authority', 'CA 证书'],
  tlsCertificate: ["The node's client certificate", '本节点的客户端证书'],
  tlsKey: ['Its private key', '客户端私钥'],
  tlsFilesHelp: ["Optional PEM files, by their paths in the node's directory.", '均为可选的 PEM 文件，填写其在节点目录内的路径。'],
  inConfiguration: ['In the configuration file', '在配置文件中设置'],
  testDevice: ['Test', '测试连接'],
  deviceAnswered: ['{title} answered in {ms} ms.', '{title} 连接正常，用时 {ms} 毫秒。'],
  sendToPacs: ['Send to PACS', '发送到 PACS'],
  destination: ['Destination', '目标设备'],
  sendOutsideHelp: [
    "The study is sent under this hospital's patient ID and marked GX. This is recorded as an export; if the patient later withdraws consent, it stays in the PACS. A PACS may match by accession number, so check that it files the study under this patient.",
    '该检查将以本院患者号发送，并带有 GX（共享）标识。此操作记为导出；患者此后撤销授权时，PACS 中的影像不会被删除。PACS 可能按检查号归档，发送后请核对是否归在该患者名下。',
  ],
  sendingTo: ['Sending to {device}…', '正在发送到 {device}…'],
  sentSoFar: ['{done} of {total} objects', '已发送 {done} / {total} 个文件'],
  sentAll: ['All {total} objects were sent to {device}.', '全部 {total} 个文件已发送到 {device}。'],
  sentWithoutReport: ['The images were sent to {device}, but the report was not.', '图像已发送到 {device}，报告未发送。'],
  reportWithheld: ['A critical finding was withdrawn or disputed after the report was signed. Send the study again once its signer has corrected the report.', '报告签发后，该检查的危急值已撤回或经复核否定。请在签发医师更正报告后重新发送。'],
  sentPartly: ['{device} stored only {sent} of {total} objects. Tell an administrator.', '{device} 仅保存了 {sent} / {total} 个文件，请联系管理员。'],
  sentUnder: ['Find the study there under patient ID {id}.', '请在该系统中用患者号 {id} 查找。'],
  sentWithWarnings: ['It reported warnings for {count} objects.', '其中 {count} 个文件收到警告。'],
} satisfies Record<string, Entry>;

export const DEVICE_TERMS = {
  deviceService: {
    store: ['Store', '存储'],
    find: ['Query', '查询'],
    move: ['Retrieve (C-MOVE)', '调阅（C-MOVE）'],
    get: ['Retrieve (C-GET)', '调阅（C-GET）'],
    worklist: ['Worklist', '工作列表'],
    commit: ['Storage commitment', '存储确认'],
  },
} satisfies Record<string, Record<string, Entry>>;
