"""Makes the archives of a release in tests/data/upgrade:

    SHALE_BINARY=/path/to/that/release/shale PYTHONPATH=tests/e2e python -m helpers.upgrade_archives VERSION [KIND...]

VERSION is its format version. Without a KIND, the command makes those that every release has.
"""

import sys

from helpers.upgrade_clusters import make_cluster, make_pair
from helpers.upgrade_data import make_single_hosts
from helpers.upgrade_faults import FAULTS

KINDS = {"single-hosts": make_single_hosts, "cluster": make_cluster, "pair": make_pair}

if __name__ == "__main__":
    for kind in sys.argv[2:] or KINDS:
        (KINDS | FAULTS)[kind](int(sys.argv[1]))
