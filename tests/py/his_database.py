"""A hospital's PostgreSQL on loopback, with the views of the connector's example configuration.

`serve PORT URL FILE` writes it for the node at URL, with the insurance cloud's beside it, and runs until it is ended.
`sql PORT TEXT` executes statements.
"""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
from contextlib import closing, contextmanager
from pathlib import Path

import pyodbc

CONNECTOR = Path(__file__).resolve().parents[2] / "node/connector"
TABLES = {
    "患者": "姓名 text, 性别 numeric(3, 1), 出生日期 date, 身份证号 text",
    "就诊": "就诊号 text, 状态 text, 就诊时间 timestamp, 医生工号 text, 是否住院 boolean, 是否告知 text",
    "检查申请": "申请单号 text, 状态 text, 项目名称 text, 医生工号 text, 姓名 text, 身份证号 text",
    "检查报告": "检查号 text, 状态 text, 审核时间 timestamp, 诊断意见 text",
}
OWN = "hospitalCode text DEFAULT 'H0001', systemId text DEFAULT 'pacs01', lastChangeTime timestamp DEFAULT now()"
# What the insurance cloud's preset reads.
CLOUD_TABLES = {
    "CHK_INFO": f"""risStudyId text, patId text, patName text, cardNo text DEFAULT '000000198001010021',
        patAge text DEFAULT '-1', cardType text DEFAULT '01', patSex int DEFAULT 2, patNationality text,
        patBirthday date DEFAULT '1700-01-01', registerDate timestamp, checkDate timestamp DEFAULT '1700-01-01',
        applyNum text DEFAULT 'S1', itemName text DEFAULT '胸部CT平扫', projNum text DEFAULT 'BW23ZYZZZ',
        dep text DEFAULT 'CT', checkStatus int DEFAULT 2, {OWN}""",
    "APPLY_INFO": f"""applyNum text, patName text, applyDocHosId text, applyDoctorName text, visitNumber text,
        deptName text, subjComplaint text, clinicalHistory text, {OWN}""",
    "RPT_INFO": f"""risStudyId text, recordNum text, inspectExamResult text, remark text, findings text,
        criticalValues text DEFAULT '无', reportStatus char(2) DEFAULT '10', reportDoctorName text,
        confirmDoctorName text DEFAULT '测试医生', confirmDate timestamp DEFAULT now(), confirm2Date timestamp,
        {OWN}""",
    "RIS_PACS": "risStudyId text, studyUid text",
    "SERIES_INFO": "studyUid text, studyInstanceUid text",
}


def address(port, database, user):
    return f"Driver=PostgreSQL Unicode;Server=127.0.0.1;Port={port};Database={database};UID={user}"


def connect(port, database):
    return pyodbc.connect(address(port, database, "postgres"), autocommit=True)


def create(port, name, encoding="EUC_CN"):
    with closing(connect(port, "postgres")) as db:
        db.execute(f"CREATE DATABASE {name} ENCODING '{encoding}' TEMPLATE template0")
    db = connect(port, name)
    for table, columns in TABLES.items():
        db.execute(f"CREATE TABLE {table} (患者编号 char(12), {columns}, 修改时间 timestamp DEFAULT now())")
        db.execute(f"CREATE VIEW v_{table} AS SELECT * FROM {table}; GRANT SELECT ON v_{table} TO reader")
    for table, columns in CLOUD_TABLES.items():
        flag = "" if table == "RIS_PACS" else ", disableFlag int DEFAULT 0"
        db.execute(f"CREATE TABLE {table} ({columns}{flag}); GRANT SELECT ON {table} TO reader")
    return db


def configuration(port, database, url, example="connector.toml"):
    text = (CONNECTOR / example).read_text().replace("https://imaging.county-b.example:8042", url)
    text = text.replace('# language = "zh"', 'language = "en"')
    return text.replace("DSN=his;UID=tessera;PWD=secret", address(port, database, "reader"))


@contextmanager
def server(port):
    cache = Path(os.environ.get("TESSERA_CACHE") or Path.home() / ".cache/tessera")
    with tempfile.TemporaryDirectory(prefix="tessera-postgresql-") as folder:
        # PostgreSQL refuses to run as root, and no other user can read root's cache.
        shutil.copytree(cache / "postgresql/usr", f"{folder}/usr", symlinks=True)
        programs, launch = next(Path(folder).glob("usr/lib/postgresql/*/bin")), ["setpriv", "--pdeathsig=QUIT"]
        if os.getuid() == 0:
            shutil.chown(folder, "nobody")
            launch += ["--reuid=nobody", "--regid=nogroup", "--clear-groups"]
        options = ["-Ddata", "-Upostgres", "-Atrust", "-EUTF8", "--no-locale", "--no-sync"]
        subprocess.run([*launch, programs / "initdb", *options], cwd=folder, check=True, stdout=subprocess.DEVNULL)
        command = [*launch, programs / "postgres", "-Ddata", "-F", "-h127.0.0.1", f"-p{port}", "-k", "", "--jit=off"]
        with subprocess.Popen(command, cwd=folder, stderr=subprocess.PIPE) as process:
            try:
                log = b""
                while b"ready to accept connections" not in log:
                    assert (line := process.stderr.readline()), log
                    log += line
                connect(port, "postgres").execute("CREATE USER reader")
                yield
            finally:
                process.send_signal(signal.SIGQUIT)


if __name__ == "__main__":
    action, port, *rest = sys.argv[1:]
    if action == "sql":
        connect(port, "his").execute(rest[0])
    else:
        signal.signal(signal.SIGTERM, lambda *_: sys.exit())
        with server(port):
            create(port, "his")
            Path(rest[1]).write_text(configuration(port, "his", rest[0]))
            cloud = Path(rest[1]).with_name("insurance-cloud.toml")
            cloud.write_text(configuration(port, "his", rest[0], cloud.name))
            print("serving", flush=True)
            signal.pause()
