"""What the benchmarks read from /proc."""

import os
import pathlib


def processor_seconds(*pids: int) -> float:
    """The user and system time that these processes have used so far."""
    stats = [pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split() for pid in pids]
    return sum(int(fields[11]) + int(fields[12]) for fields in stats) / os.sysconf("SC_CLK_TCK")
