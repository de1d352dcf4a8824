"""The image's mc beside the real one: each line of a script ends alike, and leaves the same state on its server."""

import json
import os
import re
import subprocess

import botocore.exceptions
import pytest
from helpers.certificates import Authority
from helpers.programs import PREFIX, program
from helpers.receivers import Webhook
from helpers.server import ACCESS_KEY, BINARY, NAMED_MINIO, SECRET_KEY

OURS = BINARY
READ = {"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::app/*"]}
RULE = {"ID": "a", "Status": "Enabled", "Expiration": {"Days": 3}}
TAGGED = {"And": {"Prefix": "a&b/", "Tags": [{"Key": "k", "Value": "v"}]}}
FILES = {
    "seed/page.html": "<p>",
    "seed/empty": "",
    "seed/sub/a b+ü&%41[1]$(x)\\n.json": "\0\n\n",
    "policy.json": json.dumps({"Version": "2012-10-17", "Statement": [READ]}),
    "public.json": json.dumps({"Version": "2012-10-17", "Statement": [READ | {"Principal": {"AWS": ["*"]}}]}),
    "rules.json": json.dumps({"Rules": [RULE, RULE | {"ID": "b", "Filter": TAGGED}]}),
    "cors.xml": "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>"
    "</CORSRule></CORSConfiguration>",
}

# A line that starts with "!" must fail. The output of one that starts with "=" is compared too.
SCRIPTS = {
    "objects": """
        ! mc stat s/app
        ! mc ls s/app
        mc mb s/app s/other/folder
        mc mb seed/made plain ./a/b && mc mb -p seed/made && rmdir seed/made plain a/b
        ! mc mb s/app
        mc mb -p s/app && mc stat s/app
        mc cp seed/page.html s/app
        mc cp --attr 'Cache-Control=max-age=1;Owner=a b' --tags k=v seed/page.html s/app/named
        mc cp seed/page.html seed/empty s/app/two/
        mc cp policy.json s/app/two
        ! mc cp seed s/app
        ! mc cp missing s/app
        ! mc cp seed/empty s/missing
        mc cp -r seed s/app && mc cp --recursive seed/ s/app/seed-contents
        mc cp -r seed/. s/app/dot/ && (cd seed/sub && mc cp -r . s/app/here && mc cp -r .. s/app/above)
        mc mirror seed s/other && mc mirror --overwrite seed s/other
        echo text | mc pipe s/app/piped.json
        mc cp s/app/page.html s/other/copy
        mc cp -r s/app/seed/ down && mc mirror s/app/two mirrored && mc cp s/app/named .
        = mc cat s/app/piped.json s/app/named
        ! mc cat s/app/missing
        = mc ls s | awk '{ print $5 }'
        = mc ls s/app | awk '{ print $4, $5, $6 }' | sort
        = mc ls -r --json s/app/seed/ | jq -c '[.key, .size, .type]'
        = mc find s/app --name '*.html'
        mc stat s/app/named && mc tag set s/app/page.html 'a=1&b=2'
        ! mc rm s/app/missing
        ! mc rm -r s/app
        mc rm s/app/two/empty && mc rm -r --force s/app/seed/
        mc mb --with-versioning s/gone && mc cp -r seed s/gone && mc rm -r --force s/gone
        ! mc rb s/gone
        mc rb --force s/gone
    """,
    "settings": """
        mc mb s/app s/parts s/open s/closed && mc mb --with-lock s/locked
        mc anonymous set-json public.json s/app
        = mc anonymous get-json s/app | jq -S .
        mc anonymous set download s/parts/a/ && mc anonymous set public s/parts/b && mc anonymous set upload s/parts/c
        mc anonymous set none s/parts/b
        mc anonymous set public s/open && mc anonymous set download s/open
        mc anonymous set public s/closed && mc anonymous set private s/closed
        = mc anonymous get s/open && mc anonymous get s/closed && mc anonymous get s/parts/c
        ! mc anonymous set download s/missing
        mc version enable s/app && mc version suspend s/open
        = mc version info s/app && mc version info s/open && mc version info s/closed
        ! mc ilm rule ls s/app
        mc ilm rule add --expire-days 7 --prefix 'a&b/' s/app && mc ilm add s/app --noncurrent-expire-days=2
        mc ilm import s/open <rules.json && mc ilm ls s/open
        mc event add s/app arn:minio:sqs::MAIN:webhook --event put,delete --suffix .jpg
        mc event add s/app arn:minio:sqs::MAIN:webhook --event put,delete --suffix .jpg -p
        mc event add s/open arn:minio:sqs::MAIN:webhook
        = mc event list s/app | grep -c MAIN
        mc cors set s/app cors.xml && mc encrypt set sse-s3 s/app && mc tag set s/app team=a
        mc retention set --default governance 30d s/locked
        mc quota set s/app --size 1GiB && mc quota set s/open --size 2mb
        = $REAL quota info --json s/app && $REAL quota info --json s/open
    """,
    "access": """
        ! mc admin user info s ann
        mc admin user add s ann 'pass"word\\ $1' && printf 'bob\\nbobs-secret\\n' | mc admin user add s
        mc alias set ann $URL ann 'pass"word\\ $1' && mc alias list ann
        ! mc admin user add ann eve eves-secret
        ! mc admin user add s eve short
        mc admin policy create s reader policy.json && mc admin policy info s reader
        mc admin policy attach s reader readwrite --user=ann && mc admin policy detach s readwrite -u ann
        ! mc admin policy attach s missing --user ann
        mc admin group add s staff ann bob && mc admin policy attach s readonly --group staff
        mc admin group rm s staff bob && mc admin user disable s bob
        = mc admin user info s ann && mc admin group info s staff && mc admin group ls s
        = mc admin user list s | sort && mc admin policy ls s | sort
        = mc admin user svcacct add --access-key key --secret-key keys-secret --policy policy.json s ann | grep Key
        = $REAL admin user svcacct info --policy s key
        = mc admin user svcacct ls --json s ann | jq .accessKey
        mc alias set made $URL $(mc admin accesskey create s --json | jq -r '.accessKey, .secretKey') && mc mb made/app
        mc admin user svcacct info s key && mc admin user svcacct rm s key
        ! mc admin user svcacct info s key
        mc admin user remove s ann && mc admin policy rm s reader && mc admin user enable s bob && mc alias rm ann
        = $REAL admin user ls s | sort
        = mc admin info s --json | jq .info.mode
        mc admin service restart s --json && mc ready s
    """,
}
SETTINGS = ("versioning", "lifecycle_configuration", "notification_configuration", "cors", "encryption", "tagging")


