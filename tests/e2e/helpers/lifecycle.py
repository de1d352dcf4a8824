"""Sets the lifecycle rules of a bucket."""

import datetime

PAST = datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)


def rules(*given):
    return {"Rules": [{"ID": f"r{i}", "Status": "Enabled", "Filter": {}} | rule for i, rule in enumerate(given)]}


def set_rules(s3, bucket, *given):
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration=rules(*given))
