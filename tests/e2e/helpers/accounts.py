"""Teams with accounts of their own, and the clients of their users."""

import dataclasses
import json

from helpers.admin_api import admin, send_locally
from helpers.sessions import client_of
from helpers.users import read_pair


def document(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements)})


def allow(action, resource="*", **more):
    return {"Effect": "Allow", "Action": action, "Resource": resource, **more}


def set_account(host, name, status=200, **settings):
    response = send_locally(host, "POST", f"/accounts/set?name={name}", json.dumps(settings))
    assert response.status == status, response.body
    return response.json


@dataclasses.dataclass
class Caller:
    host: object
    access_key: str
    secret_key: str
    token: str | None = None

    def client(self, service):
        verify = self.host.ca and str(self.host.ca)
        keys = self.access_key, self.secret_key
        return client_of(service, self.host, *keys, aws_session_token=self.token, verify=verify)

    def assume(self, role_arn, **more):
        given = self.client("sts").assume_role(RoleArn=role_arn, RoleSessionName="test", **more)["Credentials"]
        return Caller(self.host, given["AccessKeyId"], given["SecretAccessKey"], given["SessionToken"])


class Team:
    """A new account. `s3` and `iam` are the clients of its administrator."""

    def __init__(self, host, name, **settings):
        self.host, self.name = host, name
        self.number = set_account(host, name, **settings)["number"]
        admin(host, "user", "set", f"{name}/admin", "aws:AdministratorAccess")
        self.admin = Caller(host, *read_pair(admin(host, "key", "add", f"{name}/admin")).values())
        self.s3, self.iam = self.admin.client("s3"), self.admin.client("iam")

    def arn(self, resource):
        return f"arn:aws:iam::{self.number}:{resource}"

    def add_user(self, name, *statements):
        self.iam.create_user(UserName=name)
        if statements:
            self.iam.put_user_policy(UserName=name, PolicyName="own", PolicyDocument=document(*statements))
        key = self.iam.create_access_key(UserName=name)["AccessKey"]
        return Caller(self.host, key["AccessKeyId"], key["SecretAccessKey"])

    def add_role(self, name, trusted, *statements):
        trust = document({"Effect": "Allow", "Principal": {"AWS": trusted}, "Action": "sts:AssumeRole"})
        arn = self.iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust)["Role"]["Arn"]
        self.iam.put_role_policy(RoleName=name, PolicyName="own", PolicyDocument=document(*statements))
        return arn
