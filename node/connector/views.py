"""Reads rows from a database view, and maps them to the node's JSON."""

import base64
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from datetime import date, datetime
from decimal import Decimal
from typing import Any

from insurance_cloud import derive
from messages import Problem, Refused
from settings import PATIENT_FIELDS, Settings, View, required_fields

# Each field's text, before value maps. NULL is empty.
Row = dict[str, str]
# The types of pyodbc, which is imported only when it is needed.
Connection = Any
Fetched = Any

LOGIN_SECONDS = 15
QUERY_SECONDS = 300
FLAGS = dict.fromkeys(["1", "true", "t", "y", "yes", "是"], True)
FLAGS |= dict.fromkeys(["0", "false", "f", "n", "no", "否"], False)
STATUSES = {
    "visits": ["active", "ended"],
    "orders": ["scheduled", "cancelled", "completed"],
    "reports": ["preliminary", "final", "withdrawn"],
}
# With the patient ID, the first of these that has a value identifies a row.
KEYS = {"visits": ["visit_id"], "orders": ["order_id"], "reports": ["order_id", "accession", "study_uid"]}
IDENTIFIERS = {"patient_id", "resident_id", "passport", "clinician", "procedure_code"}.union(*KEYS.values())
# Entries of a row that is refused: the driver's error, and the column whose identifier may be altered.
UNREADABLE, INEXACT = "!unreadable", "!inexact"
# The entry of a row that had an earlier state, and the fields that such a row clears at the node if they are empty.
EDITED = "!edited"
CLEARED = {
    "patients": ["sex", "birth_date", "resident_id", "passport"],
    "visits": ["clinician"],
    "orders": ["modality", "station", "scheduled", "reason", "clinician", "visit_id", "location"],
}
# The SQLSTATEs of failures that no row causes: connection, login, deadlock, syntax, resources, timeout and driver.
VIEW_STATES = ("08", "28", "40", "42", "53", "57", "HYT", "IM")
KEYS_PER_QUERY = 200


def text_of(value: object, encoding: str) -> str:
    match value:
        case None:
            return ""
        case bool():
            return str(int(value))
        case bytes() | bytearray():
            value = value.decode(encoding or "utf-8", "replace")
        case float() | Decimal():
            # Oracle's NUMBER arrives as 1001.0.
            return re.sub(r"\.0*$", "", format(Decimal(str(value)), "f"))
        case str() if encoding:
            value = value.encode("latin-1").decode(encoding, "replace")
    text = str(value).replace("\0", "").rstrip()
    # The blanks before a table's headings are its empty first cell.
    headings, _, rows = text.lstrip().partition("\n")
    return text if rows and re.search(r"\t| {2}|\u3000", headings.rstrip()) else text.lstrip()


def is_exact(value: object, precision: int | None) -> bool:
    """Whether an identifier is certainly the one that was entered."""
    match value:
        case float():
            # Drivers give the precision in digits or in bits, and may round to 6 or 15 digits.
            is_single = precision == 24 or 0 < (precision or 0) < 15
            return value.is_integer() and abs(value) < (1e6 if is_single else 1e15)
        case Decimal():
            return value.is_finite() and ("E" not in str(value) or abs(value) < 10**15)
        case bytes() | bytearray():
            return value.isascii() and is_exact(value.decode(), None)
        case str():
            # A conversion leaves a question mark for a character, and an exponent for digits.
            return not re.search(r"[\x00-\x1f?]|^\d\.\d+[eE]\+?\d+$", value.strip().rstrip("\0").rstrip())
    return value is None or type(value) is int


def cause_of(error: Exception) -> str:
    return " ".join(str(error.args[-1] if error.args else error).split())


