"""Every protocol's adapter for protocol_matrix.py, and the flags that enable the listeners."""

from helpers import gcs, webhdfs
from helpers.protocol_matrix import S3Adapter

FLAGS = (*webhdfs.LISTENER, *gcs.LISTENER)
ADAPTERS = {
    "s3": S3Adapter,
    "webhdfs-basic": lambda site: webhdfs.WebHdfsAdapter(site.hosts[0]),
    "webhdfs-oauth": lambda site: webhdfs.WebHdfsAdapter(site.hosts[0], uses_tokens=True),
    "gcs-media": lambda site: gcs.GcsAdapter(site.hosts[0]),
    "gcs-resumable": lambda site: gcs.GcsAdapter(site.hosts[0], is_resumable=True),
}
