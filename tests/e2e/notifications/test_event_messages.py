"""Notification rules and the messages that operations cause (docs/reference/event-messages.md)."""

import json
import time
import urllib.parse

import botocore.exceptions
import pytest
from helpers.backups import destroy_replicas, folder, restore
from helpers.commands import admin
from helpers.disk_space import Filler, delete_many, put_many
from helpers.receivers import SECONDS, Webhook, add_rule, key_of, state_of, targets
from helpers.server import ACCESS_KEY, Server
from helpers.wire import eventually, request
from urllib3 import PoolManager

ARN = "arn:shale:sqs::hook:webhook"
CREATED, REMOVED = "s3:ObjectCreated:*", "s3:ObjectRemoved:*"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    path = tmp_path_factory.mktemp("events")
    server = Server(path / "drive", path / "server.log", ["--reactors", "1", "--lifecycle-day", "1"]).start()
    server.s3 = server.client()
    try:
        with Webhook() as server.hook:
            targets(server, "add", "hook", server.hook.url)
            yield server
            server.stop()
    finally:
        server.kill9()


def configure(node, bucket, **configuration):
    node.s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration=configuration)


def configuration_of(node, bucket):
    response = node.s3.get_bucket_notification_configuration(Bucket=bucket)
    del response["ResponseMetadata"]
    return response


def refusal(call, *arguments, **keywords):
    with pytest.raises(botocore.exceptions.ClientError) as caught:
        call(*arguments, **keywords)
    return caught.value.response["Error"]


def await_records(hook, bucket, count):
    def of_bucket():
        return [record for record in hook.records() if record["s3"]["bucket"]["name"] == bucket]

    assert eventually(lambda: len(of_bucket()) >= count, SECONDS), of_bucket()
    return of_bucket()


def key_filter(**rules):
    return {"Key": {"FilterRules": [{"Name": name, "Value": value} for name, value in rules.items()]}}


def test_rules_are_validated_tested_and_returned(node):
    node.s3.create_bucket(Bucket="rules")
    assert configuration_of(node, "rules") == {}
    queue = {"Id": "<q>", "QueueArn": ARN, "Events": [CREATED], "Filter": key_filter(Prefix="a b/", suffix=".jpg")}
    topic = {"Id": "t", "TopicArn": "arn:aws:sns:us-east-1:123456789012:hook", "Events": [REMOVED]}
    function = {"LambdaFunctionArn": "arn:aws:lambda:us-east-1:1:function:hook", "Events": ["s3:ObjectAcl:Put"]}
    given = {"QueueConfigurations": [queue], "TopicConfigurations": [topic], "LambdaFunctionConfigurations": [function]}
    configure(node, "rules", **given)
    (test,) = [body for sent in node.hook.requests if (body := json.loads(sent.body)).get("Bucket") == "rules"]
    assert set(test) == {"Service", "Event", "Time", "Bucket", "RequestId", "HostId"}
    assert (test["Service"], test["Event"]) == ("Amazon S3", "s3:TestEvent")
    stored = configuration_of(node, "rules")
    function["Id"] = stored["LambdaFunctionConfigurations"][0]["Id"]
    assert function["Id"] and stored == given

    with Webhook() as broken:
        broken.status = 500
        targets(node, "add", "broken", broken.url)
        for rules, says in [
            ([queue | {"QueueArn": "arn:shale:sqs::broken:webhook"}], "Unable to validate"),
            ([queue | {"QueueArn": "arn:shale:sqs::absent:webhook"}], "no such target"),
            ([queue | {"QueueArn": "arn:shale:sqs::hook:nats"}], "target hook has the type webhook"),
            ([queue, {"QueueArn": ARN, "Events": ["s3:ObjectCreated:Put"]}], "ambiguously defined"),
        ]:
            error = refusal(configure, node, "rules", QueueConfigurations=rules)
            assert error["Code"] == "InvalidArgument" and says in error["Message"], error
    error = refusal(configure, node, "rules", EventBridgeConfiguration={})
    assert error["Code"] == "NotImplemented" and "EventBridge" in error["Message"]
    assert configuration_of(node, "rules") == given

    for key in ("a b/1.png", "b/1.jpg", "a b/1.jpg"):
        node.s3.put_object(Bucket="rules", Key=key, Body=b"")
    assert eventually(lambda: state_of(node, "hook")["queue"]["events"] == 0, SECONDS)
    (record,) = await_records(node.hook, "rules", 1)
    assert (record["s3"]["object"]["key"], record["s3"]["configurationId"]) == ("a+b/1.jpg", "<q>")
    configure(node, "rules")
    assert configuration_of(node, "rules") == {}


