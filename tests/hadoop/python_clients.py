"""python_clients.py URL ACCESS_KEY SECRET_KEY: use fsspec, the hdfs package and OpenDAL, in the bucket `lake`."""

import random
import sys
import urllib.parse

import fsspec
import hdfs
import opendal
import requests

url, access_key, secret_key = sys.argv[1:]
address = urllib.parse.urlsplit(url)
body = random.Random(1).randbytes(9 << 20)

fs = fsspec.filesystem("webhdfs", host=address.hostname, port=address.port, user=access_key, password=secret_key)
fs.makedirs("/lake/fsspec/empty")
with fs.open("/lake/fsspec/a b", "wb") as file:
    for start in range(0, len(body), 1 << 20):
        file.write(body[start : start + (1 << 20)])
assert fs.cat("/lake/fsspec/a b") == body
assert fs.cat_file("/lake/fsspec/a b", 5, 9) == body[5:9]
fs.mv("/lake/fsspec", "/lake/moved")
assert fs.ls("/lake/moved") == ["/lake/moved/a b", "/lake/moved/empty"] and not fs.exists("/lake/fsspec")

session = requests.Session()
session.auth = (access_key, secret_key)
client = hdfs.Client(url, session=session)
with client.write("/lake/moved/streamed") as writer:
    writer.write(body)
client.write("/lake/moved/streamed", b"end", append=True)
with client.read("/lake/moved/streamed", offset=len(body) - 2) as reader:
    assert reader.read() == body[-2:] + b"end"
assert client.content("/lake/moved")["fileCount"] == 2
assert client.status("/lake/none", strict=False) is None
assert client.delete("/lake/moved", recursive=True) and client.list("/lake") == []

endpoint = f"http://{access_key}:{urllib.parse.quote(secret_key, safe='')}@{address.netloc}"
operator = opendal.Operator("webhdfs", root="/lake", endpoint=endpoint)
operator.write("opendal/a b+ü", body)
operator.write("opendal/a b+ü", b"end", append=True)
assert operator.read("opendal/a b+ü", offset=len(body) - 2, size=4) == body[-2:] + b"en"
assert [entry.path for entry in operator.list("opendal/")] == ["opendal/", "opendal/a b+ü"]
operator.remove_all("opendal/")
assert client.list("/lake") == []
