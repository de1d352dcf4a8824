"""MinIO's `metadata=true` extension of listings, which `mc find --tags` and `--metadata` use."""

import xml.etree.ElementTree as ET

import pytest
from helpers.access_site import allow, deny, running_site
from helpers.wire import eventually

V2, VERSIONS = {"list-type": "2"}, {"versions": ""}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    yield from running_site(tmp_path_factory.mktemp("listing"), 1)


def page(caller, bucket, query):
    return ET.fromstring(caller.must("GET", bucket, query=query | {"metadata": "true"}).body)


def details(root):
    return [
        (
            entry.findtext("{*}Key"),
            entry.findtext("{*}UserMetadata/{*}X-Amz-Meta-Made-By"),
            entry.findtext("{*}UserTags"),
        )
        for entry in root.findall("{*}Contents") + root.findall("{*}Version")
    ]


def put(site, bucket, key, maker, tags):
    headers = {"x-amz-meta-made-by": maker, "x-amz-meta-no+xml": "1", "x-amz-tagging": tags}
    site.root.must("PUT", bucket, key, headers=headers)


def test_each_version_has_its_own_metadata_and_tags(site):
    bucket = site.bucket()
    put(site, bucket, "a", "<null>", "v=0")
    enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    site.root.must("PUT", bucket, query={"versioning": ""}, body=enabled)
    put(site, bucket, "a", "A & B", "v=1%2B1&w=x%20y")
    put(site, bucket, "b", "gone", "v=2")
    site.root.must("DELETE", bucket, "b")
    latest = ("a", "A & B", "v=1%2B1&w=x%20y")
    assert details(page(site.root, bucket, V2)) == [latest]
    assert details(page(site.root, bucket, VERSIONS)) == [latest, ("a", "<null>", "v=0"), ("b", "gone", "v=2")]
    assert b"UserMetadata" not in site.root.must("GET", bucket, query=V2).body


def test_the_origin_of_an_imported_version_is_not_listed(site):
    assert eventually(lambda: site.hosts[0].metrics().get("shale_feature_level", 0) >= 8, 60)
    bucket = site.bucket()
    imported = {"x-amz-shale-import": "origin", "x-amz-shale-import-time": "1000", "x-amz-shale-import-null": "1"}
    site.root.must("PUT", bucket, "a", headers=imported | {"x-amz-meta-made-by": "ann", "content-type": "text/plain"})
    metadata = page(site.root, bucket, V2).find("{*}Contents/{*}UserMetadata")
    assert [element.tag.split("}")[1] for element in metadata] == ["content-type", "X-Amz-Meta-Made-By"]


def test_details_are_authorized_for_each_object(site):
    bucket = site.bucket()
    for key in ("both", "metadata", "neither", "secret", "tags"):
        put(site, bucket, key, "ann", f"k={key}")
    is_secret = {"StringEquals": {"s3:ExistingObjectTag/k": "secret"}}
    user = site.user(
        allow("ListBucket ListBucketVersions"),
        allow("GetObject", f"{bucket}/both", f"{bucket}/metadata", f"{bucket}/secret"),
        allow("GetObjectTagging", f"{bucket}/both", f"{bucket}/tags", f"{bucket}/secret"),
        deny("GetObject GetObjectTagging", Condition=is_secret),
    )
    assert details(page(user, bucket, V2)) == [
        ("both", "ann", "k=both"),
        ("metadata", "ann", None),
        ("neither", None, None),
        ("secret", None, None),
        ("tags", None, "k=tags"),
    ]
    assert {entry[1:] for entry in details(page(user, bucket, VERSIONS))} == {(None, None)}


@pytest.mark.full
def test_large_details_continue_on_the_next_page(site):
    bucket, maker = site.bucket(), 2000 * "&"
    keys = [f"{number:03}" for number in range(110)]
    for key in keys:
        put(site, bucket, key, maker, "k=v")
    first = page(site.root, bucket, V2)
    second = page(site.root, bucket, V2 | {"continuation-token": first.findtext("{*}NextContinuationToken")})
    assert details(first) + details(second) == [(key, maker, "k=v") for key in keys]
    assert (first.findtext("{*}IsTruncated"), second.findtext("{*}IsTruncated")) == ("true", "false")
