"""The durable state: each view's position, digests of the rows behind it, and the rows that are not delivered.

A position only says where to look. A row is sent if its digest is new, so equal timestamps lose nothing, and reading
behind the position finds late commits. Rows are queued in the transaction that moves the position.
"""

import hashlib
import json
import sqlite3
import time
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from datetime import datetime, timedelta

import views
from insurance_cloud import RECORD, TARGET
from messages import Problem
from settings import Settings, View
from views import Row

RETRY_SECONDS = 60
RETRY_SECONDS_MAX = 3600
LIVE_STATUSES = ("active", "scheduled", "final")
SCHEMA = """
PRAGMA synchronous = FULL;
PRAGMA secure_delete = ON;
CREATE TABLE IF NOT EXISTS positions (kind TEXT PRIMARY KEY, view TEXT, start TEXT, position TEXT);
CREATE TABLE IF NOT EXISTS sweeps (kind TEXT PRIMARY KEY, reached TEXT);
CREATE TABLE IF NOT EXISTS records (
    kind TEXT, key TEXT, digest TEXT, changed TEXT, copies INTEGER, unsent TEXT,
    error TEXT, attempts INTEGER DEFAULT 0, due REAL DEFAULT 0, PRIMARY KEY (kind, key));
CREATE INDEX IF NOT EXISTS queue ON records (kind, due, changed) WHERE unsent IS NOT NULL;
-- Each key's row as the view last showed it: before value maps, and with its own timestamp.
CREATE TABLE IF NOT EXISTS sources (kind TEXT, key TEXT, changed TEXT, layout TEXT, raw TEXT, PRIMARY KEY (kind, key));
-- The columns that each layout stands for.
CREATE TABLE IF NOT EXISTS layouts (layout TEXT PRIMARY KEY, columns TEXT);
-- The keys of each of the preset's records, with the rows that would cancel or withdraw them.
CREATE TABLE IF NOT EXISTS targets (kind TEXT, record TEXT, key TEXT, closing TEXT, PRIMARY KEY (kind, record, key));
-- The active visits, scheduled orders and final reports, and whether each has left its view.
CREATE TABLE IF NOT EXISTS live (kind TEXT, key TEXT, changed TEXT, gone INTEGER DEFAULT 0, PRIMARY KEY (kind, key));
CREATE INDEX IF NOT EXISTS live_times ON live (kind, gone, changed);
CREATE TEMP TABLE scan (key TEXT, digest TEXT, changed TEXT, fields TEXT, raw TEXT, PRIMARY KEY (key, digest));
"""


def default_start() -> datetime:
    return datetime.now().replace(microsecond=0) - timedelta(days=1)


def digest_of(value: object) -> str:
    return hashlib.sha256(json.dumps(value).encode()).hexdigest()


def status_of(view: View, row: Row) -> str:
    stored = row.get("status", "")
    return view.values.get("status", {}).get(stored, stored).lower()


def is_lapsed(view: View, row: Row) -> bool:
    """Whether an old row is an order that nobody closed. Sent again, it would return to the worklist."""
    return status_of(view, row) == "scheduled" and row.get("scheduled", "") < str(datetime.now().date())


def closing_of(view: View, row: Row) -> Row:
    kept = ["changed", "patient_id", "order_id", "study_uid", *([] if views.INEXACT in row else [TARGET])]
    status = "cancelled" if view.kind == "orders" else "withdrawn"
    return {field: row[field] for field in kept if field in row} | {"status": status}