def test_every_operation_has_its_event(node):
    s3, at = node.s3, {"Bucket": "all", "Key": "a key+ü"}
    s3.create_bucket(Bucket="all", ObjectLockEnabledForBucket=True, ObjectOwnership="ObjectWriter")
    names = [CREATED, REMOVED, "s3:ObjectTagging:*", "s3:ObjectAcl:Put", "s3:ObjectRetention:Put"]
    configure(node, "all", QueueConfigurations=[{"QueueArn": ARN, "Events": [*names, "s3:ObjectAccessed:*"]}])
    sent = []

    def did(name, response):
        sent.append((name, response["ResponseMetadata"]["RequestId"]))
        return response

    put = did("ObjectCreated:Put", s3.put_object(**at, Body=b"x" * 70000))
    did("ObjectCreated:Copy", s3.copy_object(**at, CopySource=at, MetadataDirective="REPLACE"))
    did("ObjectCreated:Copy", s3.copy_object(**at, CopySource=at, ServerSideEncryption="AES256"))  # rewrites the data
    form = s3.generate_presigned_post(**at)
    posted = PoolManager().request("POST", form["url"], fields=form["fields"] | {"file": ("name", b"form")})
    sent.append(("ObjectCreated:Post", posted.headers["x-amz-request-id"]))
    upload = {"UploadId": s3.create_multipart_upload(**at)["UploadId"]}
    parts = [{"PartNumber": 1, "ETag": s3.upload_part(**at, **upload, PartNumber=1, Body=b"part")["ETag"]}]
    done = s3.complete_multipart_upload(**at, **upload, MultipartUpload={"Parts": parts})
    did("ObjectCreated:CompleteMultipartUpload", done)
    did("ObjectTagging:Put", s3.put_object_tagging(**at, Tagging={"TagSet": []}))
    did("ObjectTagging:Delete", s3.delete_object_tagging(**at))
    did("ObjectAcl:Put", s3.put_object_acl(**at, ACL="public-read"))
    retention = {"Mode": "GOVERNANCE", "RetainUntilDate": time.time() + 3600}
    did("ObjectRetention:Put", s3.put_object_retention(**at, Retention=retention))
    assert refusal(s3.put_object, **at, IfNoneMatch="*")["Code"] == "PreconditionFailed"
    assert refusal(s3.delete_object, **at, VersionId=done["VersionId"])["Code"] == "AccessDenied"
    did("ObjectAccessed:Head", s3.head_object(**at))
    await_records(node.hook, "all", len(sent))  # a read is queued after its response
    anonymous = PoolManager().request("GET", f"{node.url}/all/{urllib.parse.quote(at['Key'])}")
    sent.append(("ObjectAccessed:Get", anonymous.headers["x-amz-request-id"]))
    await_records(node.hook, "all", len(sent))
    marker = did("ObjectRemoved:DeleteMarkerCreated", s3.delete_object(**at))
    doomed = {"Objects": [{"Key": at["Key"], "VersionId": put["VersionId"]}]}
    did("ObjectRemoved:Delete", s3.delete_objects(Bucket="all", Delete=doomed))

    records = await_records(node.hook, "all", len(sent))
    assert [(r["eventName"], r["responseElements"]["x-amz-request-id"]) for r in records] == sent
    assert {(key_of(r), r["requestParameters"]["sourceIPAddress"]) for r in records} == {(at["Key"], "127.0.0.1")}
    assert [r["userIdentity"]["principalId"] for r in records] == [
        "Anonymous" if name == "ObjectAccessed:Get" else ACCESS_KEY for name, _ in sent
    ]
    assert records[0]["s3"]["bucket"]["ownerIdentity"]["principalId"] == s3.get_bucket_acl(Bucket="all")["Owner"]["ID"]
    objects = [record["s3"]["object"] for record in records]
    sequencers = [entry.pop("sequencer") for entry in objects]
    assert sequencers == sorted(set(sequencers))
    key = {"key": "a+key%2B%C3%BC"}
    assert objects[0] == key | {"size": 70000, "eTag": put["ETag"].strip('"'), "versionId": put["VersionId"]}
    assert objects[2]["size"] == 70000
    assert objects[4] == key | {"size": 4, "eTag": done["ETag"].strip('"'), "versionId": done["VersionId"]}
    assert objects[-2:] == [key | {"versionId": marker["VersionId"]}, key | {"versionId": put["VersionId"]}]


