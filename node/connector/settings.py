"""Reads and checks the configuration file."""

import codecs
import re
import tomllib
from collections.abc import Collection
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import SplitResult, urlsplit

import messages
from insurance_cloud import Preset
from messages import Problem

T = TypeVar("T")

PATIENT_FIELDS = ["patient_id", "patient_name", "sex", "birth_date", "resident_id", "passport"]
# For each kind, in the order of sending: its required fields, and its optional ones.
FIELDS = {
    "patients": ("", "age"),
    "visits": ("visit_id status started", "age clinician inpatient notice_given"),
    "orders": (
        "order_id status",
        "age accession study_uid procedure procedure_code modality station scheduled urgent reason clinician "
        "clinician_name visit_id location",
    ),
    "reports": ("status", "age order_id accession study_uid examined issued author findings impression pdf"),
}
# Defaults and upper limits.
NUMBERS = {"poll_seconds": (10, 3600), "overlap_minutes": (10, 10_080), "rescan_days": (7, 36_500)}


@dataclass(frozen=True)
class View:
    kind: str
    name: str
    start: datetime | None
    columns: dict[str, str]
    values: dict[str, dict[str, str]]
    # The preset's FROM clause. The name is then only for people.
    preset: str = ""


@dataclass(frozen=True)
class Settings:
    url: SplitResult
    token_file: Path
    ca_file: Path | None
    state_file: Path
    connection: str
    encoding: str
    poll_seconds: int
    overlap: timedelta
    rescan: timedelta
    views: list[View]


def required_fields(kind: str) -> list[str]:
    return ["changed", "patient_id", *FIELDS[kind][0].split()]


def read_text(path: Path) -> str:
    """Reads a file in any encoding that Notepad or PowerShell saves on a Chinese Windows."""
    try:
        data = path.read_bytes()
    except OSError as error:
        raise Problem(f"cannot read {path}: {error.strerror}", f"无法读取 {path}：{error.strerror}") from None
    is_wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    for encoding in ["utf-16"] if is_wide else ["utf-8", "gb18030"]:
        try:
            return data.decode(encoding).lstrip("\ufeff").replace("\r\n", "\n").replace("\r", "\n")
        except UnicodeError:
            continue
    raise Problem(f"cannot decode {path}; save it as UTF-8", f"无法识别 {path} 的编码，请另存为 UTF-8")


def invalid(key: str, example: object) -> Problem:
    return Problem(f"{key} is missing or invalid; example: {example}", f"{key} 缺失或无效，示例：{example}")


@dataclass(frozen=True)
class Table:
    path: str
    items: dict[str, Any]

    def only(self, known: Collection[str]) -> "Table":
        for key in self.items:
            if key not in known:
                name, names = self.path + key, ", ".join(known)
                raise Problem(f"unknown key {name}; use one of: {names}", f"未知的配置项 {name}，可用的有：{names}")
        return self

    def get(self, key: str, example: T, default: T | None = None) -> T:
        value = self.items.get(key, default)
        if type(value) is not type(example) or (default is None and not str(value).strip()):
            raise invalid(self.path + key, repr(example))
        return value

    def table(self, key: str) -> "Table":
        return Table(f"{self.path}{key}.", self.get(key, dict[str, Any](), {}))

    def number(self, key: str) -> int:
        default, limit = NUMBERS[key]
        if not 1 <= (value := self.get(key, default, default)) <= limit:
            raise invalid(f"{key} (1-{limit})", default)
        return value


def read_view(kind: str, table: Table) -> View:
    table.only(["view", "start", "columns", "values"])
    known = dict.fromkeys([*required_fields(kind), *PATIENT_FIELDS, *FIELDS[kind][1].split()])
    mapped = table.table("columns").only(known)
    columns = {field: mapped.get(field, "COLUMN") for field in [*required_fields(kind), *sorted(mapped.items)]}
    maps = table.table("values").only([field for field in columns if field != "changed"])
    values = {field: {old.strip(): str(new) for old, new in maps.table(field).items.items()} for field in maps.items}
    try:
        stated = table.items.get("start")
        start = None if stated is None else datetime.fromisoformat(str(stated)).replace(tzinfo=None)
    except ValueError:
        raise invalid(f"{kind}.start", "2026-01-05") from None
    return View(kind, table.get("view", f"v_{kind}"), start, columns, values)


