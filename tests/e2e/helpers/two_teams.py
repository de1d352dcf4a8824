"""Two teams with equal names and the widest policies, and what must hold for them after a disaster."""

import dataclasses

from helpers.accounts import Team, allow, document
from helpers.admin_api import admin, send_locally
from helpers.errors import DENIED, error_of
from helpers.policies import put_policy, statement

MIB = 1 << 20
LIMITS = {"quota": 4 * MIB, "buckets": 2, "block_public": True}


def at(host, caller, service="s3"):
    return dataclasses.replace(caller, host=host).client(service)


def listed(s3):
    return [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


class WorkingTeam(Team):
    """It has the bucket NAME-data, a user, a role, and a policy in two versions."""

    def __init__(self, host, name):
        super().__init__(host, name, **LIMITS)
        self.bucket = f"{name}-data"
        self.app = self.add_user("app", allow("s3:*"))
        self.role = self.add_role("worker", self.arn("root"), allow("s3:*"))
        self.policy = self.arn("policy/rights")
        self.iam.create_policy(PolicyName="rights", PolicyDocument=document(allow("s3:GetObject")))
        later = document(allow("s3:*", f"arn:aws:s3:::{name}"))
        self.iam.create_policy_version(PolicyArn=self.policy, PolicyDocument=later)
        self.s3.create_bucket(Bucket=self.bucket)
        self.s3.put_object(Bucket=self.bucket, Key="key", Body=name.encode())

    def remove(self):
        self.s3.delete_object(Bucket=self.bucket, Key="key")
        self.s3.delete_bucket(Bucket=self.bucket)
        for kind, name in ("user", "app"), ("user", "worker"), ("user", "admin"), ("policy", "rights"):
            admin(self.host, kind, "remove", f"{self.name}/{name}")
        assert send_locally(self.host, "POST", f"/accounts/remove?name={self.name}").status == 200

    def callers(self, host):
        return self.admin, self.app, dataclasses.replace(self.admin, host=host).assume(self.role)

    def assert_has_own(self, host):
        for caller in self.callers(host):
            s3 = at(host, caller)
            assert listed(s3) == [self.bucket]
            assert s3.get_object(Bucket=self.bucket, Key="key")["Body"].read() == self.name.encode()
        iam = at(host, self.admin, "iam")
        assert [user["Arn"] for user in iam.list_users()["Users"]] == [self.arn("user/admin"), self.arn("user/app")]
        assert len(iam.list_policy_versions(PolicyArn=self.policy)["Versions"]) == 2
        later = iam.get_policy_version(PolicyArn=self.policy, VersionId="v2")["PolicyVersion"]["Document"]
        assert later["Statement"][0]["Resource"] == f"arn:aws:s3:::{self.name}"

    def assert_is_kept_from(self, host, bucket, key="key"):
        for caller in self.callers(host):
            s3 = at(host, caller)
            assert error_of(s3.list_objects_v2, Bucket=bucket) == DENIED
            assert error_of(s3.get_object, Bucket=bucket, Key=key) == DENIED
            if not bucket.endswith("-s3alias"):  # which has no policy
                assert error_of(s3.delete_bucket_policy, Bucket=bucket) == DENIED
            assert bucket not in listed(s3)

    def assert_is_limited(self, host):
        s3, second = at(host, self.admin), f"{self.name}-second"
        assert error_of(s3.put_object, Bucket=self.bucket, Key="big", Body=bytes(2 * MIB))[1] == "QuotaExceeded"
        assert error_of(put_policy, s3, self.bucket, statement(self.bucket, "s3:GetObject")) == DENIED
        s3.create_bucket(Bucket=second)
        assert error_of(s3.create_bucket, Bucket=f"{self.name}-third")[1] == "TooManyBuckets"
        assert set_quota(host, second, 2 * MIB + 1) == 409
        s3.delete_bucket(Bucket=second)


def set_quota(host, bucket, size):
    return send_locally(host, "POST", f"/buckets/quota?bucket={bucket}&bytes={size}").status


def assert_apart(host, *teams):
    for team in teams:
        team.assert_has_own(host)
        for other in set(teams) - {team}:
            team.assert_is_kept_from(host, other.bucket)