def test_rules_with_minios_arn_get_minios_envelope_even_after_their_removal(node):
    with Webhook() as hook:
        hook.status = 503
        targets(node, "add", "both", hook.url)
        node.s3.create_bucket(Bucket="both")
        queue = {"QueueArn": "arn:minio:sqs::both:webhook", "Events": [CREATED]}
        function = {"LambdaFunctionArn": "arn:aws:lambda:us-east-1:1:function:both", "Events": [REMOVED]}
        configure(node, "both", QueueConfigurations=[queue], LambdaFunctionConfigurations=[function])
        node.s3.put_object(Bucket="both", Key="in/a b+ü", Body=b"x")
        node.s3.delete_object(Bucket="both", Key="in/a b+ü")
        configure(node, "both")
        hook.status = 200
        await_records(hook, "both", 2)
        minio, amazon = [json.loads(sent.body) for sent in hook.requests if sent.status == 200]
    (record,) = minio.pop("Records")
    assert minio == {"EventName": "s3:ObjectCreated:Put", "Key": "both/in/a b+ü"}
    assert (record["eventName"], record["eventSource"]) == ("s3:ObjectCreated:Put", "minio:s3")
    assert (record["s3"]["object"]["key"], record["s3"]["object"]["size"]) == ("in%2Fa+b%2B%C3%BC", 1)
    assert record["requestParameters"]["principalId"] == ACCESS_KEY
    assert record["source"]["host"] == "127.0.0.1"
    (record,) = amazon.pop("Records")
    assert amazon == {}
    assert (record["eventName"], record["s3"]["object"]["key"]) == ("ObjectRemoved:Delete", "in/a+b%2B%C3%BC")


@pytest.mark.full
def test_lifecycle_rules_have_their_own_events(node):
    add_rule(node, "aging", "hook", [REMOVED, "s3:LifecycleExpiration:*", "s3:LifecycleTransition"])
    node.s3.put_object(Bucket="aging", Key="expires", Body=b"x")
    node.s3.put_object(Bucket="aging", Key="moves", Body=bytes(200000))
    rules = [
        {"Status": "Enabled", "Filter": {"Prefix": "expires"}, "Expiration": {"Days": 1}},
        {"Status": "Enabled", "Filter": {"Prefix": "moves"}, "Transitions": [{"Days": 0, "StorageClass": "GLACIER"}]},
    ]
    node.s3.put_bucket_lifecycle_configuration(Bucket="aging", LifecycleConfiguration={"Rules": rules})
    records = {key_of(record): record for record in await_records(node.hook, "aging", 2)}
    assert records["expires"]["eventName"] == "LifecycleExpiration:Delete"
    assert records["expires"]["userIdentity"] == {"principalId": "s3.amazonaws.com"}
    assert records["moves"]["lifecycleEventData"] == {"transitionEventData": {"destinationStorageClass": "GLACIER"}}


def test_a_full_queue_names_its_target_and_outlives_the_bucket(node):
    with Webhook() as hook:
        hook.status = 503
        targets(node, "add", "small", hook.url, "--max-events", "2")
        add_rule(node, "small", "small")
        node.s3.put_object(Bucket="small", Key="a", Body=b"first")
        node.s3.put_object(Bucket="small", Key="a", Body=b"second")
        (failed,) = node.s3.delete_objects(Bucket="small", Delete={"Objects": [{"Key": "a"}]})["Errors"]
        for error in (failed, refusal(node.s3.put_object, Bucket="small", Key="a", Body=bytes(70000))):
            assert error["Code"] == "SlowDown" and "'small'" in error["Message"], error
        assert node.s3.get_object(Bucket="small", Key="a")["Body"].read() == b"second"
        configure(node, "small")
        node.s3.delete_object(Bucket="small", Key="a")
        node.s3.delete_bucket(Bucket="small")
        hook.status = 200
        assert [record["s3"]["object"]["size"] for record in await_records(hook, "small", 2)] == [5, 6]


