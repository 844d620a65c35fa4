"""Messages in English and Chinese."""

import locale
import os

# What the node's usual refusals and warnings mean.
MEANINGS = {
    "must not be empty": "必填字段为空",
    "is not a time": "时间格式无法识别",
    "links nobody": "缺少有效的身份证号，无法关联外院检查",
    "by the patient's age": "年龄显示为儿童，证件号可能是母亲的，未关联；如为成人，请更正年龄",
    "may be the mother's is still linked": "可能属于母亲的证件号仍与该患者关联，请在“HL7 接口”页面核查",
    "signer or time of signing is a placeholder": "审核医师或审核时间未实际填写，报告暂不归档",
    "may be the mother's": "新生儿的证件号可能是母亲的，未关联",
    "a newborn cannot share": "新生儿不能与母亲共用患者号，请为其单独建档；如患者确为成人，请到“身份核对”确认本名",
    "child's study was moved": "患儿的检查已改归其他患者号，请改用患儿本人的患者号；如年龄填错，请更正",
    "was not linked": "证件号无效或有冲突，未关联",
    "no physician or radiologist account": "开单医生没有账号，不会收到互认提醒",
    "no encounter was opened": "接诊医生未填写或没有账号，未建立就诊关系",
    "another patient's": "该编号属于另一位患者",
    "in force under another": "该编号在另一个患者号下仍然有效；如系更换了患者，请让视图将原记录标为结束或撤回",
    "is still linked": "证件号已清空，但原号码仍与该患者关联，请在“HL7 接口”页面核查",
    "disagree on": "患者信息不一致",
    "awaits a decision under Identity": "检查已收到，正在“身份核对”中等待处理，报告暂未归档",
    "date or item does not fit": "已有同号检查，但日期或项目对不上，报告暂未归档，请核对检查日期",
    "has not arrived": "影像尚未到达，到达后自动处理",
    "not final": "报告尚未审核，暂不归档",
    "report is empty": "报告内容为空",
    "order is unknown": "节点上没有这条申请",
    "order is closed": "申请已结束，未作修改",
    "not a sender": "请在节点的 [[hl7.sender]] 中填写此令牌的名称，并重启节点",
    "send it again later": "节点暂时无法保存，稍后自动重试",
}

language = os.environ.get("LC_ALL") or os.environ.get("LANG") or locale.setlocale(locale.LC_CTYPE)


def text(english: str, chinese: str) -> str:
    return chinese if language.lower().startswith(("zh", "chinese")) else english


def from_node(message: str) -> str:
    meanings = (f"{meaning}（{message}）" for phrase, meaning in MEANINGS.items() if phrase in message)
    return text(message, next(meanings, message))


class Problem(Exception):
    """A failure that the user can correct."""

    def __init__(self, english: str, chinese: str) -> None:
        super().__init__(text(english, chinese))


class Refused(Problem):
    """A failure of one row."""
