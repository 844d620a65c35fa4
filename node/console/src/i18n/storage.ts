// The page on storage and backups.
import type { Entry } from '.';

export const STORAGE_TEXT = {
  storage: ['Storage and backups', '存储与备份'],
  diskUsed: ['Disk used', '磁盘已用'],
  diskAvailable: ['Room for images', '剩余可用'],
  localImages: ['Images on this disk', '本地影像'],
  remoteImages: ['Remote images', '远程存储的影像'],
  dailyGrowth: ['Growth a day', '日均增长'],
  daysUntilFull: ['Days until full', '预计可用天数'],
  growthUnknown: ['Growth is estimated after the first day.', '节点运行满一天后开始估算增长速度。'],
  notGrowing: ['Not growing', '未增长'],
  diskFilling: [
    'The disk will be full in about {days} days. The node then refuses new images.',
    '磁盘预计约 {days} 天后写满，届时将无法接收新影像，请尽快扩容。',
  ],
  compression: ['Lossless compression', '无损压缩'],
  compressionOriginal: ['Original size', '原始大小'],
  compressionStored: ['Stored size', '实际占用'],
  compressionSaved: ['Space saved', '节省空间'],
  compressionPending: ['Not yet compressed', '尚未压缩'],
  compressionStalled: ['Compression is held up. The node retries by itself.', '压缩暂时无法继续，系统会自动重试。'],
  compressionOffered: ['{size} of existing images can be compressed in the background.', '有 {size} 存量影像可在后台压缩。'],
  compressionRunning: ['Existing images are being compressed; {size} remain.', '正在后台压缩存量影像，剩余 {size}。'],
  compressionCost: [
    'Backups and continuous copies receive the compressed images once more, and need room for both forms until their older snapshots expire. New images go first. You can pause at any time. Releases up to 0.3 cannot read compressed images.',
    '压缩后的影像会重新写入备份和持续副本；在旧备份过期之前，两份数据并存，需要额外空间。新影像优先传送，压缩可随时暂停。0.3 及更早版本的程序无法读取压缩后的影像。',
  ],
  compressionAsk: ['Do the backups and copies have room? Start compressing?', '请确认备份和持续副本空间充足。现在开始压缩？'],
  compressionStart: ['Compress existing images', '压缩存量影像'],
  compressionPause: ['Pause compression', '暂停压缩'],
  backups: ['Backups', '备份'],
  backUpNow: ['Back up now', '立即备份'],
  startDrill: ['Restore drill', '恢复演练'],
  drillHelp: [
    'A drill restores the newest backup into a temporary folder and reads every image. The node keeps working.',
    '恢复演练会把最新备份恢复到临时目录并逐一读取影像，期间节点照常工作。',
  ],
  backupDirectory: ['Directory', '备份目录'],
  lastBackup: ['Last successful backup', '最近一次成功备份'],
  keptBackups: ['Backups kept: {count}', '现存备份 {count} 份'],
  backupsUnscheduled: ['No backup is scheduled.', '尚未设置定时备份。'],
  backupsUnscheduledHelp: ['Choose a directory on the Set-up page.', '请在“开通向导”中设置备份目录。'],
  noBackups: ['The directory holds no backup. Check that its disk is mounted.', '备份目录中没有备份，请检查备份磁盘是否已挂载。'],
  backupFailed: [
    'The last backup failed or is incomplete. Unless the cause below names a remedy, check the backup disk and the damaged studies.',
    '最近一次备份失败或不完整。请按下列原因处理；原因不明时，请检查备份磁盘的挂载和剩余空间，并查看下方是否有损坏的检查。',
  ],
  jobRunning: ['{job}: running. You can leave this page.', '{job}进行中，可以离开本页面。'],
  jobBackedUp: ['Backup complete: {size}, of which {written} is new.', '备份完成：共 {size}，本次新增 {written}。'],
  jobDrilled: [
    'Drill passed. Studies restored and read: {studies}; files: {objects}.',
    '演练通过：已恢复并读取 {studies} 项检查、{objects} 个影像文件。',
  ],
  jobNotRead: ['Files in remote storage, which were not read: {count}.', '另有 {count} 个文件位于远程存储，本次未读取。'],
  jobVerified: [
    'All {size} match their checksums, but nothing was restored, because this disk lacks the room. Run tessera restore --drill on another machine.',
    '备份（{size}）校验无误，但本机空间不足，未实际恢复。请在另一台机器上运行 tessera restore --drill。',
  ],
  jobInterrupted: ['{job}: interrupted, because the node stopped. Start it again.', '{job}因节点停止而中断，请重新开始。'],
  jobFailed: ['{job}: failed.', '{job}失败。'],
  restorable: ['The node would outlast a dead server.', '服务器损坏时，数据可以恢复。'],
  notRestorable: ['A dead server could lose the data now.', '此时服务器若损坏，数据可能无法恢复。'],
  offSite: ['Continuous copy', '持续副本'],
  noOffSite: [
    'There is no continuous copy. Without one in another place, a fire or ransomware here could destroy the images and their backups.',
    '尚未设置持续副本。异地没有副本时，机房火灾或勒索病毒可能同时毁掉影像和备份。',
  ],
  offSiteLocation: ['Location', '存放位置'],
  offSiteCopied: ['Complete up to', '已同步至'],
  offSiteUnprotected: ['Oldest unprotected image', '未同步影像最长等待'],
  offSiteChecked: ['Last read back', '最近抽检'],
  offSiteCurrent: ['Up to date', '正常'],
  offSiteFirst: ['First copy not complete', '首次同步未完成'],
  offSiteBehind: ['Behind', '同步滞后'],
  offSiteFailing: ['Failing', '同步失败'],
  offSiteIncomplete: ['Damaged or incomplete', '有损坏或缺失'],
  offSiteFailure: [
    'Cannot update the continuous copy {name}. Check the network and its storage.',
    '持续副本 {name} 无法更新，请检查网络和对端存储。',
  ],
  offSiteNoSheet: [
    '{name} has no current recovery sheet, without which it cannot be restored. Print one: tessera off-site sheet',
    '持续副本 {name} 尚未打印恢复单，没有恢复单将无法恢复。请运行 tessera off-site sheet 并打印保存。',
  ],
  offSitePreserved: [
    '{name} may hold data that this node lacks. See tessera off-site status.',
    '持续副本 {name} 中可能有本节点缺少的数据，详见 tessera off-site status。',
  ],
  damagedStudies: ['Damaged studies', '损坏的检查'],
  noDamage: ['No damaged study has been found.', '未发现损坏的检查。'],
  damageHelp: [
    'Run tessera repair to heal them from a backup or the continuous copy, or send them again from the PACS.',
    '请运行 tessera repair 从备份或持续副本修复，或从 PACS 重新发送。',
  ],
  damagedFiles: ['Damaged files', '损坏文件数'],
  restoreWaits: ['This node was restored, and waits for your confirmation', '本节点已从备份恢复，等待管理员确认'],
  restoreEffect: [
    'Until then other hospitals get no images, and cloud films and registration are paused. Own images and emergency access work.',
    '确认前，暂停向外院提供影像，云胶片暂停，新检查暂不写入联盟索引；本院阅片和紧急调阅不受影响。',
  ],
  restoreLostReports: [
    'The current reports of these studies were lost in the restore, and any earlier versions are withheld. Have the radiology department sign them again, or the RIS resend those that came from it.',
    '以下检查的最新报告在恢复时丢失；如有旧版本，已停用。在本系统签发的，请影像科重新签发；来自 RIS 的，请从 RIS 重新发送。',
  ],
  restoreLostDisputes: [
    "The disputes in these cases were lost in the restore; their patients' studies cannot be deleted. Have a clinician record them again. If a case is lost too, request and report it again first.",
    '以下会诊的争议记录在恢复时丢失，相关患者的检查仍不会被删除。请医师重新登记争议；会诊记录也已丢失的，请先重新申请并签发报告。',
  ],
  restoreLostReferrals: [
    'These referrals were lost in the restore. Have their doctors send them again. This notice stays for 14 days.',
    '以下转诊在恢复时丢失，请通知转出医师重新发起。本提示保留 14 天。',
  ],
  restoreConfirmedEarly: [
    'Images for other hospitals and registration wait until the ledger is read, and cloud films may too.',
    '尚未读完联盟账本，向外院提供影像和写入联盟索引仍暂停，云胶片也可能暂不可用。',
  ],
  restoreEncounters: ['The encounters that the HIS opened are closed. Doctors can open them again.', '由 HIS 登记的就诊已全部结束，医师可重新登记。'],
  restoreTail: ['What to send again', '数据恢复情况与补传范围'],
  restoreIncomplete: ['The copy lacked images of these studies. Have them sent again', '副本中缺少以下检查的部分图像，请重新发送'],
  restoreShortTail: [
    'If anybody used the old server after its records end, first repeat their marks, hidings, erasures and revocations. Otherwise confirm now.',
    '如果记录截止时间之后仍有人使用原服务器，请先补做其间的敏感标记、隐藏、删除登记和各类撤销；否则可直接确认。',
  ],
  changeUncopied: [
    'Your change is saved and in force, but not yet in the continuous copy. Do not repeat it. Please tell IT.',
    '本次操作已保存并生效，但尚未写入持续副本。无需重复操作，请告知信息科。',
  ],
  restoreKnown: [
    'Restored at {time}. Restrictions applied again: {count}. The newest known is from {known}.',
    '恢复时间：{time}。已自动补回 {count} 项限制，已知的最后一项限制发生于 {known}。',
  ],
  restoreRepeat: [
    'First repeat any later sensitive marks, hidings and erasures, and revocations of films, tokens, accounts and devices.',
    '请先补做此后的敏感标记、隐藏、删除登记，以及云胶片、令牌、账号和设备的撤销或停用。',
  ],
  restoreAwaitsLedger: [
    'The ledger has not been read yet, and may bring more restrictions. You can confirm once it has been.',
    '尚未读完联盟账本，其中可能还有限制记录，同步完成后方可确认。',
  ],
  restoreDamaged: ['Damaged files of restrictions: {count}.', '有 {count} 个限制记录文件已损坏。'],
  restoreByCommand: ['Several hospitals share this node, so its operator confirms on the server:', '本节点由多家医院共用，请运维人员在服务器上执行以下命令确认：'],
  restoreSampleReason: ['checked', '已核对'],
  confirmRestore: ['Confirm and resume sharing', '确认并恢复共享'],
  restoreChecked: ['What you have checked', '核对情况'],
  undeliveredMessages: ['Undelivered messages', '未送达的消息'],
  noUndelivered: ['No message is undelivered.', '没有未送达的消息。'],
  undeliveredHelp: [
    'Telephone the other hospital about anything urgent, such as a critical finding.',
    '如涉及危急值等紧急事项，请立即电话通知对方医院。',
  ],
  awaitedSites: ['These hospitals have not returned their cases and reports since the restore:', '恢复后，以下医院尚未回传会诊和报告：'],
} satisfies Record<string, Entry>;