class Reader:
    """Reads a period of a view. After a failure it asks for the missing rows by key, until the bad ones are alone."""

    def __init__(
        self, db: Connection, failure: type[Exception], view: View, encoding: str, where: str, bounds: list[datetime]
    ) -> None:
        self.db, self.view, self.encoding, self.where, self.bounds = db, view, encoding, where, bounds
        self.failure = failure
        self.keys = [field for field in ["patient_id", *KEYS.get(view.kind, [])] if field in view.columns]
        self.seen = Counter[str]()

    def row_of(self, fields: list[str], found: Fetched) -> Row:
        row = {}
        for field, value, column in zip(fields, found, found.cursor_description, strict=True):
            is_file = field == "pdf" and isinstance(value, bytes | bytearray)
            row[field] = base64.b64encode(value).decode() if is_file else text_of(value, self.encoding)
            if field in IDENTIFIERS and not is_exact(value, column[4]):
                # The mark keeps the row from replacing one that really has this key.
                row[field], row[INEXACT] = f"~{row[field]}", self.view.columns[field]
        return row

    def select(
        self, fields: list[str], errors: list[str], keys: Sequence[Fetched] = ()
    ) -> Iterator[tuple[Row, Fetched]]:
        """The readable rows with their raw values. Failures that a row may have caused are added to `errors`."""
        names = self.view.columns
        # Aliases, because many drivers garble Chinese column names in a result.
        columns = ", ".join(f"{names[field]} AS c{index}" for index, field in enumerate(fields))
        query = f"SELECT {columns} FROM {self.view.preset or self.view.name} WHERE ({self.where})"
        query += f" AND ({' OR '.join(map(self.condition, keys))})" if keys else ""
        values = [self.parameter(value) for key in keys for value in key if value is not None]
        try:
            with closing(self.db.execute(query, self.bounds + values)) as cursor:
                if fields[0] == "changed" and cursor.description[0][1] not in (date, datetime):
                    raise Problem(
                        f"{self.view.name}: {names['changed']} is not a timestamp; convert it with CAST",
                        f"{self.view.name}：{names['changed']} 不是日期时间类型，请用 CAST 转换",
                    )
                while True:
                    try:
                        if (found := cursor.fetchone()) is None:
                            return
                        yield self.row_of(fields, found), found
                    except (ValueError, ArithmeticError) as error:
                        # Python cannot represent a value. The cursor has passed its row.
                        errors.append(cause_of(error))
        except self.failure as error:
            if fields == self.keys or str(error.args[0]).startswith(VIEW_STATES):
                raise
            errors.append(cause_of(error))

    def condition(self, key: Fetched) -> str:
        pairs = zip((self.view.columns[field] for field in self.keys), key, strict=True)
        return " AND ".join(f"({column}) {'IS NULL' if value is None else '= ?'}" for column, value in pairs)

    def parameter(self, value: object) -> object:
        is_raw = self.encoding and isinstance(value, str)
        return str(value).encode("latin-1").decode(self.encoding, "replace") if is_raw else value

    def whole_rows(self, errors: list[str], keys: Sequence[Fetched] = ()) -> Iterator[Row]:
        for row, _ in self.select(list(self.view.columns), errors, keys):
            self.seen[key_of(self.view, row)] += 1
            yield row

    def rows(self) -> Iterator[Row]:
        errors, nameless, missing = list[str](), list[str](), []
        yield from self.whole_rows(errors)
        if not errors:
            return
        for row, key in self.select(self.keys, nameless):
            self.seen[name := key_of(self.view, row)] -= 1
            if self.seen[name] < 0:
                missing.append((row, key))
        for start in range(0, len(missing), KEYS_PER_QUERY):
            yield from self.isolate(missing[start : start + KEYS_PER_QUERY], errors[0])
        if nameless:
            yield {"patient_id": "?", "changed": "", UNREADABLE: nameless[0]}

    def isolate(self, missing: list[tuple[Row, Fetched]], cause: str) -> Iterator[Row]:
        errors, keys = list[str](), [key for _, key in missing]
        self.seen.clear()
        yield from self.whole_rows(errors, keys)
        if errors and (half := len(missing) // 2):
            yield from self.isolate(missing[:half], cause)
            yield from self.isolate(missing[half:], cause)
            return
        for row, key in missing:
            if errors or not self.seen[key_of(self.view, row)]:
                changed = max((found["changed"] for found, _ in self.select(["changed"], [], [key])), default="")
                yield row | {"changed": changed, UNREADABLE: errors[0] if errors else cause}


def read(
    settings: Settings, view: View, since: datetime, with_undated: bool, until: datetime | None = None
) -> Iterator[Row]:
    """Each call connects anew, so it sees no old snapshot and survives the database's restart."""
    try:
        import pyodbc  # type: ignore[import-not-found]
    except ImportError as error:
        raise Problem(f"install pyodbc: {error}", f"请先安装 pyodbc：{error}") from None
    changed = view.columns["changed"]
    where = f"{changed} >= ?"
    where += f" AND {changed} <= ?" if until else ""
    where += f" OR {changed} IS NULL" if with_undated else ""
    try:
        with closing(pyodbc.connect(settings.connection, autocommit=True, readonly=True, timeout=LOGIN_SECONDS)) as db:
            with suppress(pyodbc.Error):  # Not every driver has timeouts.
                db.timeout = QUERY_SECONDS
            for kind in (pyodbc.SQL_CHAR, pyodbc.SQL_WCHAR):
                # Latin-1 keeps the bytes, so that a character cut in two spoils only its own row.
                codec, form = ("latin-1", pyodbc.SQL_CHAR) if settings.encoding else ("utf-16le", pyodbc.SQL_WCHAR)
                db.setdecoding(kind, encoding=codec, ctype=form)
            if settings.encoding:
                db.setencoding(encoding=settings.encoding, ctype=pyodbc.SQL_CHAR)
            bounds = [bound.replace(microsecond=0) for bound in (since, until) if bound]
            for row in Reader(db, pyodbc.Error, view, settings.encoding, where, bounds).rows():
                yield derive(view.kind, row) if view.preset else row
    except (pyodbc.Error, ValueError) as error:
        cause = cause_of(error)
        raise Problem(f"cannot read {view.name}: {cause}", f"无法读取 {view.name}：{cause}") from None


def key_of(view: View, row: Row) -> str:
    numbers = [row[field] for field in KEYS.get(view.kind, []) if row.get(field)]
    return "/".join(part.replace("%", "%25").replace("/", "%2F") for part in [row["patient_id"], *numbers[:1]])


def value_of(view: View, field: str, stored: str) -> str | bool:
    value, column = view.values.get(field, {}).get(stored, stored), view.columns.get(field, field)
    if "\ufffd" in value:
        raise Refused(
            f"{column} has a damaged character; correct it, or check database.encoding",
            f"{column} 含有乱码，请更正数据或检查 database.encoding",
        )
    if not value and field in required_fields(view.kind):
        raise Refused(f"{column} must not be empty", f"{column} 不能为空")
    if not value or field not in ("status", "inpatient", "notice_given", "urgent"):
        return value
    if value.lower() not in (STATUSES[view.kind] if field == "status" else FLAGS):
        allowed = ", ".join(STATUSES[view.kind]) if field == "status" else "true, false"
        raise Refused(
            f"{column} is {stored!r}; map it under [{view.kind}.values.{field}] to one of: {allowed}",
            f"{column} 的值 {stored!r} 无法识别，请在 [{view.kind}.values.{field}] 中将其对应到：{allowed}",
        )
    return FLAGS.get(value.lower(), value.lower())


def check_intact(row: Row) -> None:
    if column := row.get(INEXACT):
        raise Refused(
            f"{column} may have lost digits or characters; make the view give it as text, as it was entered",
            f"{column} 可能丢失了数位或字符，请让视图以文本类型原样提供该编号",
        )
    if UNREADABLE in row:
        raise Refused(
            f"the driver cannot read this row; correct its dates, numbers or characters: {row[UNREADABLE]}",
            f"驱动程序无法读取该行，请更正其中的日期、数字或乱码：{row[UNREADABLE]}",
        )


def body_of(view: View, row: Row) -> dict[str, object]:
    check_intact(row)
    fields = [*view.columns, "passport"] if view.preset else view.columns
    values = {field: value for field in fields if (value := value_of(view, field, row.get(field, ""))) != ""}
    if view.preset and values.get("status") == "final" and "study_uid" not in values:
        raise Refused(
            "RIS_PACS and SERIES_INFO have no study for this report; it is sent once they do",
            "RIS_PACS 和 SERIES_INFO 中没有该报告对应的影像，补齐后自动发送",
        )
    # The preset's patient is one examination's row, which may lack what an earlier one had.
    if EDITED in row and not (view.preset and view.kind == "patients"):
        values |= {field: "<clear>" for field in CLEARED.get(view.kind, []) if field in row and field not in values}
    patient = {field.removeprefix("patient_"): values.pop(field) for field in PATIENT_FIELDS if field in values}
    return {"patient": patient, **values}
