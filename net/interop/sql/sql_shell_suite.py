"""`klamm sql`: scripts, and the prompt in a pseudo-terminal. A real server answers, except where one has to misbehave."""

import csv
import fcntl
import functools
import http.server
import io
import json
import os
import re
import select
import signal
import ssl
import stat
import struct
import subprocess
import termios
import threading
import time

from servers import Certificates
from support import PROGRAM, SECONDS_MAX, WORK, Platform, klamm, write

from check import AT_EXIT, check, equal, main, true, until
from harness.broker import free_port

EARLIEST = "SET 'auto.offset.reset' = 'earliest';"
CTRL_C, CTRL_D, UP = "\x03", "\x04", "\x1b[A"
ERASE = "\x1b[J"


@functools.cache
def url():
    config = write("broker.properties", {"group.initial.rebalance.delay.ms": 0})
    return Platform("sql", arguments=["--config", config]).urls["sql"]


def sql(*arguments, **options):
    return klamm("sql", *arguments, variables={"KLAMM_SQL_URL": url()}, **options)


def stream(name, columns):
    return f"CREATE STREAM {name} ({columns}) WITH (kafka_topic='{name}', value_format='JSON', partitions=1);"


def push_queries():
    return [query for query in json.loads(sql("-o", "json", "-e", "SHOW QUERIES").stdout)["queries"] if query["queryType"] == "PUSH"]