export const STORAGE_TERMS = {
  backupJob: {
    backup: ['Backup', '备份'],
    drill: ['Drill', '恢复演练'],
  },
  offSiteKind: {
    directory: ['Directory', '目录'],
    s3: ['S3 store', 'S3 对象存储'],
    partner: ['Partner hospital', '合作医院'],
  },
  messageTopic: {
    consultation: ['Consultation', '会诊'],
    attachment: ['Attachment', '会诊附件'],
    'peer-review': ['Peer review', '同行评审'],
    'quality-report': ['Quarterly report', '季度质控报告'],
    recall: ['Recall', '召回通知'],
    referral: ['Referral', '转诊'],
    reconciliation: ['Reconciliation after a restore', '恢复后核对'],
  },
  undeliveredCause: {
    unreachable: ['Unreachable; still retrying', '无法连接，仍在重试'],
    rejected: ['Rejected', '被对方拒收'],
    'old-release': ['Its node needs an upgrade', '对方节点需要升级'],
  },
  compressionMode: {
    later: ['New images are compressed after a day, or before a backup. Each is read back exactly as it arrived.', '新影像在一天后或备份前自动压缩，调阅时与原始影像完全一致。'],
    'on-arrival': ['New images are compressed as they arrive. Each is read back exactly as it arrived.', '新影像在接收时即压缩，调阅时与原始影像完全一致。'],
    off: ['Compression is turned off in the configuration file.', '配置文件中已关闭压缩。'],
  },
  storageWarning: {
    'key-file': [
      'The key file is missing or has changed. The node cannot restart, and its backups cannot be restored.',
      '密钥文件丢失或已更改，节点重启后将无法启动，备份也无法恢复。',
    ],
    disk: ['The disk is full or nearly full.', '磁盘已满或即将写满。'],
    scrub: ['The damage check has not finished its round in time.', '影像损坏检查未能在设定时间内完成一轮。'],
    tiers: ['Remote storage has a problem. Older images may be unavailable.', '远程影像存储出现问题，较早的影像可能暂时无法调阅。'],
    restrictions_uncopied: ['Some restrictions are only on this disk, and would be lost with it.', '部分限制记录仅保存在本机磁盘，磁盘损坏时将会丢失。'],
    restore: [
      'Studies that arrived after the restored backup are missing. Send them again.',
      '缺少备份之后接收的检查，请从 PACS 重新发送。',
    ],
  },
} satisfies Record<string, Record<string, Entry>>;

export const RESTORE_REASONS = {
  'holder-restored': [
    'The holding hospital was restored from a backup, and shares again once its administrator has confirmed it and it has caught up with the federation. Emergency access works.',
    '对方医院系统刚从备份恢复，须经其管理员确认并与联盟同步完毕，才能调阅；急诊可使用紧急调阅。',
  ],
} satisfies Record<string, Entry>;
