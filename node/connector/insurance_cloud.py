"""The preset for the views that a hospital has built for an insurance imaging cloud.

The SQL uses no vendor's functions. A field that begins with `_` is read only to derive others.
"""

import hashlib
import re

Row = dict[str, str]
# Entries of a derived row: the record in the database, and the patient or study that it now belongs to.
RECORD, TARGET = "!record", "!target"

# What these views have instead of NULL, which their columns may not hold. The node reads any other placeholder.
NO_NUMBER = "0" * 18
# SQL Server's datetime cannot hold the first.
NO_DATES = ("1700-01-01", "1900-01-01")
NO_TEXT = "无"
# Documents that bear the resident ID number, in WS/T 364 table CV02.01.101.
RESIDENT_DOCUMENTS, PASSPORT = {"01", "02", "05", "08", "10", "11", "12"}, "03"
WAITING, EXAMINED, REPORTED = {"01", "02", "03"}, {"05"}, {"10", "11", "12", "13", "14"}
# DR also stands for mammography and fluoroscopy, so the node infers the modality from the item.
MODALITIES = {"DR": "", "OT": "", "MA": "MR", "MS": "MR"}

PATIENT = {
    "patient_id": "c.patId",
    "patient_name": "c.patName",
    "sex": "c.patSex",
    "birth_date": "c.patBirthday",
    "resident_id": "c.cardNo",
    "_document": "c.cardType",
    "_country": "c.patNationality",
}
REPORT = {
    "age": "c.patAge",
    "order_id": "r.recordNum",
    "status": "r.reportStatus",
    "examined": "c.checkDate",
    "issued": "r.confirmDate",
    "author": "r.reportDoctorName",
    "findings": "r.findings",
    "impression": "r.inspectExamResult",
    "_reviewer": "r.confirmDoctorName",
    "_reissued": "r.confirm2Date",
    "_advice": "r.remark",
    "_critical": "r.criticalValues",
    "_deleted": "r.disableFlag",
}


class Preset:
    """Each kind's FROM clause and columns. The arguments must be safe in SQL."""

    def __init__(self, hospital: str, system: str, prefix: str, skipped: list[str]) -> None:
        self.hospital, self.system, self.prefix = hospital, system, prefix
        types = ", ".join(f"'{name}'" for name in skipped)
        self.is_wanted = f"(c.dep IS NULL OR c.dep NOT IN ({types}))" if skipped else "1 = 1"

    def sources(self) -> dict[str, tuple[str, Row]]:
        return {"patients": self.patients(), "orders": self.orders(), "reports": self.reports()}

    def is_own(self, alias: str) -> str:
        return f"{alias}.hospitalCode = '{self.hospital}' AND {alias}.systemId = '{self.system}'"

    def patients(self) -> tuple[str, Row]:
        """Each patient's last examination that names a document."""
        this, later = (f"{self.is_own(it)} AND {it}.disableFlag = '0' AND {it}.cardNo <> '{NO_NUMBER}'" for it in "cn")
        source = f"""(SELECT c.* FROM {self.prefix}CHK_INFO c WHERE {this} AND NOT EXISTS (
            SELECT 1 FROM {self.prefix}CHK_INFO n WHERE n.patId = c.patId AND {later} AND (
                n.lastChangeTime > c.lastChangeTime
                OR (n.lastChangeTime = c.lastChangeTime AND n.risStudyId > c.risStudyId)))) c"""
        return source, {"changed": "c.lastChangeTime", **PATIENT, "age": "c.patAge"}

    def orders(self) -> tuple[str, Row]:
        """APPLY_INFO has the HIS's patient IDs, which need not be the RIS's, so it only adds to an examination."""
        requests = f"""FROM {self.prefix}APPLY_INFO a WHERE a.hospitalCode = c.hospitalCode
            AND a.applyNum = c.applyNum AND a.patName = c.patName"""

        def agreed(column: str) -> str:
            return f"(SELECT MAX(a.{column}) {requests} AND a.disableFlag = '0' HAVING COUNT(DISTINCT a.{column}) = 1)"

        return f"(SELECT c.* FROM {self.prefix}CHK_INFO c WHERE {self.is_own('c')} AND {self.is_wanted}) c", {
            "changed": "c.lastChangeTime",
            **PATIENT,
            "age": "c.patAge",
            "order_id": "c.risStudyId",
            "status": "c.checkStatus",
            "procedure": "c.itemName",
            "procedure_code": "c.projNum",
            "modality": "c.dep",
            "scheduled": "c.checkDate",
            "clinician": agreed("applyDocHosId"),
            "clinician_name": agreed("applyDoctorName"),
            "visit_id": agreed("visitNumber"),
            "location": agreed("deptName"),
            "reason": agreed("subjComplaint"),
            "_history": agreed("clinicalHistory"),
            "_deleted": "c.disableFlag",
            "_parent_deleted": f"(SELECT MIN(a.disableFlag) {requests})",
        }

    def reports(self) -> tuple[str, Row]:
        """A report changes with its examination too. The union lets the database use each view's index of times."""
        read = PATIENT | REPORT
        newer = {
            "r": "(r.lastChangeTime >= c.lastChangeTime OR r.lastChangeTime IS NULL OR c.lastChangeTime IS NULL)",
            "c": "c.lastChangeTime > r.lastChangeTime",
        }
        union = " UNION ALL ".join(
            f"""SELECT {alias}.lastChangeTime, r.risStudyId, c.disableFlag AS checkFlag, {", ".join(read.values())}
            FROM {self.prefix}RPT_INFO r
            LEFT JOIN {self.prefix}CHK_INFO c ON c.risStudyId = r.risStudyId AND {self.is_own("c")}
            WHERE {self.is_own("r")} AND {self.is_wanted} AND {condition}"""
            for alias, condition in newer.items()
        )
        source = f"""({union}) r LEFT JOIN ({self.prefix}RIS_PACS p JOIN {self.prefix}SERIES_INFO s
            ON s.studyUid = p.studyUid AND s.disableFlag = '0') ON p.risStudyId = r.risStudyId"""
        return source, {
            "changed": "r.lastChangeTime",
            **{field: "r" + column[1:] for field, column in read.items()},
            "study_uid": "s.studyInstanceUid",
            "_parent_deleted": "r.checkFlag",
        }