class Side:
    def __init__(self, new_server, folder, mc, **variables):
        self.server, self.folder = new_server(folder / "data"), folder / "work"
        for name, text in FILES.items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(text)
        self.server.wrapper, self.server.environment = NAMED_MINIO, variables
        address = f"127.0.0.1:{self.server.start().port}"
        (folder / "mc").symlink_to(mc)
        self.environment = {"HOME": str(folder), "PATH": f"{folder}:/usr/bin:/bin"}
        self.environment |= {"MC_HOST_s": f"http://{ACCESS_KEY}:{SECRET_KEY}@{address}", "URL": f"http://{address}"}
        self.environment |= {"REAL": str(PREFIX / "bin/mc"), "MC_UPDATE": "off"}

    def run(self, line):
        command = ["bash", "-o", "pipefail", "-c", line]
        return subprocess.run(
            command,
            env=self.environment,
            cwd=self.folder,
            input="",
            capture_output=True,
            text=True,
            timeout=300,
            check=False,
        )

    def state(self):
        s3 = self.server.client()
        state = {
            str(path.relative_to(self.folder)): path.read_text() for path in self.folder.rglob("*") if path.is_file()
        }
        for bucket in (one["Name"] for one in s3.list_buckets()["Buckets"]):
            for call in [*(f"get_bucket_{name}" for name in SETTINGS), "get_object_lock_configuration"]:
                # Ids are generated, and an empty prefix is no filter.
                text = json.dumps(setting(getattr(s3, call), bucket), sort_keys=True)
                state[bucket, call] = re.sub(r'"I[Dd]": "[^"]*", |"Prefix": ""', "", text)
            state[bucket, "policy"] = grants(setting(s3.get_bucket_policy, bucket).get("Policy", "{}"))
            for key in (one["Key"] for one in s3.list_objects_v2(Bucket=bucket).get("Contents", [])):
                found = s3.get_object(Bucket=bucket, Key=key)
                fields = () if key.endswith("/") else ("ContentType", "CacheControl", "Metadata", "TagCount")
                state[bucket, key] = [found["Body"].read(), *map(found.get, fields)]
        return state


