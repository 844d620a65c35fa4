"""The connector between a real PostgreSQL and a stand-in for the node: `connector_cases.py DATABASE_PORT HTTP_PORT`."""

import json
import os
import queue
import sqlite3
import subprocess
import sys
import tempfile
import threading
import unittest
from datetime import date, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import his_database

PORT, HTTP_PORT = map(int, sys.argv[1:3])
# Otherwise `time.sleep` fails under faketime, and the connector ends after its first pass.
os.environ["FAKETIME_DONT_FAKE_MONOTONIC"] = "0"


class Node(BaseHTTPRequestHandler):
    accepted = queue.Queue()
    # By order ID. With 0, the connection is dropped.
    statuses = {}

    def do_POST(self):
        row = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status = self.statuses.get(row.get("order_id"), 200) if self.headers["Authorization"] == "Bearer t" else 401
        if status == 200:
            self.accepted.put(row)
        if status:
            self.send_response(status)
            self.end_headers()
            self.wfile.write(b'{"outcome": "applied", "warnings": [], "message": "another patient\'s order"}')

    def log_message(self, *_):
        pass


class Cases(unittest.TestCase):
    def setUp(self):
        self.name, Node.statuses, Node.accepted = self.id().split(".")[-1], {}, queue.Queue()
        self.db = his_database.create(PORT, self.name, "SQL_ASCII" if "raw_gbk" in self.name else "EUC_CN")
        self.file = Path(self.enterContext(tempfile.TemporaryDirectory())) / "连接器.toml"
        self.text = his_database.configuration(PORT, self.name, f"http://127.0.0.1:{HTTP_PORT}")
        self.file.write_text(self.text)
        self.file.with_name("his.token").write_text("t\r\n", "utf-16")

    def command(self, words):
        return [sys.executable, his_database.CONNECTOR / "tessera_connector.py", *words.split(), "-c", self.file]

    def call(self, words, code=0, says=""):
        done = subprocess.run(self.command(words), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.assertTrue(done.returncode == code and says in done.stdout and "Traceback" not in done.stdout, done.stdout)

    def sends(self, expected, code=0, says=""):
        self.call("run --once", code, says)
        rows = [Node.accepted.get() for _ in range(Node.accepted.qsize())]
        self.assertCountEqual([row.get("order_id") or row["patient"]["name"] for row in rows], expected)
        return rows

    def order(self, number, changed="current_date", status="已开立", db=None):
        columns = "患者编号, 申请单号, 状态, 项目名称, 修改时间"
        query = f"INSERT INTO 检查申请 ({columns}) VALUES ('P1', ?, ?, '胸部CT平扫', {changed})"
        (db or self.db).execute(query, number, status)

    def test_equal_times_late_commits_and_future_dates(self):
        slow, many = his_database.connect(PORT, self.name), [str(number) for number in range(105)]
        slow.autocommit = False
        self.order("late", "now() - interval '5 hours'", db=slow)
        self.order("future", "'2099-01-01'")
        for number in many:
            self.order(number)
        self.order("newest", "now()")
        before = self.sends([*many, "future", "newest"])[-1]
        slow.commit()
        self.order("equal")
        self.sends(["late", "equal"])
        self.db.execute("UPDATE 检查申请 SET 状态 = '已作废', 修改时间 = now() WHERE 申请单号 = 'future'")
        self.assertGreater(self.sends(["future"])[0]["changed"], before["changed"])
        self.sends([])

    def test_commits_later_than_the_rescan(self):
        self.file.write_text(self.text.replace("[orders]", f"[orders]\nstart = {date.today() - timedelta(days=25)}"))
        self.order("new", status="已作废")
        self.order("old", "current_date - 18")
        self.sends(["new", "old"])
        # That run has swept days 7 to 14.
        for number, days in [("a", 10), ("b", 17), ("c", 23), ("new", 17), ("before the start", 27)]:
            self.order(number, f"current_date - {days}")
        for expected in "bca":
            self.sends([expected])
        self.db.execute("UPDATE 检查申请 SET 状态 = '已作废', 修改时间 = current_date - 16 WHERE 申请单号 = 'old'")
        self.assertEqual(self.sends(["old"])[0]["status"], "cancelled")

    def test_old_rows_edited_without_a_new_time(self):
        text = self.text.replace("[orders]", f"[orders]\nstart = {date.today() - timedelta(days=13)}")
        self.file.write_text(text)
        self.order("new", status="已作废")
        for number in "ab":
            self.order(number, "current_date - 10")
        last = self.sends(["a", "b", "new"])[0]
        # Neither another column nor another value map sends old rows again.
        text = text.replace('"项目名称"', '"left(项目名称, 4)"')
        self.file.write_text(text)
        self.sends(["new"])
        self.file.write_text(text.replace('"scheduled"', '"completed"'))
        self.sends([])
        for stored, status in [("已作废", "cancelled"), ("已完成", "completed")]:
            self.db.execute("UPDATE 检查申请 SET 状态 = ? WHERE 申请单号 = 'a'", stored)
            before, last = last, self.sends(["a"])[0]
            self.assertEqual((last["status"], last["changed"] > before["changed"]), (status, True))
        self.sends([])

    def test_old_rows_are_compared_and_watched_across_new_columns(self):
        text = self.text.replace("[orders]", f"[orders]\nstart = {date.today() - timedelta(days=13)}")
        self.file.write_text(text)
        self.order("new")
        for number, status in [("a", "已开立"), ("b", "已开立"), ("c", "已完成")]:
            self.order(number, "current_date - 10", status)
        self.sends(["a", "b", "c", "new"])
        self.db.execute("UPDATE 检查申请 SET 状态 = '已作废' WHERE 申请单号 = 'a'")
        self.file.write_text(text.replace('"项目名称"', '"left(项目名称, 4)"'))
        self.sends(["a", "new"])
        # As release 0.3 left it.
        with sqlite3.connect(self.file.with_suffix(".state")) as state:
            state.executescript("DROP TABLE layouts; DROP TABLE live")
        self.file.write_text(text.replace('"项目名称"', '"left(项目名称, 3)"'))
        self.sends(["a", "c", "new"])
        self.db.execute("DELETE FROM 检查申请 WHERE 申请单号 = 'b'")
        self.sends([], 0, "withdrawn: P1/b\n")

    def test_an_emptied_column_is_cleared(self):
        self.db.execute("INSERT INTO 患者 VALUES ('P1', '测试', NULL, '1980-01-01')")
        self.assertNotIn("sex", self.sends(["测试"])[0]["patient"])
        self.db.execute("UPDATE 患者 SET 出生日期 = NULL")
        self.assertEqual(self.sends(["测试"])[0]["patient"]["birth_date"], "<clear>")

    def test_a_row_that_vanishes_is_named_unless_closed_or_aged_out(self):
        for age, number in enumerate(["lost", "closed", "kept", "aged"]):
            self.order(number, f"current_date - interval '{age} s'", "已作废" if number == "closed" else "已开立")
        self.sends(["lost", "closed", "kept", "aged"])
        self.db.execute("DELETE FROM 检查申请 WHERE 申请单号 != 'kept'")
        self.sends([], 0, "withdrawn: P1/lost\n")
        self.order("lost")
        self.sends([])
        self.call("discard orders vanished", 1)
        self.db.execute("DELETE FROM 检查申请 WHERE 申请单号 = 'lost'")
        self.sends([], 0, "1 rows have left")
        self.call("discard orders P1/lost")

    def test_refused_rows_block_nothing(self):
        Node.statuses = {"a": 422}
        for number, status in [("a", "已开立"), ("b", "已缴费"), ("c", "已开立"), ("d", "已开立"), ("d", "已作废")]:
            self.order(number, status=status)
        self.order("e", "NULL")
        self.sends(["c"], 1, "4 refused")
        self.call("status", 1, "P1/b: 状态 is '已缴费'; map it")
        self.file.write_text(self.text.replace('"已完成"', '"已缴费"').replace('"en"', '"zh"'))
        self.sends(["b"], 1, "该编号属于另一位患者")
        self.db.execute("DELETE FROM 检查申请 WHERE 状态 = '已作废'")
        self.call("discard orders P1/e")
        Node.statuses = {}
        self.sends(["a", "d"])

    def test_outages_and_a_kill(self):
        self.order("a")
        for status in (0, 401, 302):
            Node.statuses = {"a": status}
            self.sends([], 1, "1 waiting, 0 refused")
        self.db.execute("DROP VIEW v_患者")
        Node.statuses = {"c": 0}
        self.file.write_text("poll_seconds = 1\n" + self.text)
        with subprocess.Popen(self.command("run"), stderr=subprocess.PIPE) as running:
            try:
                self.assertEqual(Node.accepted.get(timeout=60)["order_id"], "a")
                self.call("run --once", 1, "already runs")
                self.order("b")
                self.assertEqual(Node.accepted.get(timeout=60)["order_id"], "b")
                self.order("c")
                next(line for line in running.stderr if b"cannot reach" in line)
            finally:
                running.kill()
        Node.statuses = {}
        self.sends(["c"], 1, "cannot read v_患者")

    def test_raw_gbk_with_a_cut_character(self):
        self.db.execute("CREATE TABLE p (id int, name text, at date); GRANT SELECT ON p TO reader")
        for number, name in enumerate(["测试".encode("gbk")[:3], "测试喆".encode("gbk")]):
            self.db.execute(f"INSERT INTO p VALUES ({number}, convert_from('\\x{name.hex()}', 'SQL_ASCII'), now())")
        head = self.text.split("[patients]")[0].replace("Unicode", "ANSI;ConnSettings=set client_encoding to SQL_ASCII")
        view = "view = 'p'\ncolumns = { changed = 'at', patient_id = 'id', patient_name = 'name' }"
        self.file.write_text(f"{head}encoding = 'GBK'\n[patients]\n{view}")
        self.sends(["测试喆"], 1, "0: name has a damaged character")

    def patients(self, rows, born="NULL"):
        self.db.execute(f"DROP TABLE IF EXISTS p; CREATE TABLE p (id, name, at) AS SELECT *, current_date FROM {rows}")
        self.db.execute("GRANT SELECT ON p TO reader")
        columns = f"changed = 'at', patient_id = 'id', patient_name = 'name', birth_date = \"{born}\""
        self.file.write_text(f"{self.text.split('[patients]')[0]}[patients]\nview = 'p'\ncolumns = {{ {columns} }}")
        self.file.with_suffix(".state").unlink(missing_ok=True)

    def test_identifiers_are_exact_or_refused(self):
        for kind, good, bad in [
            ("float8", "202612310000123", "20261231000000123"),
            ("float4", "1001", "20261231"),
            ("numeric(22, 2)", "20261231000000123", None),
            ("char(20)", "007", "2.02612e+016"),
            ("text", "住007", "?007"),
            ("bytea", "007", "00\\0007"),
        ]:
            other = f", ('{bad}', 'bad')" if bad else ""
            self.patients(f"(VALUES ('{good}'::{kind}, 'good'){other}) v")
            rows = self.sends(["good"], *((1, "id may have lost digits") if bad else ()))
            self.assertEqual(rows[0]["patient"]["id"], good)

    def test_an_unreadable_row_is_named_and_stops_no_other(self):
        # The first fails in the database, and the second in the fetch.
        for kind, bad in [("date", "1950-00-00"), ("time", "24:00:00")]:
            born = f"CAST(CASE name WHEN '7' THEN '{bad}' END AS {kind})"
            self.patients("(SELECT 'P' || n, n::text FROM generate_series(1, 12) n) v", born)
            self.sends([str(number) for number in range(1, 13) if number != 7], 1, "P7: the driver cannot read")
            self.db.execute("UPDATE p SET name = 'corrected' WHERE id = 'P7'")
            self.sends(["corrected"])

    def cloud(self, sql, code=0, says=""):
        """The orders and reports that the preset sends after these statements."""
        url = f"http://127.0.0.1:{HTTP_PORT}"
        self.file.write_text(his_database.configuration(PORT, self.name, url, "insurance-cloud.toml"))
        self.db.execute(sql)
        self.call("run --once", code, says)
        return [row for _ in range(Node.accepted.qsize()) if "status" in (row := Node.accepted.get())]

    def test_insurance_cloud_orders(self):
        rows = self.cloud("""INSERT INTO CHK_INFO VALUES ('a', 'P1', '测试'), ('b', 'P1', '测试');
            INSERT INTO CHK_INFO VALUES ('baby', 'P2', '测试', DEFAULT, '3天'), ('c', 'P3', '甲', repeat('0', 18), '');
            INSERT INTO CHK_INFO (risStudyId, patId, systemId) VALUES ('a', 'P9', 'pacs02');
            INSERT INTO APPLY_INFO VALUES ('S1', '测试', 'D001'), ('S1', '测试', 'D001'), ('S1', '乙', 'D002')""")
        found = {row["order_id"]: ("resident_id" in row["patient"], row.get("clinician")) for row in rows}
        self.assertEqual(found, {"a": (True, "D001"), "b": (True, "D001"), "baby": (True, "D001"), "c": (False, None)})
        self.assertEqual([row["age"] for row in rows if row["order_id"] == "baby"], ["3天"])
        self.assertEqual((rows[0]["procedure_code"], "1700-" in str(rows)), ("BW23ZYZZZ", False))
        for change, expected in [
            ("patId = 'P0'", ["P1 cancelled", "P0 scheduled"]),
            ("patId = 'P1'", ["P0 cancelled", "P1 scheduled"]),
            ("disableFlag = 1", ["P1 cancelled"]),
        ]:
            rows = self.cloud(f"UPDATE CHK_INFO SET {change} WHERE risStudyId = 'a'")
            self.assertEqual([f"{row['patient']['id']} {row['status']}" for row in rows], expected)
        self.cloud("UPDATE CHK_INFO SET checkStatus = 77 WHERE risStudyId = 'b'", 1, "checkStatus is '77'; map it")

    def test_insurance_cloud_patients(self):
        url = f"http://127.0.0.1:{HTTP_PORT}"
        text = his_database.configuration(PORT, self.name, url, "insurance-cloud.toml")
        self.file.write_text(text + '[patients.values.age]\n"999" = ""\n')
        number = "000000198001010021"
        cases = {
            # The document's type, number and country, and the age; then what the node gets.
            "baby": (["01", number, "", "0"], [number, None, "0"]),
            "char": (["1", number, "", "-1"], [number, None, "-1"]),
            "mapped": (["12", number, "", "999"], [number, None, None]),
            "passport": (["03", "E1234", "chn", "35岁"], [None, "CHN/E1234", "35岁"]),
            "numeric": (["03", "E1234", "156", "35"], [None, "156/E1234", "35"]),
            "other": (["99", number, "", "35"], [None, None, "35"]),
        }
        columns = "risStudyId, patId, cardType, cardNo, patNationality, patAge"
        for name, (values, _) in cases.items():
            self.db.execute(f"INSERT INTO CHK_INFO ({columns}) VALUES (?, ?, ?, ?, ?, ?)", name, name, *values)
        self.call("run --once")
        rows = [row for _ in range(Node.accepted.qsize()) if "status" not in (row := Node.accepted.get())]
        found = {
            row["patient"]["id"]: [row["patient"].get("resident_id"), row["patient"].get("passport"), row.get("age")]
            for row in rows
        }
        self.assertEqual(found, {name: expected for name, (_, expected) in cases.items()})

    def test_insurance_cloud_reports(self):
        rows = """INSERT INTO CHK_INFO VALUES ('a', 'P1', '测试');
            INSERT INTO RPT_INFO VALUES ('a', 'B', '结节', '复查');
            INSERT INTO SERIES_INFO VALUES ('x', '2.1'), ('x', '2.1'), ('y', '2.2')"""
        self.cloud(rows, 1, "no study for this report")
        for sql, expected in [
            ("INSERT INTO RIS_PACS VALUES ('a', 'x'), ('a', 'y')", ["2.1 final", "2.2 final"]),
            ("DELETE FROM RIS_PACS WHERE studyUid = 'y'", ["2.2 withdrawn"]),
            ("UPDATE RPT_INFO SET confirmDoctorName = '无'", ["2.1 preliminary"]),
            ("UPDATE RPT_INFO SET reportDoctorName = '测试医生', confirmDoctorName = '-'", ["2.1 final"]),
            ("UPDATE RPT_INFO SET confirmDate = '1700-01-01'", ["2.1 preliminary"]),
            ("UPDATE CHK_INFO SET disableFlag = 1, lastChangeTime = now()", ["2.1 withdrawn"]),
        ]:
            rows = [row for row in self.cloud(sql) if "study_uid" in row]
            self.assertCountEqual([f"{row['study_uid']} {row['status']}" for row in rows], expected)
        self.assertEqual(rows[0]["impression"], "结节\n建议：复查")
        # The node reads the placeholder.
        self.assertEqual((rows[0]["author"], rows[0]["age"]), ("测试医生、-", "-1"))

    def test_preview_and_configuration(self):
        self.db.execute("INSERT INTO 患者 VALUES ('007', '测试', 2, '1980-01-01')")
        for encoding in ("utf-8-sig", "utf-16", "gbk"):
            self.file.write_text(self.text, encoding, newline="\r\n")
            self.call("preview", 0, '{"id": "007", "name": "测试", "sex": "2", "birth_date": "1980-01-01"}')
        for old, new, error in [
            ("sex =", "gender =", "unknown key patients.columns.gender"),
            ('"性别"', '"性"', "cannot read v_患者"),
            ('"his.token"', '"C:\\his.token"', "line 7"),
            ('order_id = "申请单号"', "", "orders.columns.order_id is missing"),
        ]:
            self.file.write_text(self.text.replace(old, new))
            self.call("preview", 1, error)
        self.assertTrue(Node.accepted.empty() and not self.file.with_suffix(".state").exists())


with his_database.server(PORT), HTTPServer(("127.0.0.1", HTTP_PORT), Node) as node:
    threading.Thread(target=node.serve_forever, daemon=True).start()
    unittest.main(argv=sys.argv[:1])
