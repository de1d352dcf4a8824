"""delta_batches.py OPTIONS MODE COMMITS: write batches to a Delta table, read all its data, and print what it holds.

OPTIONS is the JSON of the storage options, and MODE is append or overwrite. The result has the name of each version's
batch, which is random, and its number of rows.
"""

import json
import os
import sys

from arro3.core import Array, DataType, Table
from deltalake import DeltaTable, QueryBuilder, write_deltalake

URL = "s3://lake/events"
ROWS = 100
options, mode, commits = json.loads(sys.argv[1]), sys.argv[2], int(sys.argv[3])

for _ in range(commits):
    names = Array([os.urandom(8).hex()] * ROWS, DataType.string())
    payloads = Array([os.urandom(1000).hex() for _ in range(ROWS)], DataType.string())
    write_deltalake(URL, Table.from_pydict({"batch": names, "payload": payloads}), mode=mode, storage_options=options)

table = DeltaTable(URL, storage_options=options)
query = "SELECT batch, count(*) AS n FROM t WHERE length(payload) = 2000 GROUP BY batch"
found = QueryBuilder().register("t", table).execute(query).read_all()
batches = dict(zip(found["batch"].to_pylist(), found["n"].to_pylist(), strict=True))
print(json.dumps({"version": table.version(), "batches": batches}))