def setting(call, bucket):
    try:
        return call(Bucket=bucket) | {"ResponseMetadata": None}
    except botocore.exceptions.ClientError as error:
        return {"error": error.response["Error"]["Code"]}


def grants(policy):
    return {
        (one["Effect"], str(one["Principal"]), action, resource, str(one.get("Condition")))
        for one in json.loads(policy).get("Statement", [])
        for action in one["Action"]
        for resource in one["Resource"]
    }


@pytest.mark.full
@pytest.mark.apps
@pytest.mark.parametrize("name", SCRIPTS)
def test_a_script_has_the_effect_that_it_has_with_the_real_mc(new_server, tmp_path, name):
    with Webhook() as hook:
        variables = {"MINIO_NOTIFY_WEBHOOK_ENABLE_MAIN": "on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_MAIN": hook.url}
        real = Side(new_server, tmp_path / "real", program("mc"), **variables)
        ours = Side(new_server, tmp_path / "ours", OURS, **variables)
        differences = []
        for line in map(str.strip, SCRIPTS[name].strip().splitlines()):
            expected, found = (side.run(line.lstrip("!=")) for side in (real, ours))
            outputs_differ = line[0] == "=" and found.stdout.split() != expected.stdout.split()
            if outputs_differ or not expected.returncode == found.returncode == (line[0] == "!"):
                differences += [expected, found]
        expected, found = real.state(), ours.state()
        differences += [
            (key, expected.get(key), found.get(key)) for key in expected | found if expected.get(key) != found.get(key)
        ]
        assert not differences, "\n".join(map(str, differences))


def test_the_commands_of_older_clients_work_in_any_region(new_server, tmp_path):
    side = Side(new_server, tmp_path, OURS, MINIO_REGION="eu-west-1")
    done = side.run(f"""set -e
        mc config host add old $URL {ACCESS_KEY} {SECRET_KEY} && mc mb old/app && mc cp seed/page.html old/app
        mc admin user add old ann anns-secret && mc admin policy add old reader policy.json
        mc admin policy set old reader user=ann && mc alias set ann $URL ann anns-secret
        mc cat ann/app/page.html >&2
        mc policy download old/app && curl -sf $URL/app/page.html >&2""")
    assert (done.returncode, done.stderr) == (0, "<p><p>")


@pytest.mark.full
def test_a_listing_has_all_pages_and_a_key_cannot_leave_the_target(new_server, tmp_path):
    side = Side(new_server, tmp_path, OURS)
    s3 = side.server.client()
    s3.create_bucket(Bucket="app")
    keys = ["a/../../outside", *(f"key {number:04}" for number in range(1001))]
    for key in keys:
        s3.put_object(Bucket="app", Key=key, Body=b"")
    assert side.run("mc find s/app").stdout.splitlines() == [f"s/app/{key}" for key in keys]
    assert "leads out of the target" in side.run("mc mirror s/app down").stderr
    assert not (side.folder / "outside").exists()
    assert side.run("mc rb --force s/app && ! mc ls s/app").returncode == 0


def test_keys_and_rules_do_not_act_on_the_terminal(new_server, tmp_path):
    side = Side(new_server, tmp_path, OURS)
    key, shown = "ü\x1b[2J\n\x9b\u202e.txt", "ü?[2J???.txt"
    side.environment["KEY"] = key
    s3 = side.server.client()
    s3.create_bucket(Bucket="app")
    s3.put_object(Bucket="app", Key=key)
    rule = RULE | {"Filter": {"Prefix": "a\n\x9b"}}
    s3.put_bucket_lifecycle_configuration(Bucket="app", LifecycleConfiguration={"Rules": [rule]})
    assert json.loads(side.run("mc ls --json s/app").stdout)["key"] == key
    assert "Prefix=a?? " in side.run("mc ilm ls s/app").stdout
    for command in "ls s/app", "find s/app", 'stat "s/app/$KEY"', "mirror s/app down", 'cat "s/app/no$KEY"':
        done = side.run(f"mc {command} 2>&1")
        assert shown in done.stdout and done.stdout.replace("\n", "").isprintable(), done