class State:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        settings.state_file.touch(mode=0o600)
        self.db = sqlite3.connect(settings.state_file, timeout=60)
        self.db.executescript(SCHEMA)

    def position(self, view: View) -> tuple[datetime, datetime]:
        """The start and the position. Another view or start begins again."""
        query = "SELECT view, start, position FROM positions WHERE kind = ?"
        name, first, position = self.db.execute(query, [view.kind]).fetchone() or ("", str(default_start()), "")
        start = view.start or datetime.fromisoformat(first)
        if (name, first) != (view.name, str(start)):
            position = str(start)
            with self.db:
                self.db.execute("REPLACE INTO positions VALUES (?, ?, ?, ?)", [view.kind, view.name, *[position] * 2])
        return start, datetime.fromisoformat(position)

    def poll(self, view: View, is_rescan: bool) -> None:
        start, position = self.position(view)
        behind = max(self.settings.rescan, self.settings.overlap) if is_rescan else self.settings.overlap
        since = (position - min(behind, position - start)).replace(microsecond=0)
        with self.db:
            self.scan(view, views.read(self.settings, view, since, with_undated=is_rescan))
            # A mistyped year must not carry the position past the rows to come.
            query = "SELECT max(changed) FROM scan WHERE changed <= ?"
            latest = max(self.db.execute(query, [str(datetime.now())]).fetchone()[0] or "", str(position))
            self.db.execute("UPDATE positions SET position = ? WHERE kind = ?", [latest, view.kind])
            if is_rescan:
                layout = [digest_of(view.columns), json.dumps(view.columns)]
                self.db.execute("INSERT OR IGNORE INTO layouts VALUES (?, ?)", layout)
                self.note_vanished(view, datetime.max)
            self.queue_scanned(view, is_rescan)

    def sweep(self, view: View) -> None:
        """Reads one period that is too old for a rescan: the next older one, and after the oldest the newest again."""
        start, position = self.position(view)
        if position - start <= self.settings.rescan:
            return
        until = position - self.settings.rescan
        found = self.db.execute("SELECT reached FROM sweeps WHERE kind = ?", [view.kind]).fetchone()
        if found and start < (reached := datetime.fromisoformat(found[0])) < until:
            until = reached
        since = until - min(self.settings.rescan, until - start)
        # Moved first, so that a period which cannot be read does not hide the older ones.
        with self.db:
            self.db.execute("REPLACE INTO sweeps VALUES (?, ?)", [view.kind, str(since)])
        with self.db:
            self.scan(view, views.read(self.settings, view, since, with_undated=False, until=until))
            self.note_vanished(view, until.replace(microsecond=0))
            self.drop_unedited(view, since, until)
            self.queue_scanned(view, is_rescan=True)

    def note_vanished(self, view: View, until: datetime) -> None:
        """Only rows from the oldest scanned one on count, because many views show just the last few days."""
        query = """UPDATE live SET gone = 1 WHERE kind = ? AND gone = 0 AND changed < ?
            AND changed >= (SELECT min(changed) FROM scan WHERE changed != '') AND key NOT IN (SELECT key FROM scan)"""
        self.db.execute(query, [view.kind, str(until)])

    def note_live(self, view: View, key: str, row: Row) -> None:
        if status_of(view, row) not in LIVE_STATUSES:
            self.db.execute("DELETE FROM live WHERE kind = ? AND key = ?", [view.kind, key])
            return
        live = (view.kind, key, row["changed"], 0)
        if self.db.execute("SELECT * FROM live WHERE kind = ? AND key = ?", live[:2]).fetchone() != live:
            self.db.execute("REPLACE INTO live VALUES (?, ?, ?, ?)", live)

    def vanished(self, view: View) -> list[str]:
        """The keys, newest first."""
        query = "SELECT key FROM live WHERE kind = ? AND gone = 1 ORDER BY changed DESC"
        return [key for (key,) in self.db.execute(query, [view.kind])]

    def dismiss(self, kind: str, key: str) -> bool:
        query = "DELETE FROM live WHERE kind = ? AND gone = 1 AND ? IN (key, 'vanished')"
        with self.db:
            return self.db.execute(query, [kind, key]).rowcount > 0

    def read_as_before(self, view: View, layout: str, since: datetime, until: datetime) -> set[str] | None:
        """The digests of a period's rows under an earlier layout, unless that is unknown or no longer readable."""
        if found := self.db.execute("SELECT columns FROM layouts WHERE layout = ?", [layout]).fetchone():
            earlier = replace(view, columns=json.loads(found[0]))
            with suppress(Problem):
                return set(map(digest_of, views.read(self.settings, earlier, since, with_undated=False, until=until)))
        return None

    def drop_unedited(self, view: View, since: datetime, until: datetime) -> None:
        """An old row must not undo a newer one with its key, and a new mapping must not send years of rows again."""
        query = """DELETE FROM scan WHERE changed < coalesce(
            (SELECT changed FROM sources WHERE kind = :kind AND key = scan.key),
            (SELECT changed FROM records WHERE kind = :kind AND key = scan.key))"""
        self.db.execute(query, {"kind": view.kind})
        query = """SELECT key, scan.changed, scan.raw, layout, sources.raw FROM scan JOIN sources USING (key)
            WHERE kind = ? GROUP BY key
            HAVING min(scan.changed = sources.changed AND (scan.raw = sources.raw OR layout != ?))"""
        before = dict[str, set[str] | None]()
        for key, changed, raw, layout, known in self.db.execute(query, [view.kind, digest_of(view.columns)]).fetchall():
            row = json.loads(self.db.execute("SELECT fields FROM scan WHERE key = ?", [key]).fetchone()[0])
            if raw != known:
                if layout not in before:
                    before[layout] = self.read_as_before(view, layout, since, until)
                # A row that cannot be compared may have been edited.
                is_unedited = is_lapsed(view, row) if (digests := before[layout]) is None else known in digests
                if not is_unedited:
                    continue
            if "status" in row:
                self.note_live(view, key, row)
            self.note_source(view, key, changed, raw)
            self.db.execute("DELETE FROM scan WHERE key = ?", [key])

    def note_source(self, view: View, key: str, changed: str, raw: str) -> None:
        source = (view.kind, key, changed, digest_of(view.columns), raw)
        if self.db.execute("SELECT * FROM sources WHERE kind = ? AND key = ?", source[:2]).fetchone() != source:
            self.db.execute("REPLACE INTO sources VALUES (?, ?, ?, ?, ?)", source)

    def queue_scanned(self, view: View, is_rescan: bool) -> None:
        query = "SELECT key, digest, fields, raw, count(*), max(changed) FROM scan GROUP BY key"
        for key, digest, fields, raw, copies, changed in self.db.execute(query):
            row = json.loads(fields)
            if changed:
                self.note_source(view, key, changed, raw)
            if "status" in row:
                self.note_live(view, key, row)
            self.queue(view, key, digest, row, copies, is_rescan)
        self.db.execute("DELETE FROM scan")

    def scan(self, view: View, rows: Iterable[Row]) -> None:
        records = dict[str, dict[str, Row]]()
        for row in rows:
            if RECORD in row:
                records.setdefault(row[RECORD], {})[views.key_of(view, row)] = closing_of(view, row)
            mapped = {field: view.values.get(field, {}).get(value, value) for field, value in row.items()}
            values = [views.key_of(view, row), digest_of(mapped), row["changed"], json.dumps(row), digest_of(row)]
            self.db.execute("INSERT OR IGNORE INTO scan VALUES (?, ?, ?, ?, ?)", values)
        query = "UPDATE live SET gone = 0 WHERE kind = ? AND gone = 1 AND key IN (SELECT key FROM scan)"
        self.db.execute(query, [view.kind])
        for record, present in records.items():
            self.close_moved(view, record, present)

    def close_moved(self, view: View, record: str, present: dict[str, Row]) -> None:
        """Cancels an order that has moved to another patient, and withdraws a report from a study that it has left."""
        query = "SELECT key, closing FROM targets WHERE kind = ? AND record = ?"
        known = {key: json.loads(closing) for key, closing in self.db.execute(query, [view.kind, record])}
        for key, row in present.items():
            if key not in known or (TARGET in row and row != known[key]):
                self.db.execute("REPLACE INTO targets VALUES (?, ?, ?, ?)", [view.kind, record, key, json.dumps(row)])
        targets, changed = {row.get(TARGET) for row in present.values()}, max(it["changed"] for it in present.values())
        for key, row in known.items():
            # Neither an unreadable row nor an older one with the same number shows that the record has moved.
            if key in present or None in targets or changed < row["changed"]:
                continue
            if row.get(TARGET) and row["patient_id"] and row[TARGET] not in targets:
                self.queue(view, key, digest_of(row), row, 1, is_rescan=True)
                # Before the row that takes its place.
                self.db.execute("UPDATE records SET due = -1 WHERE kind = ? AND key = ?", [view.kind, key])
            else:
                self.db.execute("DELETE FROM records WHERE kind = ? AND key = ?", [view.kind, key])
            self.db.execute("DELETE FROM live WHERE kind = ? AND key = ?", [view.kind, key])
            self.db.execute("UPDATE sources SET raw = '' WHERE kind = ? AND key = ?", [view.kind, key])
            self.db.execute("DELETE FROM targets WHERE kind = ? AND record = ? AND key = ?", [view.kind, record, key])

    def queue(self, view: View, key: str, digest: str, row: Row, copies: int, is_rescan: bool) -> None:
        query = "SELECT digest, changed, copies FROM records WHERE kind = ? AND key = ?"
        known, changed, known_copies = self.db.execute(query, [view.kind, key]).fetchone() or ("", "", 1)
        # Only a rescan shows that a duplicate is gone.
        copies = copies if is_rescan else max(copies, known_copies)
        if (digest, copies) == (known, known_copies):
            return
        if known:
            row[views.EDITED] = "1"
        if "" < row["changed"] <= changed:
            # What the view shows now is the later state, whatever its timestamp says.
            step = timedelta(microseconds=1)
            row["changed"] = str(min(datetime.fromisoformat(changed), datetime.max - step) + step)
        query = "REPLACE INTO records (kind, key, digest, changed, copies, unsent) VALUES (?, ?, ?, ?, ?, ?)"
        self.db.execute(query, [view.kind, key, digest, row["changed"] or changed, copies, json.dumps(row)])

    def next_due(self, view: View, now: float) -> tuple[str, Row, int] | None:
        """A key, its row, and how many rows have that key. New rows come before retries."""
        query = """SELECT key, unsent, copies FROM records WHERE kind = ? AND unsent IS NOT NULL AND due <= ?
            ORDER BY due, changed LIMIT 1"""
        found = self.db.execute(query, [view.kind, now]).fetchone()
        return (found[0], json.loads(found[1]), found[2]) if found else None

    def settle(self, kind: str, key: str) -> bool:
        query = "UPDATE records SET unsent = NULL, error = NULL WHERE kind = ? AND key = ? AND unsent IS NOT NULL"
        with self.db:
            return self.db.execute(query, [kind, key]).rowcount > 0

    def refuse(self, kind: str, key: str, error: str) -> None:
        query = """UPDATE records SET error = ?, attempts = attempts + 1, due = ? + min(? * (attempts + 1), ?)
            WHERE kind = ? AND key = ?"""
        with self.db:
            self.db.execute(query, [error, time.time(), RETRY_SECONDS, RETRY_SECONDS_MAX, kind, key])

    def retry_now(self) -> None:
        with self.db:
            self.db.execute("UPDATE records SET due = 1 WHERE error IS NOT NULL")

    def summary(self, view: View) -> tuple[str, int, list[tuple[str, str]]]:
        """The position, how many rows wait, and the refused rows' keys and errors."""
        position = self.db.execute("SELECT max(position) FROM positions WHERE kind = ?", [view.kind]).fetchone()[0]
        unsent = "FROM records WHERE kind = ? AND unsent IS NOT NULL AND error"
        waiting = self.db.execute(f"SELECT count(*) {unsent} IS NULL", [view.kind]).fetchone()[0]
        refused = self.db.execute(f"SELECT key, error {unsent} IS NOT NULL ORDER BY key", [view.kind]).fetchall()
        return position or "-", waiting, refused