@pytest.mark.full
def test_a_full_queue_postpones_only_the_expirations_that_it_selects(node):
    s3, at = node.s3, {"Bucket": "postponed"}

    def keys():
        return [entry["Key"] for entry in s3.list_objects_v2(**at).get("Contents", [])]

    with Webhook() as hook:
        hook.status = 503
        targets(node, "add", "tiny", hook.url, "--max-events", "1")
        s3.create_bucket(**at)
        queue = {"QueueArn": "arn:minio:sqs::tiny:webhook", "Events": ["s3:LifecycleExpiration:*"]}
        configure(node, "postponed", QueueConfigurations=[queue | {"Filter": key_filter(prefix="a")}])
        for key in ("a1", "a2", "b"):
            s3.put_object(**at, Key=key, Body=b"")
        s3.create_multipart_upload(**at, Key="upload")
        actions = {"Expiration": {"Days": 1}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}}
        rules = [{"Status": "Enabled", "Filter": {}, **actions}]
        s3.put_bucket_lifecycle_configuration(**at, LifecycleConfiguration={"Rules": rules})
        assert eventually(lambda: keys() == ["a2"], SECONDS), keys()
        assert eventually(lambda: "Uploads" not in s3.list_multipart_uploads(**at), SECONDS)
        hook.status = 200
        assert eventually(lambda: hook.keys() == ["a1", "a2"], SECONDS)
        assert keys() == []


@pytest.mark.full
def test_events_that_a_target_always_rejects_delay_only_their_keys(node):
    class Picky(Webhook):
        def status_for(self, body):
            return 400 if b"poison" in body else 200

    with Picky() as hook:
        targets(node, "add", "picky", hook.url)
        add_rule(node, "picky", "picky")
        for key in [f"poison{number}" for number in range(20)] + ["good"]:
            node.s3.put_object(Bucket="picky", Key=key, Body=b"")
        assert eventually(lambda: hook.keys() == ["good"], SECONDS)
        assert eventually(lambda: state_of(node, "picky")["queue"]["events"] == 20, SECONDS)
        configure(node, "picky")
        targets(node, "remove", "picky", "force")


@pytest.mark.full
def test_a_restore_brings_back_targets_rules_and_queued_events(new_server, tmp_path):
    server, backups = new_server().start(), folder(tmp_path)
    with Webhook() as hook:
        hook.status = 503
        targets(server, "add", "hook", hook.url, SHALE_TARGET_TOKEN="sealed-token")
        add_rule(server, "bucket", "hook")
        server.client().put_object(Bucket="bucket", Key="key", Body=b"1")
        admin(server, "backup", "schedule", backups, "manual", "2")
        hook.status = 200
        for size in range(2, 30):
            server.client().put_object(Bucket="bucket", Key="key", Body=bytes(size))
        lost = await_records(hook, "bucket", 29)
        destroy_replicas(server)
        restore(server, backups, "--accept-loss")
        hook.requests.clear()
        server.start().client().put_object(Bucket="bucket", Key="key", Body=b"")
        again, new = await_records(hook, "bucket", 2)
        assert again == lost[0]
        assert new["s3"]["object"]["sequencer"] > lost[-1]["s3"]["object"]["sequencer"]
        assert hook.requests[-1].headers["Authorization"] == "Bearer sealed-token"


@pytest.mark.full
def test_deletes_and_their_events_go_on_while_the_disk_is_full(loop_disk, new_server):
    disk = loop_disk(2048)
    (disk.mount_point / "drive").mkdir()
    server, numbers = new_server(disk.mount_point / "drive").start(), range(3000)
    with Webhook() as hook:
        targets(server, "add", "hook", hook.url)
        add_rule(server, "bucket", "hook", [REMOVED])
        put_many(server, numbers)
        with Filler(disk.mount_point):
            assert eventually(lambda: request(server, "PUT", "bucket", "no", body=b"x").status == 507)
            delete_many(server, numbers)
            assert eventually(lambda: state_of(server, "hook")["queue"]["events"] == 0, 4 * SECONDS, 0.5)
        assert len(set(hook.keys())) == len(numbers)
        server.stop()