@pytest.mark.parametrize("size", [16 << 20, (16 << 20) + 1])
def test_a_large_stream_arrives_and_returns_intact(new_server, tmp_path, size):
    side = Side(new_server, tmp_path, OURS)
    done = side.run(f"""set -e; mc mb s/app; head -c {size} /dev/urandom | tee sent | mc pipe --attr a=b s/app/large
        mc cat s/app/large | cmp - sent""")
    assert done.returncode == 0, done
    found = side.server.client().get_object(Bucket="app", Key="large")
    assert found["Metadata"] == {"a": "b"} and found["Body"].read() == (side.folder / "sent").read_bytes()


def test_a_repeated_script_changes_nothing_and_access_can_be_withdrawn(new_server, tmp_path):
    side = Side(new_server, tmp_path, OURS)
    everything = READ | {"Principal": "*", "Action": "s3:*", "Resource": ["arn:aws:s3:::app", "arn:aws:s3:::app/*"]}
    (side.folder / "all.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": [everything]}))
    script = """set -e; mc mb -p s/app; mc cp seed/page.html s/app; mc ilm add --expire-days 7 s/app; mc ilm ls s/app
        mc anonymous set public s/app/p; mc anonymous get-json s/app; MC_HOST_a=$URL mc cat a/app/page.html"""
    first, second = side.run(script), side.run(script)
    assert first.stdout == second.stdout and first.stdout.endswith("<p>"), first
    assert "ID=7479d5b03d625d2a7844 " in first.stdout  # as release 0.12.0 names this rule
    done = side.run("mc anonymous set-json all.json s/app && mc anonymous set none s/app && mc anonymous get s/app")
    assert "is `private`" in done.stdout, done