def read_preset(table: Table) -> Preset:
    table.only(["hospital_code", "system_id", "prefix", "skip_types"])

    def word(key: str, value: object, example: str) -> str:
        if not isinstance(value, str) or not re.fullmatch(r"[\w.]*" if key == "prefix" else r"[\w.-]+", value.strip()):
            raise invalid(table.path + key, example)
        return value.strip()

    return Preset(
        word("hospital_code", table.items.get("hospital_code"), "'H0001'"),
        word("system_id", table.items.get("system_id"), "'pacs01'"),
        word("prefix", table.items.get("prefix", ""), "'YBYX.V_'"),
        [word("skip_types", name, "['GM']") for name in table.get("skip_types", ["GM"], ["GM"])],
    )


def preset_view(kind: str, table: Table, preset: Preset) -> View:
    """The kind's own section can change the start, and add columns and values."""
    source, columns = preset.sources()[kind]
    name = f"{preset.prefix}{'RPT_INFO' if kind == 'reports' else 'CHK_INFO'} ({preset.hospital}, {preset.system})"
    sent = {field: column for field, column in columns.items() if not field.startswith("_")}
    defaults = {"view": name, "start": "2000-01-01" if kind == "patients" else None}
    view = read_view(kind, Table(table.path, defaults | table.items | {"columns": sent | table.table("columns").items}))
    return replace(view, columns=columns | view.columns, preset=source)


def read_views(top: Table) -> list[View]:
    preset, views = read_preset(top.table("insurance_cloud")) if "insurance_cloud" in top.items else None, []
    for kind in FIELDS:
        if preset and kind in preset.sources() and "view" not in top.table(kind).items:
            views.append(preset_view(kind, top.table(kind), preset))
        elif kind in top.items:
            views.append(read_view(kind, top.table(kind)))
    return views


def read_url(node: Table) -> SplitResult:
    example = "https://imaging.county-b.example:8042"
    try:
        url = urlsplit(node.get("url", example).strip())
        if url.scheme in ("http", "https") and url.hostname and url.port != 0 and url.geturl().isascii():
            return url
    except ValueError:
        pass
    raise invalid("node.url", example)


def load(path: Path) -> Settings:
    try:
        # Input methods and web pages leave ideographic and non-breaking spaces.
        top = Table("", tomllib.loads("\n".join(line.strip() for line in read_text(path).split("\n"))))
    except tomllib.TOMLDecodeError as error:
        raise Problem(
            f"{path}: {error}. Use plain quotes, quote Chinese keys, and put text with a backslash in single quotes",
            f"{path} 格式有误：{error}。请使用英文标点；中文键名须加引号；含反斜杠的内容请用单引号",
        ) from None
    messages.language = top.get("language", "zh", messages.language)
    top.only(["language", "node", "database", "insurance_cloud", *NUMBERS, *FIELDS])
    node = top.table("node").only(["url", "token_file", "ca_file"])
    database = top.table("database").only(["connection", "encoding"])
    try:
        encoding = database.get("encoding", "GBK", "")
        encoding = encoding and {"gbk": "gb18030", "gb2312": "gb18030"}.get(codecs.lookup(encoding).name, encoding)
    except LookupError:
        raise invalid("database.encoding", "GBK") from None
    views = read_views(top)
    if not views:
        raise invalid("orders.view", "'v_orders'")
    return Settings(
        url=read_url(node),
        token_file=path.parent / node.get("token_file", "his.token"),
        ca_file=path.parent / node.get("ca_file", "ca.pem") if "ca_file" in node.items else None,
        state_file=path.with_suffix(".state"),
        connection=database.get("connection", "DSN=his"),
        encoding=encoding,
        poll_seconds=top.number("poll_seconds"),
        overlap=timedelta(minutes=top.number("overlap_minutes")),
        rescan=timedelta(days=top.number("rescan_days")),
        views=views,
    )
