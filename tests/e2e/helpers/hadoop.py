"""Running the clients that tests/hadoop/setup.sh installs, with the settings of docs/use/hadoop.md."""

import contextlib
import os
import subprocess
import sys
import xml.sax.saxutils

from helpers.server import ACCESS_KEY, ROOT, SECRET_KEY
from helpers.webhdfs import WebHdfs, url_of

HOME = ROOT / "build/hadoop"
SOURCES = ROOT / "tests/hadoop"
JAVA_OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx2g"]  # the runs are short
OPEN_TO_JAXB = "--add-opens=java.base/java.lang=ALL-UNNAMED"  # for the web server of a MiniDFSCluster
JERSEY = "/hadoop-client-minicluster/"  # see pom.xml
SECONDS_MAX = 1800


def uri_of(server, host=None):
    return url_of(server, host).replace("https:", "swebhdfs:").replace("http:", "webhdfs:")


def settings_for(server, host=None):
    return {
        "dfs.webhdfs.oauth2.enabled": "true",
        "dfs.webhdfs.oauth2.access.token.provider": (
            "org.apache.hadoop.hdfs.web.oauth2.ConfCredentialBasedAccessTokenProvider"
        ),
        "dfs.webhdfs.oauth2.refresh.url": f"{url_of(server, host)}/oauth2/token",
        "dfs.webhdfs.oauth2.client.id": ACCESS_KEY,
        "dfs.webhdfs.oauth2.credential": SECRET_KEY,
        "dfs.http.client.retry.policy.enabled": "true",
        "dfs.http.client.retry.policy.spec": "1000,30",
        "fs.s3a.endpoint": server.url,
        "fs.s3a.endpoint.region": "us-east-1",
        "fs.s3a.path.style.access": "true",
        "fs.s3a.access.key": ACCESS_KEY,
        "fs.s3a.secret.key": SECRET_KEY,
        "fs.s3a.aws.credentials.provider": "org.apache.hadoop.fs.s3a.SimpleAWSCredentialsProvider",
    }


def jars():
    """A missing installation fails the test, because a skip would look like a pass."""
    assert (HOME / "classes").exists(), "Hadoop is not installed; run ./dev soak hadoop"
    return (HOME / "classpath").read_text().split(":")


def write_site(path, settings, prefixes):
    properties = [
        f"<property><name>{name}</name><value>{xml.sax.saxutils.escape(value)}</value></property>"
        for name, value in settings.items()
        if name.startswith(prefixes)
    ]
    path.write_text(f"<configuration>{''.join(properties)}</configuration>")


def java_command(folder, settings, *arguments):
    folder.mkdir(exist_ok=True)
    write_site(folder / "core-site.xml", settings | {"hadoop.tmp.dir": str(folder)}, ("fs.", "hadoop."))
    write_site(folder / "hdfs-site.xml", settings, ("dfs.",))  # the defaults of HDFS would override core-site.xml
    (folder / "log4j.properties").write_text("log4j.rootLogger=OFF\n")
    classpath = ":".join([str(folder), str(HOME / "classes"), *(jar for jar in jars() if JERSEY not in jar)])
    return ["java", *JAVA_OPTIONS, OPEN_TO_JAXB, "-cp", classpath, *map(str, arguments)]


def java(folder, settings, *arguments):
    """Run a class in `folder`, with `settings` as its configuration, and return its output."""
    command = java_command(folder, settings, *arguments)
    environment = os.environ | {"LC_ALL": "C.UTF-8"}
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=SECONDS_MAX)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]
    return done.stdout


class HdfsClient(WebHdfs):
    def __init__(self, url):
        self.url, self.address = url, url.removeprefix("http://")
        self.options, self.authorization = {"timeout": 120}, None

    def send(self, *arguments):
        response = super().send(*arguments)
        if "Content-Type" in response.headers:  # without its charset
            response.headers.replace_header("Content-Type", response.headers.get_content_type())
        return response


@contextlib.contextmanager
def running_hdfs(folder):
    """Yields a client of a MiniDFSCluster."""
    settings = {"dfs.replication": "1", "dfs.permissions.enabled": "false"}
    command = java_command(folder, settings, "Reference")
    with subprocess.Popen(command, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield HdfsClient(next(line.split()[1] for line in process.stdout if line.startswith("URL ")))


def start_python(folder, script, *arguments, environment=None):
    jars()
    return subprocess.Popen(
        [sys.executable, SOURCES / script, *arguments],
        cwd=folder,
        env=os.environ | {"PYTHONPATH": str(HOME / "python")} | (environment or {}),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def start_spark(folder, settings, *urls):
    """spark_job.py on two threads, which try a task four times as a cluster does."""
    added = ":".join(jar for jar in jars() if "/hadoop-aws/" in jar or "/software/amazon/" in jar or JERSEY in jar)
    lines = {f"spark.hadoop.{name}": value for name, value in settings.items()} | {
        "spark.master": "local[2,4]",
        "spark.driver.extraClassPath": added,
        "spark.driver.extraJavaOptions": " ".join(JAVA_OPTIONS[:2]),
        "spark.local.dir": str(folder),
        "spark.sql.shuffle.partitions": "2",
        "spark.ui.enabled": "false",
    }
    (folder / "spark-defaults.conf").write_text("".join(f"{name} {value}\n" for name, value in lines.items()))
    environment = {"SPARK_CONF_DIR": str(folder), "SPARK_LOCAL_IP": "127.0.0.1"}
    environment["SPARK_HOME"] = str(HOME / "python/pyspark")
    return start_python(folder, "spark_job.py", *urls, environment=environment)


def finish(process):
    """The output of a process that must succeed."""
    try:
        output = process.communicate(timeout=SECONDS_MAX)[0]
    finally:
        process.kill()
    assert process.returncode == 0, output[:3000] + output[-3000:]
    return output