def test_a_backup_reaches_the_alias_of_config_json_and_never_stays_outdated_in_silence(new_server, tmp_path):
    side, offsite = Side(new_server, tmp_path, OURS), new_server().start()
    alias = {"url": offsite.url, "accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}
    (tmp_path / ".mc").mkdir()
    (tmp_path / ".mc/config.json").write_text(json.dumps({"version": "10", "aliases": {"offsite": alias}}))
    own, large = side.server.client(), os.urandom((16 << 20) + 1)
    assert side.run("mc mb s/app && mc mb --with-versioning offsite/backup").returncode == 0
    for key, body in {"d": b"old", "d/1": large, "same": b"same"}.items():
        own.put_object(Bucket="app", Key=key, Body=body, Metadata={"a": "b"})
    assert side.run("mc mirror s/app offsite/backup").returncode == 0
    found = offsite.client().get_object(Bucket="backup", Key="d/1")
    assert found["Metadata"] == {"a": "b"} and found["Body"].read() == large
    assert side.run("echo -n same | mc pipe s/app/same && mc mirror s/app offsite/backup").returncode == 0
    done = side.run("echo new | mc pipe s/app/d && mc pipe s/app/later && mc mirror s/app offsite/backup")
    assert done.returncode == 1 and re.findall("'(.*)' in offsite/backup: the source is newer", done.stderr) == ["d"]
    assert side.run("mc mirror --overwrite s/app offsite/backup && mc cat offsite/backup/d >&2").stderr == "new\n"
    versions = [one["Key"] for one in offsite.client().list_object_versions(Bucket="backup")["Versions"]]
    assert [versions.count(key) for key in ("d", "d/1", "later")] == [2, 1, 1]


def test_aliases_of_the_previous_release_and_of_simultaneous_commands_are_kept(new_server, tmp_path):
    side = Side(new_server, tmp_path, OURS)
    (tmp_path / ".mc").mkdir()
    (tmp_path / ".mc/old.alias").write_text(f"{side.server.url}\n{ACCESS_KEY}\n{SECRET_KEY}\n")
    done = side.run(f"""set -e; mc mb old/app; mc alias rm old; if mc ls old; then exit 1; fi
        for name in a{{1..8}}; do mc alias set $name $URL {ACCESS_KEY} {SECRET_KEY} & done; wait""")
    assert done.returncode == 0, done
    assert len(json.loads((tmp_path / ".mc/config.json").read_text())["aliases"]) == 8
    assert (tmp_path / ".mc/config.json").stat().st_mode & 0o077 == 0


def test_a_recursive_command_covers_an_object_and_the_folder_of_its_name(new_server, tmp_path):
    side = Side(new_server, tmp_path, OURS)
    done = side.run("""set -e; exec 3>&1 >&2; mc mb s/app; for key in d d/1 keep; do mc pipe s/app/$key; done
        mc cp -r s/app/d s/app/copy; mc rm -r --force s/app/d s/app//; mc find s/app >&3""")
    assert done.stdout.split() == ["s/app/copy/d", "s/app/copy/d/1", "s/app/keep"], done


def test_an_empty_directory_or_a_missing_key_does_not_stop_the_other_operands(new_server, tmp_path):
    side = Side(new_server, tmp_path, OURS)
    done = side.run("""set -e; exec 3>&1 >&2; mc mb s/app; mkdir -p many/empty; touch many/f many/g
        mc cp -r ./many/* s/app; mc rm s/app/absent s/app/f || mc find s/app >&3""")
    assert done.stdout.split() == ["s/app/g"], done


def test_the_request_log_names_the_client(new_server, tmp_path):
    log = tmp_path / "requests.log"
    side = Side(lambda *_, **__: new_server(flags=["--request-log", str(log)]), tmp_path / "side", OURS)
    assert side.run("mc mb s/app").returncode == 0
    side.server.stop()
    assert {json.loads(line)["agent"] for line in log.read_text().splitlines()} == {"mc (Shale)"}


def test_access_is_not_called_private_while_a_prefix_is_public(new_server, tmp_path):
    side = Side(new_server, tmp_path, OURS)
    assert side.run("mc mb s/app && mc anonymous set download s/app/a/b/").returncode == 0
    for path, status in {"s/app": 1, "s/app/a": 1, "s/app/a/b/c": 1, "s/app/other": 0, "s/app/a/b/*": 0}.items():
        done = side.run(f"mc anonymous set none '{path}'")
        assert (done.returncode, "arn:aws:s3:::app/a/b/*" in done.stderr) == (status, status == 1), done
    assert "is `private`" in side.run("mc anonymous get s/app").stdout


def test_a_certificate_is_verified_unless_that_is_turned_off(new_server, tmp_path):
    side, authority = Side(new_server, tmp_path, OURS), Authority(tmp_path)
    certificate, key = authority.give("server", 1)
    side.server.flags += ["--tls-cert", str(certificate), "--tls-key", str(key)]
    side.server.ca = authority.certificate
    command = f"mc alias set tls {side.server.restart().url} {ACCESS_KEY} {SECRET_KEY}"
    assert "certificate" in side.run(command).stderr
    assert side.run(f"{command} --insecure && CURL_CA_BUNDLE={authority.certificate} {command}").returncode == 0


def test_bad_input_is_an_error_with_a_message(new_server, tmp_path):
    side = Side(new_server, tmp_path, OURS)
    side.environment |= {"LONG": "ü" * 20_000}
    assert side.run("mc mb s/app && mc cp seed/page.html s/app").returncode == 0
    before = side.state()
    for line in r"""
        mc
        mc admin
        mc ls s --config-dir
        mc mb ''
        mc ls s/app/$LONG/
        mc rm -r --force s
        mc cp seed/empty s/app/$LONG
        mc cp --attr a=$LONG seed/empty s/app
        mc cp --attr $'a=b\r\nc: d' seed/empty s/app
        mc cp --attr "$(seq -f 'a%g=b' -s ';' 300)" seed/empty s/app
        mc cp --attr x-amz-date=1 seed/empty s/app
        mc cp s/app/missing policy.json
        mc mirror s/app ''
        mc mirror s/app offsite/backup
        mc mirror s offsite
        mc cp s/app/page.html offsite/backup
        mc cp -v seed/empty s/app
        mc rm s/app/page.html --dry_run
        mc rm -r --force s/app/page
        mc tag set s/app ''
        MC_ENC_S3=s/app mc cp seed/empty s/app
        mkdir ../bad && echo { >../bad/config.json && mc -C ../bad mirror s/app offsite
        mc pipe s/app/folder <seed
        mc cat s/app/page.html >/dev/full
        mc alias set a $URL user $LONG
        mc alias set a $URL user ''
        mc alias set ../a $URL user password
        MC_HOST_a=nonsense mc ls a
        mc anonymous set download s/app/$'\xff'
        mc admin accesskey add s $'\xff'
        mc admin accesskey add s --expiry soon
        mc admin user info s $LONG
        mc quota set s/app
        echo '{"Rules": [{"<": 1}]}' | mc ilm import s/app
        echo '{"Rules": []}' | mc ilm import s/app
        echo '{"Rules": [{"Status": "Enabled", "Filter": "a/", "Expiration": {"Days": 1}}]}' | mc ilm import s/app
    """.strip().splitlines():
        done = side.run(f"{{ {line}; }} 2>&1 | tr -cd ' -~'")
        assert done.returncode == 1 and done.stdout.startswith("mc: cannot "), (line, done.stdout[:300])
    assert side.state() == before


def test_an_imported_rule_keeps_its_filter_or_is_refused(new_server, tmp_path):
    side = Side(new_server, tmp_path, OURS)
    s3 = side.server.client()
    s3.create_bucket(Bucket="app")

    def import_rule(condition, encoding="utf-8"):
        text = '{\r\n\t"Rules": [{"Status": "Enabled", %s,\r\n\t\t"Expiration": {"Days": 1}}]\r\n}\r\n'
        (side.folder / "rules.json").write_bytes(text.replace("%s", condition).encode(encoding))
        return side.run("mc ilm import s/app <rules.json")

    for condition, cause in [
        ('"Prefix": null', "Prefix has no value"),
        ('"Filter": {"Prefix": null}', "Prefix has no value"),
        ('"Filter": {"Prefix": []}', "Prefix does not take a list"),
        ('"Filter": {"Prefix": "a/"}, "Filter": {}', "the key 'Filter' is repeated"),
        ('"Filtre": {"Prefix": "a/"}', "Filtre"),
    ]:
        done = import_rule(condition)
        assert done.returncode == 1 and "cannot import the rules: stdin:2: " in done.stderr and cause in done.stderr
    assert "error" in setting(s3.get_bucket_lifecycle_configuration, "app")
    for encoding in "utf-8", "utf-8-sig", "utf-16":
        assert import_rule(f'"Filter": {{"Prefix": "é/{encoding}"}}', encoding).returncode == 0
        (rule,) = s3.get_bucket_lifecycle_configuration(Bucket="app")["Rules"]
        assert (rule["Filter"], rule["Expiration"]) == ({"Prefix": f"é/{encoding}"}, {"Days": 1})


def test_keys_are_created_from_files_that_windows_saved(new_server, tmp_path):
    side = Side(new_server, tmp_path, OURS)
    (side.folder / "windows.json").write_bytes(b"\xef\xbb\xbf" + FILES["policy.json"].encode() + b"\r\n")
    (side.folder / "secret").write_bytes(b"\xef\xbb\xbfa-secret-key\r\n")
    (side.folder / "twice.json").write_text(FILES["policy.json"].replace('"Effect"', '"Effect": "Deny", "Effect"'))
    side.environment |= {"SHALE_ROOT_USER": ACCESS_KEY, "SHALE_ROOT_PASSWORD": SECRET_KEY}
    shale = f"{BINARY} admin --address 127.0.0.1:{side.server.admin_port}"
    done = side.run(
        "set -e; mc mb s/app; mc cp seed/page.html s/app; mc admin user add s ann <secret\n"
        "mc admin policy attach s readwrite --user ann\n"
        "mc admin accesskey add s ann --access-key of-mc --secret-key a-secret-key --policy windows.json\n"
        f"{shale} key add ann of-shale --policy windows.json <secret"
    )
    assert done.returncode == 0, done.stderr
    for key, may_write in ("ann", True), ("of-mc", False), ("of-shale", False):
        side.environment["MC_HOST_k"] = side.environment["URL"].replace("//", f"//{key}:a-secret-key@")
        assert side.run("mc cat k/app/page.html").stdout == "<p>"
        assert (side.run("mc pipe k/app/new").returncode == 0) == may_write
    assert "duplicate object key" in side.run("mc admin accesskey add s ann --policy twice.json").stderr