def derive_patient(row: Row) -> None:
    """A newborn has its mother's document here. The node tells by the name, the birth date or the age."""
    number, document = row["resident_id"] if row["resident_id"].strip("0") else "", row["_document"].zfill(2)
    row["resident_id"] = number if document in RESIDENT_DOCUMENTS else ""
    if number and document == PASSPORT:
        row["passport"] = f"{row['_country'].upper()}/{number}"


def derive_order(row: Row) -> None:
    stage = row["status"].zfill(2)
    if row["_deleted"] == "1" or (row["_parent_deleted"] == "1" and stage in WAITING):
        row["status"] = "cancelled"
    elif stage in WAITING | EXAMINED | REPORTED:
        row["status"] = "scheduled" if stage in WAITING else "completed"
    # An order has one code. The node finds several examinations by their names.
    if row["procedure"] and re.search("[,，]", row["procedure_code"]):
        row["procedure_code"] = ""
    row["modality"] = MODALITIES.get(row["modality"], row["modality"])
    row["reason"] = "；".join(filter(None, [row["reason"], row["_history"]]))
    row[TARGET] = row["patient_id"]


def derive_report(row: Row) -> None:
    stage, row["issued"] = row["status"].zfill(2), max(row["issued"], row["_reissued"])
    if "1" in (row["_deleted"], row["_parent_deleted"]):
        row["status"] = "withdrawn"
    elif stage in WAITING | EXAMINED | REPORTED:
        # No stage means "signed".
        row["status"] = "final" if stage in REPORTED and row["issued"] and row["_reviewer"] else "preliminary"
    notes = [f"{label}：{row[field]}" for label, field in [("建议", "_advice"), ("危急值", "_critical")] if row[field]]
    row["impression"] = "\n".join(filter(None, [row["impression"], *notes]))
    # The reviewer comes last, where the node looks for a placeholder.
    row["author"] = "、".join(dict.fromkeys(filter(None, [row["author"], row["_reviewer"]])))
    row[TARGET] = row["study_uid"]
    # A report can cover several studies, and a study can have several reports.
    if row["study_uid"] and row["order_id"]:
        row["order_id"] += "-" + hashlib.sha256(row["study_uid"].encode()).hexdigest()[:8]


def derive(kind: str, read: Row) -> Row:
    """A row as the node takes it. One that could not be read has only its key, and gets no target."""
    row = read | ({RECORD: read["order_id"]} if read.get("order_id") else {})
    if "_document" not in row:
        return row
    for field in ("birth_date", "scheduled", "examined", "issued", "_reissued"):
        if row.get(field, "").startswith(NO_DATES):
            row[field] = ""
    for field in ("findings", "reason", "_history", "_advice", "_critical", "_reviewer"):
        if row.get(field) == NO_TEXT:
            row[field] = ""
    derive_patient(row)
    if kind == "orders":
        derive_order(row)
    elif kind == "reports":
        derive_report(row)
    return {field: value for field, value in row.items() if not field.startswith("_")}
