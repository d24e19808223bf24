"""What the machine can do at best, without any broker: the kernel's part of the work, done by nobody but the kernel, and checksums."""

import contextlib
import json
import multiprocessing
import os
import signal
import socket
import statistics
import subprocess
import tempfile
import time

MIB = 1 << 20
#: Bytes of the file and of the memory that are copied: more than caches of processors hold.
SIZE = 256 * MIB
#: Each speed is the best of so many attempts: a limit is what nothing else has disturbed.
ATTEMPTS = 3
APPENDS, ROUND_TRIPS = 100, 2000
BATCH, RECORD = 16384, 1024

#: Name and unit.
LIMITS = {
    "send": ("loopback, `send` in pieces of 1 MiB", "MB/s"),
    "sendfile": ("loopback, `sendfile` of a cached file in pieces of 1 MiB", "MB/s"),
    "copy": ("copying memory", "MB/s"),
    "crc": ("CRC32C of batches of 1 MiB, one core", "MB/s"),
    "write": ("writing a new file, into the page cache", "MB/s"),
    "write_sync": ("writing a new file, and syncing it", "MB/s"),
    "read": ("reading a file from the disk", "MB/s"),
    "fsync": ("`fsync` after 16 KiB were appended, median", "ms"),
    "sync_ahead": ("`fdatasync` of 16 KiB in a file whose blocks were written in advance, median", "ms"),
    "round_trip": ("loopback, round trip of 1 KiB, median", "ms"),
}


def limits(directory, klamm):
    """Measures them all, with files in a directory on the disk that brokers will use. Takes some seconds.

    Python has no CRC32C: that of the program `klamm` is measured."""
    found = {"copy": best(copy), "crc": max(crc(klamm) for _ in range(ATTEMPTS))}
    with tempfile.NamedTemporaryFile(dir=directory) as file:
        attempts = [write(file.fileno()) for _ in range(ATTEMPTS)]
        found["write"], found["write_sync"] = map(max, zip(*attempts))
        found["send"] = best(lambda: loopback(send))
        found["sendfile"] = best(lambda: loopback(lambda connection: sendfile(connection, file.fileno())))
        found["read"] = best(lambda: read(file.fileno()))
        found["fsync"] = statistics.median(append(file.fileno()) for _ in range(APPENDS)) * 1000
    found["sync_ahead"] = min(sync_ahead(directory) for _ in range(ATTEMPTS)) * 1000
    found["round_trip"] = round_trip() * 1000
    return {name: found[name] for name in LIMITS}


def best(attempt):
    """The highest speed in MB/s of functions that move SIZE bytes and return the seconds it took."""
    return SIZE / 1e6 / min(attempt() for _ in range(ATTEMPTS))


def copy():
    """Copies memory that was touched before."""
    source, target = memoryview(bytearray(b"x") * SIZE), memoryview(bytearray(b"y") * SIZE)
    started = time.perf_counter()
    target[:] = source
    return time.perf_counter() - started


def crc(klamm):
    """MB of batches that one core verifies in a second."""
    answer = subprocess.run([klamm, "perf", "crc", "-o", "json"], stdout=subprocess.PIPE, check=True).stdout
    return json.loads(answer)["bytes_per_second"] / 1e6


def write(file):
    """Writes the file anew; returns the speeds without and with a sync in the end."""
    os.ftruncate(file, 0)
    os.fsync(file)
    piece, started = bytes(MIB), time.perf_counter()
    for offset in range(0, SIZE, MIB):
        os.pwrite(file, piece, offset)
    written = time.perf_counter() - started
    os.fsync(file)
    return SIZE / 1e6 / written, SIZE / 1e6 / (time.perf_counter() - started)


def append(file):
    """Seconds of a sync after a batch was appended."""
    os.pwrite(file, bytes(BATCH), os.fstat(file).st_size)
    started = time.perf_counter()
    os.fsync(file)
    return time.perf_counter() - started


def read(file):
    """Seconds to read the synced file after it was evicted from the page cache."""
    os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
    buffer, started = bytearray(MIB), time.perf_counter()
    for offset in range(0, SIZE, MIB):
        os.preadv(file, [buffer], offset)
    return time.perf_counter() - started


def sync_ahead(directory):
    """Median seconds of a sync that changes neither the size of its file nor the allocation of its blocks."""
    with tempfile.TemporaryFile(dir=directory, buffering=0) as file:
        for _ in range(APPENDS):
            file.write(bytes(BATCH))
        os.fsync(file.fileno())
        seconds = []
        for offset in range(0, APPENDS * BATCH, BATCH):
            os.pwrite(file.fileno(), b"x" * BATCH, offset)
            started = time.perf_counter()
            os.fdatasync(file.fileno())
            seconds.append(time.perf_counter() - started)
    return statistics.median(seconds)


@contextlib.contextmanager
def connected(serve):
    """A loopback connection to another process, which runs `serve` with the listener."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        peer = multiprocessing.Process(target=serve, args=(listener,), daemon=True)
        peer.start()
        try:
            with socket.create_connection(listener.getsockname(), 10) as connection:
                connection.settimeout(None)
                yield connection
        finally:
            peer.kill()
            peer.join()


def loopback(transfer):
    """Seconds until another process has read everything that `transfer` sends it."""
    with connected(discard) as connection:
        started = time.perf_counter()
        transfer(connection)
        connection.shutdown(socket.SHUT_WR)
        connection.recv(1)  # the peer closes the connection when it has everything
        return time.perf_counter() - started


def round_trip():
    """Median seconds until another process has sent a record back."""
    record, seconds = bytes(RECORD), []
    with connected(echo) as connection:
        for _ in range(ROUND_TRIPS):
            started = time.perf_counter()
            connection.sendall(record)
            connection.recv(RECORD, socket.MSG_WAITALL)
            seconds.append(time.perf_counter() - started)
    return statistics.median(seconds)


def echo(listener):
    """Sends every record back."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent ends this process
    connection, _ = listener.accept()
    while record := connection.recv(RECORD, socket.MSG_WAITALL):
        connection.sendall(record)


def discard(listener):
    """Reads into the same memory again and again, as a client has to at least."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # whoever started this process ends it
    connection, _ = listener.accept()
    buffer = bytearray(MIB)
    while connection.recv_into(buffer):
        pass


def send(connection):
    """Sends memory."""
    piece = bytes(MIB)
    for _ in range(SIZE // MIB):
        connection.sendall(piece)


def sendfile(connection, file):
    """Sends the file without ever having it in this process."""
    offset = 0
    while offset < SIZE:
        offset += os.sendfile(connection.fileno(), file, offset, MIB)