class Terminal:
    """The shell with a controlling terminal of 12 lines."""

    def __init__(self, server, state="state"):
        self.master, slave = os.openpty()
        fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", 12, 100, 0, 0))
        variables = {**os.environ, "TERM": "xterm", "NO_COLOR": "1", "XDG_STATE_HOME": os.path.join(WORK, state)}
        self.process = subprocess.Popen([PROGRAM, "sql", "--url", server], stdin=slave, stdout=slave, stderr=slave, cwd=WORK, env=variables,
                                        start_new_session=True, preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
        os.close(slave)
        AT_EXIT.callback(self.process.kill)
        self.unread = b""
        self.prompt()

    def type(self, keys):
        os.write(self.master, keys.encode())

    def wait(self, condition, what):
        """Reads until the unread output fulfils the condition, and returns the condition's result."""
        limit = time.monotonic() + SECONDS_MAX
        while not (result := condition(self.unread.decode(errors="replace"))):
            true(select.select([self.master], [], [], max(0, limit - time.monotonic()))[0], f"{what} is not in {self.unread[-500:]!r}")
            self.unread += os.read(self.master, 65536)
        return result

    def expect(self, text):
        """The output up to the text."""
        self.wait(lambda output: text in output, repr(text))
        before, _, self.unread = self.unread.partition(text.encode())
        return before.decode()

    def prompt(self):
        """The output up to the next prompt, before which the editor turns on bracketed paste."""
        output = self.expect("\x1b[?2004h")
        self.expect("sql> ")
        return output

    def submit(self, keys):
        """Types an input, and skips its echo."""
        self.type(keys + "\r")
        self.expect("\x1b[?2004l")

    def run(self, keys):
        self.submit(keys)
        return self.prompt()

    def table(self, *lines):
        """Waits until the last drawing of a live table has these lines."""
        self.wait(lambda output: [it.split() for it in output.rpartition(ERASE)[2].strip().splitlines()] == [it.split() for it in lines], lines)

    def end(self, keys):
        self.type(keys)
        equal(self.process.wait(SECONDS_MAX), 0, "the exit code")


class Mock(http.server.ThreadingHTTPServer):
    """Answers every request with fixed bytes, and keeps the headers."""

    daemon_threads = True

    def __init__(self, response, tls=None):
        self.requests = []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(handler):
                handler.rfile.read(int(handler.headers["Content-Length"]))
                self.requests.append(handler.headers)
                handler.wfile.write(response)

        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(tls.certificate, tls.key)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()


def response(status, body):
    return f"HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


@check("shell-scripts-short", limit=300)
def scripts():
    write("rows.sql", "INSERT INTO ${name} VALUES ('=1+1', -1.50);\nINSERT INTO ${name} VALUES ('${text}', NULL);\n")
    script = f"\ufeff-- Set up; twice\r\n{stream('${name}', 'note STRING, price DECIMAL(4,2)')}\r\nDEFINE text = 'a,''\x1b[2J';\r\n" \
             "RUN SCRIPT 'rows.sql';\r\n"
    sql("-f", write("setup.sql", script), "-d", "name=notes")

    rows = list(csv.reader(io.StringIO(sql("-o", "csv", "-e", "SELECT * FROM notes").stdout)))
    equal(rows, [["NOTE", "PRICE"], ["'=1+1", "-1.50"], ["a,'\x1b[2J", ""]], "CSV")
    lines = sql("-o", "json", text=f"{EARLIEST} SELECT * FROM notes EMIT CHANGES LIMIT 2;").stdout.splitlines()
    equal(lines, ['{"NOTE":"=1+1","PRICE":-1.50}', '{"NOTE":"a,\'\\u001b[2J","PRICE":null}'], "JSON")
    equal(sql("-e", "SELECT * FROM notes;").stdout.split(), ["NOTE", "PRICE", "=1+1", "-1.50", "a,'\\u{1b}[2J", "null"], "the table")
    true("=1+1" in sql("-e", "PRINT notes FROM BEGINNING LIMIT 1").stdout, "PRINT shows the record")
    true("PRICE,\"DECIMAL(4, 2)\"" in sql("-o", "csv", "-e", "DESCRIBE notes").stdout, "DESCRIBE shows the type")

    failed = sql("-f", write("bad.sql", "CREATE TYPE a AS INT;\n\n  SELECT prize FROM notes;\nCREATE TYPE b AS INT;\n"), code=1)
    true(re.search(r"line 3 of .*bad.sql failed: line 3:10: .*\^\^\^\^\^.*PRICE", failed.stderr, re.S), failed.stderr)
    true("missing ';'" in sql(text="CREATE TYPE c AS INT; DROP STREAM notes", code=1).stderr, "a truncated script is refused")
    equal(sql("-o", "csv", "-e", "SHOW TYPES").stdout.split(), ["NAME,TYPE", "A,INTEGER"], "the types after both failures")
    true("nested" in sql("-f", write("loop.sql", "RUN SCRIPT 'loop.sql';"), code=1).stderr, "a script that runs itself ends")
    sql("-e", "SET 'no.such.setting' = '1'", code=1)
    sql("-f", "missing.sql", code=2)


@check("shell-prompt-short", limit=300)
def prompt():
    terminal = Terminal(url())
    terminal.run(stream("clicks", "visitor STRING KEY,\rpage STRING"))
    terminal.run("INSERT INTO clicks VALUES ('ann', 'a;b');")
    true("Did you mean FROM?" in terminal.run("SELECT * FORM clicks;"), "an error has a suggestion, and the shell continues")

    terminal.type("select * from cli\t")
    terminal.expect("cks")
    terminal.type(" where visi\t")
    terminal.expect("tor")
    true("a;b" in terminal.run(" = 'ann';"), "the completed statement runs")

    terminal.type("DROP STREAM clicks" + CTRL_C)
    terminal.prompt()
    terminal.run(EARLIEST)
    terminal.submit("SELECT * FROM clicks EMIT CHANGES;")
    terminal.expect("a;b")
    equal(len(push_queries()), 1, "the push queries")
    terminal.type(CTRL_C)
    true("Stopped" in terminal.prompt(), "Ctrl-C returns to the prompt")
    until(lambda: not push_queries(), "the server stops the query", SECONDS_MAX)

    terminal.run("DEFINE greeting = 'hello';")
    terminal.run("DEFINE password = 'hidden';")
    terminal.end(CTRL_D)
    history = os.path.join(WORK, "state", "klamm", "sql_history")
    equal(stat.S_IMODE(os.stat(history).st_mode), 0o600, "the mode of the history")
    terminal = Terminal(url())
    terminal.type(UP)
    terminal.expect("DEFINE greeting")
    terminal.run("")
    true("hello" in terminal.run("SHOW VARIABLES;"), "the history survives the session, without the password")
    terminal.end("exit\r")


@check("shell-live-table", limit=300)
def live_table():
    def vote(*names):
        sql("-e", "".join(f"INSERT INTO votes VALUES ('{name}');" for name in names))

    sql("-e", stream("votes", "name STRING"))
    terminal = Terminal(url(), "live")
    terminal.run(EARLIEST)
    terminal.submit("SELECT name, COUNT(*) AS n FROM votes GROUP BY name HAVING COUNT(*) < 3 EMIT CHANGES;")
    vote("a")
    terminal.table("NAME N", "a 1")
    vote("b", "a")
    terminal.table("NAME N", "a 2", "b 1")
    vote("a")
    terminal.table("NAME N", "b 1")
    vote(*"cdefghij")
    terminal.table("NAME N", *(f"{name} 1" for name in "cdefghij"), "(only the rows that have changed last are shown)")
    terminal.type(CTRL_C)
    terminal.prompt()
    terminal.end(CTRL_D)


@check("shell-interrupted-script", limit=300)
def interrupted_script():
    sql("-e", stream("endless", "n INT") + "INSERT INTO endless VALUES (1);")
    command = [PROGRAM, "sql", "--url", url(), "-o", "csv", "-e", f"{EARLIEST} SELECT * FROM endless EMIT CHANGES;"]
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
    AT_EXIT.callback(process.kill)
    equal([process.stdout.readline() for _ in range(2)], ["N\n", "1\n"], "the rows before the end of the query")
    process.send_signal(signal.SIGINT)
    equal(process.wait(SECONDS_MAX), 130, "the exit code")
    until(lambda: not push_queries(), "the server stops the query", SECONDS_MAX)


@check("shell-connection-short", limit=300)
def connection():
    def show(*arguments, code=0):
        return klamm("sql", "-e", "SHOW TYPES", *arguments, code=code)

    files = Certificates()
    server = Mock(response(200, "[]"), tls=files)
    settings = {"basic.auth.user.info": "ann:secret", "ssl.truststore.type": "PEM", "ssl.truststore.location": files.ca}
    config = write("sql.properties", {"url": server.url, **settings})
    show("--url", server.url, code=4)
    show("--command-config", config)
    equal([headers["Authorization"] for headers in server.requests], ["Basic YW5uOnNlY3JldA=="], "the requests over TLS")

    plain = Mock(response(200, "[]"))
    true("needs an https URL" in show("--command-config", config, "--url", plain.url, code=2).stderr, "ssl.* is not ignored")
    show("--command-config", write("typo.properties", {"basic.aut.user.info": "ann:secret"}), "--url", plain.url, code=2)
    klamm("sql", "--command-config", config, "serve", "--check", code=2)
    equal(plain.requests, [], "the requests with unusable settings")
    closed = f"http://127.0.0.1:{free_port()}"
    true("secret" not in show("--url", closed.replace("//", "//ann:secret@"), code=4).stderr, "the password is not shown")
    show("--url", f"{closed},{plain.url}")

    true("basic.auth.user.info" in show("--url", Mock(response(401, "")).url, code=1).stderr, "a 401 says what to set")
    true("names a SQL server" in show("--url", Mock(response(200, "<html>")).url, code=1).stderr, "another service is recognized")
    rows = '[{"header":{"schema":"`N` INTEGER"}},\n{"row":{"columns":[1]}},\n'
    for broken, cause in [(response(200, rows + " " * 9)[:-9], "was lost"), (response(200, rows + '{"errorMessage":{"message":"gone"}}]'), "gone")]:
        done = klamm("sql", "--url", Mock(broken).url, "-o", "csv", "-e", "SELECT * FROM t", code=1)
        equal((done.stdout, cause in done.stderr), ("N\n1\n", True), f"the output of a query that breaks off: {done.stderr}")


main("klamm sql", "")
