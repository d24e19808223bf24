"""How busy a client is, which tells whether the client or the broker limits a measurement."""

import contextlib
import os
import threading
import time

#: Threads are sampled, because the CPU time of one that has ended cannot be read.
SAMPLE_SECONDS = 0.1


def thread_seconds(pid: int) -> dict[str, float]:
    """The CPU time of each thread of a process; empty if the process has ended."""
    found = {}
    with contextlib.suppress(OSError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            with contextlib.suppress(OSError, IndexError), open(f"/proc/{pid}/task/{thread}/stat", "rb") as file:
                fields = file.read().rpartition(b")")[2].split()
                found[thread] = (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
    return found


class ClientLoad:
    """Samples the threads of a process during a `with` block."""

    def __init__(self, pid: int) -> None:
        self.pid, self.started, self.seconds = pid, time.monotonic(), 0.0
        self.first, self.last = thread_seconds(pid), dict[str, float]()
        self.ended, self.sampler = threading.Event(), threading.Thread(target=self.sample, daemon=True)

    def __enter__(self) -> "ClientLoad":
        self.sampler.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ended.set()
        self.sampler.join()

    def sample(self) -> None:
        """Keeps the latest CPU time of every thread."""
        while not self.ended.wait(SAMPLE_SECONDS) and (found := thread_seconds(self.pid)):
            self.last.update(found)
            self.seconds = time.monotonic() - self.started

    def figures(self, speed: float) -> dict[str, float]:
        """The cores that the client and its busiest thread used, and the client's limit; empty if the run was too short to tell.

        The limit is the speed at which, at the same cost per record, the busiest thread would need a whole core or the client all cores.
        """
        cores = [(seconds - self.first.get(thread, 0)) / self.seconds for thread, seconds in self.last.items()]
        if not any(cores):
            return {}
        saturation = min(1.0, max(*cores, sum(cores) / len(os.sched_getaffinity(0))))
        return {"client_cores": sum(cores), "client_thread_cores": max(cores), "client_limit": speed / saturation}
