"""botocore's model of the S3 API, and the operations of it that Shale serves."""

import re

import botocore.session

MODEL = botocore.session.get_session().get_service_model("s3")

# The features that docs/reference/s3-compatibility.md lists as unsupported.
UNSUPPORTED = re.compile(
    "Analytics|Inventory|Metrics|IntelligentTiering|Metadata|Abac|Session|Directory|Torrent|Select|WriteGet"
    "|Annotation|GetPart$|DefaultStorageClass|UpdateObjectEncryption"
)
# Deprecated forms that share their route with the current one.
DEPRECATED = re.compile("(Get|Put)Bucket(Lifecycle|Notification)$")
SUPPORTED = [name for name in MODEL.operation_names if not UNSUPPORTED.search(name) and not DEPRECATED.search(name)]
