"""Sets the clock of a host with libfaketime."""

import glob

LIBRARY = next(iter(glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")), None)


def clock_file(host):
    return host.log_path.with_suffix(".clock")


def set_clock(host, offset, unit="d"):
    """Takes effect within a second, also while the host runs."""
    new = clock_file(host).with_suffix(".new")
    new.write_text(f"{offset:+}{unit}\n")
    new.rename(clock_file(host))
    host.environment |= {
        "LD_PRELOAD": LIBRARY,
        "FAKETIME_TIMESTAMP_FILE": str(clock_file(host)),
        "FAKETIME_CACHE_DURATION": "1",
        "FAKETIME_DONT_FAKE_MONOTONIC": "1",
    }
