"""What the Helm chart makes: valid, as restricted as the strictest standard for pods, the same as the plain files."""

import base64
import json
import re
import shutil
import subprocess

import kubernetes_validate
import pytest
import yaml
from chart import CHART, HELM, ROOT, call, settings
from fake_api import FakeApi

FOREIGN = {"ServiceMonitor", "PrometheusRule", "HTTPRoute"}  # of the Prometheus operator and the Gateway API
ALL = {"serviceMonitor.enabled": "true", "ingress.enabled": "true", "tls.secretName": "certificate", "drives.count": 2}
ALL |= {"admin.tlsSecretName": "admin-certificate", "admin.requireCredentials": "true"}
MONITORING = {f"{name}.enabled": "true" for name in ("serviceMonitor", "prometheusRule", "grafanaDashboard")}
CONTROLLER = {"controller.enabled": "true"}
CONSOLE = {"console.enabled": "true", "console.ingress.enabled": "true", "console.ingress.host": "console.example.org"}
ROUTE = {"httpRoute.enabled": "true", "httpRoute.parentRefs[0].name": "public"}
GATEWAYS = {"gateways.enabled": "true"}
AUTOSCALED = GATEWAYS | {"gateways.autoscaling.enabled": "true"}
APART = AUTOSCALED | {"meta.enabled": "true"}
SECRETS = {"root.user": "operator", "root.password": "correct-horse-battery", "clusterSecret": "c" * 32}


def make(replicas, version="1.31.0", **values):
    values = {"replicas": replicas} | SECRETS | values
    text = call(HELM, "template", "shale", CHART, "--kube-version", version, *settings(values))
    return [one for one in yaml.safe_load_all(text) if one]


def of_kind(objects, kind):
    return [one for one in objects if one["kind"] == kind]


def pods_of(objects):
    """The pod templates, by the name of their workload."""
    workloads = of_kind(objects, "StatefulSet") + of_kind(objects, "Deployment")
    return {one["metadata"]["name"]: one["spec"]["template"] for one in workloads}


def selected(objects, labels):
    """The names of the workloads whose pods have these labels."""
    return {name for name, pod in pods_of(objects).items() if labels.items() <= pod["metadata"]["labels"].items()}


def container_of(objects, workload):
    (container,) = pods_of(objects)[workload]["spec"]["containers"]
    return container


def variables_of(objects, workload):
    variables = container_of(objects, workload)["env"]
    assert len({one["name"] for one in variables}) == len(variables)
    return {one["name"]: one.get("value") for one in variables}


def test_lint():
    call(HELM, "lint", "--strict", CHART)


@pytest.mark.parametrize("version", ["1.25.0", "1.31.0"])
@pytest.mark.parametrize("replicas", [1, 3, 6])
@pytest.mark.parametrize("values", [{}, ALL, GATEWAYS, ALL | APART], ids=["default", "all", "gateways", "apart"])
def test_objects_are_valid(replicas, version, values):
    for one in make(replicas, version, **values):
        if one["kind"] not in FOREIGN:
            kubernetes_validate.validate(one, version.removesuffix(".0"), strict=True)


@pytest.mark.parametrize(
    ("values", "workload"),
    [
        ({}, "shale"),
        (APART, "shale"),
        (APART, "shale-meta"),
        (APART, "shale-gateway"),
        (CONTROLLER, "shale-controller"),
    ],
)
def test_pods_keep_to_the_restricted_standard(values, workload):
    pod = pods_of(make(3, **values))[workload]["spec"]
    assert pod["securityContext"]["runAsNonRoot"] is True
    assert pod["securityContext"]["seccompProfile"]["type"] == "RuntimeDefault"
    assert not {"hostNetwork", "hostPID", "hostIPC"} & set(pod)
    for container in pod["containers"]:
        context = container["securityContext"]
        assert context["allowPrivilegeEscalation"] is False
        assert context["capabilities"] == {"drop": ["ALL"]}
        assert context["readOnlyRootFilesystem"] is True


def test_pods_get_the_provisioning_file_and_restart_when_it_changes():
    def render(objects):
        values = {"provision.secretName": "keys", "provision.content.buckets.uploads.quota.objects": objects}
        made = make(3, **values)
        for one in made:
            kubernetes_validate.validate(one, "1.31", strict=True)
        return made, of_kind(made, "StatefulSet")[0]["spec"]["template"]

    made, template = render(5000000)
    (container,) = template["spec"]["containers"]
    secrets = {one["name"]: one["secret"]["secretName"] for one in template["spec"]["volumes"]}
    mounted = {one["mountPath"]: secrets.get(one["name"]) for one in container["volumeMounts"]}
    (path,) = [one["value"] for one in container["env"] if one["name"] == "SHALE_PROVISION"]
    folder, _, name = path.rpartition("/")
    (secret,) = [one for one in of_kind(made, "Secret") if one["metadata"]["name"] == mounted[folder]]
    content = yaml.safe_load(base64.b64decode(secret["data"][name]))
    assert content == {"buckets": {"uploads": {"quota": {"objects": 5000000}}}}
    assert mounted["/secrets"] == "keys"
    assert render(1)[1]["metadata"]["annotations"] != template["metadata"]["annotations"]
    assert "without provision.content" in refusal(SECRETS | {"provision.secretName": "keys"})


def test_one_may_be_away_only_where_others_go_on():
    assert [len(of_kind(make(replicas), "PodDisruptionBudget")) for replicas in (1, 2, 3)] == [0, 0, 1]


def refusal(values):
    command = [HELM, "template", "shale", CHART, *settings(values)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode != 0 and not done.stdout
    return done.stderr


@pytest.mark.parametrize(
    "wrong",
    [
        {"replicas": 129},
        {"gateways.replicas": 201},
        {"gateways.autoscaling.maxReplicas": 201},
        {"meta.size": "much"},
        {"replicas": 0},
        {"drives.size": "much"},
        {"replica": 3},
        {"clusterSecret": "short"},
        {"root.password": "short"},
        {"root.user": "ab"},
        {"fullnameOverride": "s" * 41},
        {"image.digest": "0" * 64},
        {"image.tag": "0.15.0+build"},
        {"affinity.nodeAfinity.a": "b"},
    ],
)
def test_wrong_values_are_refused(wrong):
    assert "schema" in refusal(SECRETS | wrong)


@pytest.mark.parametrize("missing", [list(SECRETS), *([name] for name in SECRETS)])
def test_a_render_without_the_cluster_never_generates_a_secret(missing):
    assert "set existingSecret" in refusal({name: value for name, value in SECRETS.items() if name not in missing})


def test_renders_are_identical_and_hold_the_given_secrets():
    objects = make(3, **ALL)
    assert objects == make(3, **ALL)
    secret = named(objects, "Secret", "shale")
    data = {key: base64.b64decode(value).decode() for key, value in secret["data"].items()}
    assert [data[key] for key in ("root-user", "root-password", "cluster-secret")] == list(SECRETS.values())


def test_prometheus_is_told_how_to_reach_a_protected_admin_port():
    (monitor,) = of_kind(make(3, **ALL), "ServiceMonitor")
    (endpoint,) = monitor["spec"]["endpoints"]
    assert (endpoint["scheme"], endpoint["tlsConfig"]["ca"]["secret"]["name"]) == ("https", "admin-certificate")
    assert "basicAuth" not in endpoint
    assert endpoint["authorization"]["credentials"] == {"name": "shale-metrics", "key": "token"}


def test_pods_are_told_their_zone_and_rack():
    def location(**values):
        (workload,) = of_kind(make(3, **values), "StatefulSet")
        variables = workload["spec"]["template"]["spec"]["containers"][0]["env"]
        found = [one for one in variables if one["name"] in ("SHALE_ZONE", "SHALE_RACK")]
        return [(one["name"], one.get("value") or one["valueFrom"]["fieldRef"]["fieldPath"]) for one in found]

    zone = ("SHALE_ZONE", "metadata.labels['topology.kubernetes.io/zone']")
    node = ("SHALE_RACK", "spec.nodeName")
    assert location() == location(nodeAsRack="true", antiAffinity="hard") == [zone, node]
    assert location(nodeAsRack="false") == location(antiAffinity="hard") == [zone]
    assert location(**{"settings.SHALE_ZONE": "east"}) == [node, ("SHALE_ZONE", "east")]
    assert location(**{"settings.SHALE_RACK": "one"}) == [zone, ("SHALE_RACK", "one")]
    assert "cannot use both" in refusal(SECRETS | {"nodeAsRack": "true", "settings.SHALE_RACK": "one"})
    assert "cannot use both" in refusal(SECRETS | {"nodeAsRack": "true", "extraEnv[0].name": "SHALE_RACK"})


def test_a_given_variable_replaces_a_default_of_the_chart(tmp_path):
    given = dict.fromkeys(("SHALE_ZONE", "SHALE_RACK", "SHALE_ADMIN_HOST", "SHALE_WAIT_IF_REMOVED"), "given")
    roles = {"gateways": {"enabled": True}, "meta": {"enabled": True}}
    for values in ({"settings": given}, {"extraEnv": [{"name": name, "value": "given"} for name in given]}):
        objects = from_file(tmp_path, roles | values)
        assert all(given.items() <= variables_of(objects, name).items() for name in pods_of(objects))
        own_hosts = variables_of(make(3, **APART), "shale-gateway")["SHALE_ADMIN_HOST"]
        assert f"--admin-host={own_hosts}" in container_of(objects, "shale-gateway")["args"]


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"extraEnv[0].name": "POD_NAME"}, "POD_NAME in settings or extraEnv: the chart sets"),
        ({"extraEnv[0].name": "SHALE_ROOT_USER"}, "SHALE_ROOT_USER in settings or extraEnv: the chart sets"),
        (APART | {"gateways.settings.SHALE_ADDRESS": ":80"}, "SHALE_ADDRESS in settings or extraEnv: the chart sets"),
        ({"extraEnv[0].name": "SHALE_ZONE", "settings.SHALE_ZONE": "a"}, "SHALE_ZONE twice: .* in settings"),
        ({"extraEnv[0].name": "TZ", "extraEnv[1].name": "TZ"}, "TZ twice: .* repeated"),
    ],
)
def test_no_variable_is_listed_twice(values, message):
    assert re.search(message, refusal({"existingSecret": "own"} | values))


def test_two_sources_of_the_cluster_secret_are_refused():
    assert "cannot use both" in refusal(SECRETS | {"existingSecret": "own"})


def test_the_ingress_streams_bodies_of_any_size():
    def annotations(**values):
        (ingress,) = of_kind(make(3, **{"ingress.enabled": "true"} | values), "Ingress")
        return ingress["metadata"]["annotations"]

    prefix = "nginx.ingress.kubernetes.io/"
    default = annotations()
    assert default[prefix + "proxy-body-size"] == default["nginx.org/client-max-body-size"] == "0"
    assert default[prefix + "proxy-request-buffering"] == "off"
    assert prefix + "backend-protocol" not in default
    assert annotations(**{"tls.secretName": "certificate"})[prefix + "backend-protocol"] == "HTTPS"
    own = {r"ingress.annotations.nginx\.org/client-max-body-size": "5g", "ingress.annotations.team": "storage"}
    assert annotations(**own) == default | {"nginx.org/client-max-body-size": "5g", "team": "storage"}


def test_the_gcs_listener_has_a_service_and_needs_tls():
    assert "gcs" not in str(make(3)).lower()
    objects = make(3, **{"gcs.enabled": "true", "tls.secretName": "tls"})
    (service,) = [one for one in of_kind(objects, "Service") if one["metadata"]["name"] == "shale-gcs"]
    kubernetes_validate.validate(service, "1.31", strict=True)
    assert service["spec"]["ports"] == [{"name": "gcs", "port": 9004, "targetPort": "gcs"}]
    assert {"port": "gcs"} in of_kind(objects, "NetworkPolicy")[0]["spec"]["ingress"][0]["ports"]
    (container,) = of_kind(objects, "StatefulSet")[0]["spec"]["template"]["spec"]["containers"]
    assert {"name": "gcs", "containerPort": 9004} in container["ports"]
    assert {"name": "SHALE_GCS_ADDRESS", "value": ":9004"} in container["env"]
    with pytest.raises(AssertionError, match="only over TLS"):
        make(3, **{"gcs.enabled": "true"})


def test_websites_have_a_service_and_an_ingress_of_their_own():
    values = {"websites.enabled": "true", "websites.domain": "sites.example.org", "websites.ingress.enabled": "true"}
    values |= {"websites.ingress.hosts": "{www.example.org}", "defaultOwnership": "ObjectWriter"}
    objects = make(3, **values, corsOrigins="{https://a.example.org,*}")
    (ingress,) = of_kind(objects, "Ingress")
    (service,) = [one for one in of_kind(objects, "Service") if one["metadata"]["name"] == "shale-websites"]
    for one in (ingress, service):
        kubernetes_validate.validate(one, "1.31", strict=True)
    assert [rule["host"] for rule in ingress["spec"]["rules"]] == ["*.sites.example.org", "www.example.org"]
    backend = ingress["spec"]["rules"][0]["http"]["paths"][0]["backend"]["service"]
    assert backend == {"name": "shale-websites", "port": {"name": "http"}}
    assert service["spec"]["ports"] == [{"name": "http", "port": 80, "targetPort": "websites"}]
    assert {"port": "websites"} in of_kind(objects, "NetworkPolicy")[0]["spec"]["ingress"][0]["ports"]
    (container,) = of_kind(objects, "StatefulSet")[0]["spec"]["template"]["spec"]["containers"]
    assert {"name": "websites", "containerPort": 9002} in container["ports"]
    expected = {"SHALE_WEBSITE_ADDRESS": ":9002", "SHALE_WEBSITE_DOMAIN": "sites.example.org"}
    expected |= {"SHALE_DEFAULT_OWNERSHIP": "ObjectWriter", "SHALE_CORS_ORIGIN": "https://a.example.org,*"}
    assert expected.items() <= {one["name"]: one.get("value") for one in container["env"]}.items()
    with pytest.raises(AssertionError, match="without websites.enabled"):
        make(3, **{"websites.ingress.enabled": "true"})


@pytest.mark.parametrize("gateways", ["false", "true"])
def test_webhdfs_has_a_service_on_the_pods_that_serve_clients(gateways):
    objects = make(3, **{"webhdfs.enabled": "true", "tls.secretName": "tls", "gateways.enabled": gateways})
    (service,) = [one for one in of_kind(objects, "Service") if one["metadata"]["name"] == "shale-webhdfs"]
    kubernetes_validate.validate(service, "1.31", strict=True)
    assert service["spec"]["ports"] == [{"name": "webhdfs", "port": 9870, "targetPort": "webhdfs"}]
    (workload,) = of_kind(objects, "Deployment" if gateways == "true" else "StatefulSet")
    pod = workload["spec"]["template"]
    assert service["spec"]["selector"].items() <= pod["metadata"]["labels"].items()
    (container,) = pod["spec"]["containers"]
    assert {"name": "webhdfs", "containerPort": 9870} in container["ports"]
    assert {"name": "SHALE_WEBHDFS_ADDRESS", "value": ":9870"} in container["env"]
    (policy,) = [
        one for one in of_kind(objects, "NetworkPolicy") if one["metadata"]["name"] == workload["metadata"]["name"]
    ]
    assert {"port": "webhdfs"} in policy["spec"]["ingress"][0]["ports"]
    with pytest.raises(AssertionError, match="need HTTPS"):
        make(3, **{"webhdfs.enabled": "true"})


def test_the_plain_files_are_the_charts():
    values = settings({"replicas": 4, "existingSecret": "shale"})  # which is the user's
    made = call(HELM, "template", "shale", CHART, "--kube-version", "1.31.0", *values)
    kept = (ROOT / "deploy/kubernetes.yaml").read_text()

    def lines(text):  # releases of helm differ in empty ones
        return [line for line in text.splitlines() if line.strip()]

    assert lines(kept)[-len(lines(made)) :] == lines(made)


@pytest.mark.parametrize(
    ("values", "wait"), [({}, 86400), ({"safeStop": "null"}, 86400), ({"safeStop.waitSeconds": 0}, 0)]
)
def test_only_pods_with_data_wait_for_a_safe_stop(values, wait):
    objects = make(3, **APART, **values)
    for name, seconds in {"shale": wait, "shale-meta": wait, "shale-gateway": 0}.items():
        container = container_of(objects, name)
        hook = {"exec": {"command": ["shale", "admin", "hosts", "pre-stop", f"--timeout={seconds}"]}}
        assert container["lifecycle"]["preStop"] == (hook if seconds else {"sleep": {"seconds": 3}})
        assert container["readinessProbe"]["httpGet"]["path"] == "/health/ready" + "?budget=true" * (seconds > 0)
        assert container["livenessProbe"].get("terminationGracePeriodSeconds") == (60 if seconds else None)
        assert pods_of(objects)[name]["spec"]["terminationGracePeriodSeconds"] == 60 + seconds


def test_an_upgrade_is_held_only_on_request():
    def holds(**values):
        (workload,) = of_kind(make(3, **values), "StatefulSet")
        return {"name": "SHALE_HOLD_UPGRADE", "value": "1"} in workload["spec"]["template"]["spec"]["containers"][0][
            "env"
        ]

    assert holds(holdUpgrade="true")
    assert not holds()


def test_trusted_proxies_reach_the_server():
    (workload,) = of_kind(make(3, trustedProxies="{10.0.0.0/8,fd00::/8}"), "StatefulSet")
    variables = workload["spec"]["template"]["spec"]["containers"][0]["env"]
    assert {"name": "SHALE_TRUSTED_PROXY", "value": "10.0.0.0/8,fd00::/8"} in variables


def test_master_keys_reach_the_server():
    values = {
        "keySecretName": "key",
        "vault.address": "https://vault",
        "vault.secretName": "login",
        "vault.caConfigMap": "ca",
    }
    (workload,) = of_kind(make(3, **{f"encryption.{name}": value for name, value in values.items()}), "StatefulSet")
    pod = workload["spec"]["template"]["spec"]
    variables = {one["name"]: one.get("value") for one in pod["containers"][0]["env"]}
    mounts = {one["mountPath"]: one["name"] for one in pod["containers"][0]["volumeMounts"]}
    volumes = {one["name"]: one.get("secret", one.get("configMap")) for one in pod["volumes"]}
    assert variables["SHALE_KMS_VAULT_ADDRESS"] == "https://vault"
    for variable, source in (("KEY_FILE", "key"), ("VAULT_TOKEN_PATH", "login"), ("VAULT_CA", "ca")):
        assert source in volumes[mounts[variables[f"SHALE_KMS_{variable}"].rpartition("/")[0]]].values()


def test_a_release_has_up_to_128_hosts():
    assert "shale-{0...127}." in container_of(make(128), "shale")["args"][1]
    assert "shale-{0...124}." in container_of(make(125, **APART), "shale")["args"][1]
    assert "must not exceed 128" in refusal(SECRETS | APART | {"replicas": 126})


def test_adding_gateways_does_not_restart_the_servers():
    assert of_kind(make(3, **ALL, **AUTOSCALED), "StatefulSet") == of_kind(make(3, **ALL), "StatefulSet")


@pytest.mark.parametrize(
    ("values", "serving"),
    [
        ({}, "shale"),
        (GATEWAYS, "shale-gateway"),
        (GATEWAYS | {"gateways.takeTraffic": "false"}, "shale"),
        (APART, "shale-gateway"),
    ],
)
def test_each_object_selects_the_pods_it_is_meant_for(values, serving):
    objects = make(3, **values, **{"websites.enabled": "true"})
    expected = {"shale": serving, "shale-websites": serving, "shale-hosts": "shale"}
    for service in of_kind(objects, "Service"):
        name = service["metadata"]["name"]
        (workload,) = selected(objects, service["spec"]["selector"])
        assert workload == expected.get(name, name)
        ports = {port["name"] for port in container_of(objects, workload)["ports"]}
        assert {port["targetPort"] for port in service["spec"]["ports"]} <= ports
    for kind, field in (("PodDisruptionBudget", "selector"), ("NetworkPolicy", "podSelector")):
        found = {one["metadata"]["name"]: one["spec"][field]["matchLabels"] for one in of_kind(objects, kind)}
        assert {name: selected(objects, labels) for name, labels in found.items()} == {
            name: {name} for name in pods_of(objects)
        }
    for workload in of_kind(objects, "StatefulSet") + of_kind(objects, "Deployment"):
        assert selected(objects, workload["spec"]["selector"]["matchLabels"]) == {workload["metadata"]["name"]}


def test_only_the_release_reaches_the_cluster_port_and_gateways_have_none():
    objects = make(3, **APART)
    reachable = {}
    for policy in of_kind(objects, "NetworkPolicy"):
        for rule in policy["spec"]["ingress"]:
            sources = [selected(objects, one["podSelector"]["matchLabels"]) for one in rule.get("from", [])]
            for port in rule["ports"]:
                reachable[policy["metadata"]["name"], port["port"]] = set().union(*sources) if sources else "anyone"
    release = {"shale", "shale-meta", "shale-gateway"}
    assert reachable == {(name, "admin"): "anyone" for name in release} | {
        ("shale", "hosts"): release,
        ("shale-meta", "hosts"): release,
        ("shale-gateway", "s3"): "anyone",
    }


def test_prometheus_finds_every_pod_once():
    objects = make(3, **ALL, **APART)
    labels = of_kind(objects, "ServiceMonitor")[0]["spec"]["selector"]["matchLabels"]
    services = [one for one in of_kind(objects, "Service") if labels.items() <= one["metadata"]["labels"].items()]
    found = [name for one in services for name in selected(objects, one["spec"]["selector"])]
    assert sorted(found) == sorted(pods_of(objects))


def test_the_autoscaler_alone_decides_the_number_of_gateways():
    fixed = make(3, **GATEWAYS, **{"gateways.replicas": 5})
    assert of_kind(fixed, "Deployment")[0]["spec"]["replicas"] == 5
    assert not of_kind(fixed, "HorizontalPodAutoscaler")

    objects = make(3, **AUTOSCALED, **{"gateways.autoscaling.maxReplicas": 30})
    (deployment,) = of_kind(objects, "Deployment")
    (scaler,) = of_kind(objects, "HorizontalPodAutoscaler")
    assert "replicas" not in deployment["spec"]
    assert scaler["spec"]["scaleTargetRef"]["name"] == deployment["metadata"]["name"]
    assert (scaler["spec"]["minReplicas"], scaler["spec"]["maxReplicas"]) == (2, 30)


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"meta.enabled": "true"}, "without gateways.enabled"),
        ({"gateways.autoscaling.enabled": "true"}, "without gateways.enabled"),
        (APART | {"gateways.takeTraffic": "false"}, "only the gateways serve S3"),
        (AUTOSCALED | {"gateways.autoscaling.minReplicas": 11}, "exceeds maxReplicas"),
        (AUTOSCALED | {"gateways.resources.requests.memory": "1Gi"}, "without a processor request"),
    ],
)
def test_roles_that_cannot_work_are_refused(values, message):
    assert message in refusal(SECRETS | values)


def test_each_role_gets_its_command_volumes_and_settings():
    values = {"settings.SHALE_LOG_LEVEL": "warn", "gateways.settings.SHALE_LOG_LEVEL": "debug", "meta.size": "7Gi"}
    values |= {"provision.content.buckets": "{uploads}", "encryption.keySecretName": "key", "antiAffinity": "hard"}
    objects = make(4, **ALL, **APART, **values)
    members = "--cluster=shale-meta-{0...2}.shale-meta.default.svc:9100,shale-{0...3}.shale-hosts.default.svc:9100"
    for workload, command in (("shale", "storaged"), ("shale-meta", "meta"), ("shale-gateway", "gateway")):
        container, variables = container_of(objects, workload), variables_of(objects, workload)
        is_gateway = command == "gateway"
        assert container["args"][:2] == [command, members]
        assert any(one.startswith("--tls-cert") for one in container["args"]) == is_gateway
        assert any(one.startswith("/data/") for one in container["args"]) != is_gateway
        assert ("SHALE_PROVISION" in variables) == ("SHALE_ADDRESS" in variables) == is_gateway
        assert ("SHALE_ZONE" in variables) != is_gateway
        assert variables["SHALE_LOG_LEVEL"] == ("debug" if is_gateway else "warn")
        rules = pods_of(objects)[workload]["spec"]["affinity"]["podAntiAffinity"]
        assert ("requiredDuringSchedulingIgnoredDuringExecution" in rules) != is_gateway
    assert "SHALE_KMS_KEY_FILE" in variables_of(objects, "shale-gateway")
    assert "SHALE_KMS_KEY_FILE" in variables_of(objects, "shale-meta")

    claims = {one["metadata"]["name"]: one["spec"]["volumeClaimTemplates"] for one in of_kind(objects, "StatefulSet")}
    sizes = {name: [one["spec"]["resources"]["requests"]["storage"] for one in own] for name, own in claims.items()}
    assert sizes == {"shale": ["100Gi", "100Gi"], "shale-meta": ["7Gi"]}
    for name, pod in pods_of(objects).items():
        volumes = [one["name"] for one in pod["spec"]["volumes"] + [one["metadata"] for one in claims.get(name, [])]]
        assert sorted(volumes) == sorted(one["name"] for one in container_of(objects, name)["volumeMounts"])


def test_features_can_be_added_to_the_values_of_an_earlier_chart(tmp_path):
    """`helm upgrade --reuse-values` does not supply the defaults that are newer than the release."""
    chart = shutil.copytree(CHART, tmp_path / "shale")
    values = yaml.safe_load((chart / "values.yaml").read_text())
    del values["gateways"], values["meta"], values["websites"]["httpRoute"], values["drives"]["existingClaim"]
    del values["prometheusRule"], values["grafanaDashboard"], values["affinity"], values["image"]["digest"]
    del values["commonLabels"], values["commonAnnotations"], values["admin"]["metricsSecretName"]
    values["serviceMonitor"] = {"enabled": False, "interval": "30s"}
    values["service"] = {"type": "ClusterIP", "port": 9000}
    for key in [key for key in values if re.search("^(controller|console|httpRoute|extra|podLabels)|Context$", key)]:
        del values[key]
    (chart / "values.yaml").write_text(yaml.safe_dump(values))
    for added in (
        {},
        GATEWAYS,
        ALL | MONITORING,
        APART | CONTROLLER | CONSOLE | ROUTE | {"podSecurityContext.runAsUser": 5},
    ):
        flags = settings(SECRETS | added)
        assert call(HELM, "template", "shale", chart, *flags) == call(HELM, "template", "shale", CHART, *flags)


def from_file(tmp_path, values, release="shale", chart=CHART):
    """Unlike --set, a values file gives the templates its numbers as floats."""
    (tmp_path / "given.json").write_text(json.dumps({"existingSecret": "own"} | values))
    text = call(HELM, "template", release, chart, "--kube-version", "1.31.0", "-f", tmp_path / "given.json")
    return [one for one in yaml.safe_load_all(text) if one]


def test_numbers_and_booleans_become_the_text_that_was_written(tmp_path):
    given = {"SHALE_A": 1000000, "SHALE_B": 107374182400, "SHALE_C": 0.5, "SHALE_D": False, "SHALE_E": 'a: "<b>" #'}
    expected = {"SHALE_A": "1000000", "SHALE_B": "107374182400", "SHALE_C": "0.5", "SHALE_D": "false"}
    expected = (given | expected).items()
    annotated = {"annotations": given}
    values = {"settings": given, "podAnnotations": given, "nodeSelector": given, "service": annotated}
    values |= {"ingress": {"enabled": True} | annotated, "terminationGracePeriodSeconds": 1000000}
    values["websites"] = {"enabled": True, "domain": "example.org", "service": annotated, "ingress": values["ingress"]}
    objects = from_file(tmp_path, values)
    pod = pods_of(objects)["shale"]
    exposed = [one for one in of_kind(objects, "Service") if "clusterIP" not in one["spec"]] + of_kind(
        objects, "Ingress"
    )
    assert len(exposed) == 4
    assert all(expected <= one["metadata"]["annotations"].items() for one in [pod, *exposed])
    assert expected <= variables_of(objects, "shale").items()
    assert expected == pod["spec"]["nodeSelector"].items()
    assert pod["spec"]["terminationGracePeriodSeconds"] == 1000000 + 86400
    with pytest.raises(AssertionError, match="put it in quotes"):
        from_file(tmp_path, {"settings": {"SHALE_A": 2**53 + 1}})


@pytest.mark.parametrize("name", ["2024", "true"])
def test_names_stay_strings(tmp_path, name):
    values = {"existingSecret": name, "topologyKey": name, "image": {"pullSecrets": [name]}}
    values |= {"drives": {"storageClass": name}, "tls": {"secretName": name}, "webIdentity": {"configMap": name}}
    values |= {"admin": {"tlsSecretName": name}, "provision": {"secretName": name, "content": {"buckets": ["logs"]}}}
    vault = {"address": "https://vault", "secretName": name, "caConfigMap": name}
    values["encryption"] = {"keySecretName": name, "vault": vault}
    values["ingress"] = {"enabled": True, "className": name, "host": "*.s3.example.org"}
    objects = from_file(tmp_path, values, release=name)
    for one in objects:
        kubernetes_validate.validate(one, "1.31", strict=True)
    assert of_kind(objects, "Ingress")[0]["spec"]["rules"][0]["host"] == "*.s3.example.org"


def test_a_parent_chart_can_make_this_one_conditional(tmp_path):
    parent = tmp_path / "parent"
    shutil.copytree(CHART, parent / "charts/shale")
    dependency = {"name": "shale", "version": "*", "condition": "shale.enabled"}
    description = {"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": [dependency]}
    (parent / "Chart.yaml").write_text(json.dumps(description))
    for enabled in (True, False):
        objects = from_file(tmp_path, {"shale": {"enabled": enabled, "existingSecret": "own"}}, chart=parent)
        assert bool(of_kind(objects, "StatefulSet")) == enabled
    assert "only a parent chart" in refusal(SECRETS | {"enabled": "false"})


def test_a_hook_validates_the_provisioning_file_before_anything_changes():
    values = {"provision.content.buckets": "{uploads}", "provision.secretName": "keys", "nodeSelector.disk": "fast"}
    objects = make(3, **values)
    hooks = [one for one in objects if "helm.sh/hook" in one["metadata"].get("annotations", {})]
    assert {one["metadata"]["annotations"]["helm.sh/hook"] for one in hooks} == {"pre-install,pre-upgrade"}
    (job,), (copy,) = of_kind(hooks, "Job"), of_kind(hooks, "Secret")
    (original,) = [one for one in objects if one["metadata"]["name"] == "shale-provision"]
    assert copy["data"] == original["data"] and copy["metadata"]["name"] != "shale-provision"

    pod, server = job["spec"]["template"], pods_of(objects)["shale"]
    (container,) = pod["spec"]["containers"]
    assert container["args"] == ["admin", "provision", "lint", "/provision/provision.json"]
    secrets = {one["name"]: one["secret"]["secretName"] for one in pod["spec"]["volumes"]}
    mounted = {one["mountPath"]: secrets[one["name"]] for one in container["volumeMounts"]}
    assert mounted == {"/provision": copy["metadata"]["name"], "/secrets": "keys"}
    assert all(pod["spec"][key] == server["spec"][key] for key in ("securityContext", "nodeSelector"))
    assert all(container[key] == container_of(objects, "shale")[key] for key in ("securityContext", "image"))
    for service in of_kind(objects, "Service"):
        assert not service["spec"]["selector"].items() <= pod["metadata"]["labels"].items()

    (other,) = of_kind(make(3, **values, **{"image.tag": "next"}), "Job")
    assert other["metadata"]["name"] != job["metadata"]["name"]
    assert not of_kind(make(3, **values, **{"provision.check": "false"}) + make(3), "Job")


SECRET_KEY = "provision.content.users.app.keys[0].secret_key"


@pytest.mark.parametrize(
    ("form", "name", "values"),
    [
        ("env", "SHALE_APP_KEY", {"settings.SHALE_APP_KEY": "value"}),
        ("file", "/secrets/key", {"provision.secretName": "keys"}),
        ("file", "../secrets/key", {"provision.secretName": "keys"}),
        ("file", "/injected/key", {"provision.check": "false"}),
    ],
)
def test_a_secret_that_the_pods_would_not_find_is_refused(form, name, values):
    reference = {f"{SECRET_KEY}.{form}": name, "provision.content.buckets.logs.tags.env": "production"}
    assert "the pods would not find it" in refusal(SECRETS | reference)
    assert make(3, **reference, **values)


@pytest.fixture
def api(tmp_path, monkeypatch):
    with FakeApi(tmp_path) as server:
        for name, value in server.environment.items():
            monkeypatch.setenv(name, value)
        yield server
        server.shutdown()


CONNECTED = ["--dry-run=server", "--disable-openapi-validation"]
RELEASE = {"existingSecret": "own", "networkPolicy.enabled": "false"}


def upgrade(**values):
    text = call(HELM, "template", "shale", CHART, "--is-upgrade", *CONNECTED, *settings(RELEASE | values))
    return [one for one in yaml.safe_load_all(text) if one]


def run_scaled(api, objects, name, replicas):
    """Makes a workload the running one, as `kubectl scale` leaves it."""
    (workload,) = [one for one in objects if one["metadata"]["name"] == name and "template" in one.get("spec", {})]
    workload["spec"]["replicas"] = replicas
    workload["metadata"]["generation"] = 2
    api.put(workload)


@pytest.mark.parametrize(("name", "value"), [("shale", "replicas"), ("shale-meta", "meta.replicas")])
def test_an_upgrade_does_not_drop_pods_that_were_added_by_hand(api, name, value):
    run_scaled(api, make(3, **APART), name, 5)
    for wanted, dropped in ((3, f"{name}-3 {name}-4"), (4, f"{name}-4")):
        with pytest.raises(AssertionError, match=f"(?s)--set {value}=5, .* hosts remove {dropped} --wait"):
            upgrade(**APART | {"replicas": 3, value: wanted})
    assert upgrade(**APART | {"replicas": 3, value: 5})


def test_a_pod_that_was_dropped_by_hand_is_still_a_member(api):
    run_scaled(api, make(4), "shale", 3)
    with pytest.raises(AssertionError, match="(?s)hosts remove shale-3 --wait.*--allow-lower-parity"):
        upgrade(replicas=3)


def test_a_pod_that_was_added_by_hand_is_dropped_once_removed_and_its_volume_is_not_reused(api):
    run_scaled(api, make(3), "shale", 4)
    status = {"containerStatuses": [{"ready": False, "lastState": {"terminated": {"exitCode": 3}}}]}
    api.put({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "shale-3"}, "status": status})
    api.put({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "drive-0-shale-3", "uid": "u"}})
    shrunk = upgrade(replicas=3)
    for running in (3, 4):
        run_scaled(api, shrunk, "shale", running)
        with pytest.raises(AssertionError, match="delete pvc drive-0-shale-3"):
            upgrade(replicas=4)


HELM_FIELDS = {"f:metadata": {"f:labels": {"f:helm.sh/chart": {}}}}
NUMBER_FIELD = {"f:spec": {"f:replicas": {}}}
APPLIED = {"manager": "helm", "operation": "Apply", "fieldsV1": HELM_FIELDS}
APPLIED_NUMBER = APPLIED | {"fieldsV1": HELM_FIELDS | NUMBER_FIELD}
PATCHED = APPLIED | {"operation": "Update"}
SCALED = {"manager": "kube-controller-manager", "operation": "Update", "fieldsV1": NUMBER_FIELD}


@pytest.mark.parametrize(
    ("before", "managers", "after", "number", "limits"),
    [
        pytest.param(GATEWAYS, [APPLIED_NUMBER], AUTOSCALED, 6, [2, 10], id="on: dropping would reset it"),
        pytest.param(GATEWAYS, [PATCHED, SCALED], AUTOSCALED, 6, [2, 10], id="on, client-side: likewise"),
        pytest.param(GATEWAYS, [APPLIED_NUMBER, SCALED], AUTOSCALED, None, [2, 10], id="handed over"),
        pytest.param(AUTOSCALED, [APPLIED], AUTOSCALED, None, [2, 10], id="never scaled"),
        pytest.param(AUTOSCALED, [PATCHED, SCALED], AUTOSCALED, None, [2, 10], id="client-side"),
        pytest.param(AUTOSCALED, [APPLIED, SCALED], GATEWAYS, None, [2, 2], id="off: a number would conflict"),
        pytest.param(AUTOSCALED, [PATCHED, SCALED], GATEWAYS, None, [2, 2], id="off: a rollback would drop it"),
        pytest.param(GATEWAYS, [APPLIED, SCALED], GATEWAYS, 2, [], id="scaled by hand"),
    ],
)
def test_a_manifest_holds_the_number_of_gateways_only_where_it_must(api, before, managers, after, number, limits):
    running = make(3, **before)
    named(running, "Deployment", "shale-gateway")["metadata"]["managedFields"] = managers
    run_scaled(api, running, "shale-gateway", 6)
    for scaler in of_kind(running, "HorizontalPodAutoscaler"):
        api.put(scaler)
    objects = upgrade(**after)
    assert named(objects, "Deployment", "shale-gateway")["spec"].get("replicas") == number
    scalers = of_kind(objects, "HorizontalPodAutoscaler")
    assert [one["spec"][limit] for one in scalers for limit in ("minReplicas", "maxReplicas")] == limits


def test_a_key_that_the_provisioning_secret_lacks_is_refused(api):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "keys"}, "data": {"app": ""}}
    api.put(secret)
    assert upgrade(**{"provision.secretName": "keys", f"{SECRET_KEY}.file": "/secrets/app"})
    misspelled = {"provision.secretName": "keys", f"{SECRET_KEY}.file": "/secrets/ap"}
    with pytest.raises(AssertionError, match="add the key ap to the Secret keys"):
        upgrade(**misspelled)
    secret["metadata"]["annotations"] = {"meta.helm.sh/release-name": "shale"}  # this upgrade may add it
    assert upgrade(**misspelled)


def test_the_notes_warn_if_shared_nodes_would_go_unnoticed(api):
    def notes(**values):
        return call(HELM, "install", "shale", CHART, *CONNECTED, *settings(RELEASE | values)).partition("NOTES:")[2]

    assert "share a node" in notes(nodeAsRack="false")
    assert "share a node" not in notes() + notes(nodeAsRack="false", antiAffinity="hard")


def named(objects, kind, name):
    (one,) = [one for one in of_kind(objects, kind) if one["metadata"]["name"] == name]
    return one


def validate(objects):
    for one in objects:
        if one["kind"] not in FOREIGN | {"CustomResourceDefinition"}:  # the validator cannot follow its recursion
            kubernetes_validate.validate(one, "1.31", strict=True)


def test_the_controller_is_added_without_a_restart_and_reaches_the_admin_listener():
    values = ALL | GATEWAYS
    objects = make(3, **values, **CONTROLLER, **{"controller.bucketQuota": "10Gi"})
    validate(objects)
    assert pods_of(make(3, **values)).items() < pods_of(objects).items()
    flags = dict(one.split("=") for one in container_of(objects, "shale-controller")["args"][1:])
    assert (flags["--endpoint"], flags["--bucket-quota"]) == ("https://shale.default.svc:9000", "10Gi")
    assert flags["--admin-address"] == "https://shale-admin.default.svc:9001"
    assert "shale-admin.default.svc" in variables_of(objects, "shale-gateway")["SHALE_ADMIN_HOST"].split(",")
    assert selected(objects, named(objects, "Service", "shale-admin")["spec"]["selector"]) == {"shale-gateway"}
    pod = pods_of(objects)["shale-controller"]["spec"]
    assert pod["volumes"][0]["secret"]["items"] == [{"key": "ca.crt", "path": "ca.crt"}]
    (binding,) = of_kind(objects, "ClusterRoleBinding")
    assert binding["subjects"] == [
        {"kind": "ServiceAccount", "name": pod["serviceAccountName"], "namespace": "default"}
    ]
    assert named(objects, "ClusterRole", binding["roleRef"]["name"])


def test_a_confined_controller_gets_secrets_only_through_roles():
    def grantors(objects):
        roles = [one for one in objects if any("secrets" in rule["resources"] for rule in one.get("rules", []))]
        return sorted((one["kind"], one["metadata"].get("namespace")) for one in roles)

    assert grantors(make(3, **CONTROLLER)) == [("ClusterRole", None)]
    objects = make(3, **CONTROLLER, **{"controller.namespaces": "{shop,reports}"})
    validate(objects)
    assert grantors(objects) == [("Role", "reports"), ("Role", "shop")]
    assert "--namespaces=shop,reports" in container_of(objects, "shale-controller")["args"]
    for role, binding in zip(of_kind(objects, "Role"), of_kind(objects, "RoleBinding"), strict=True):
        assert binding["metadata"] == role["metadata"] and binding["roleRef"]["name"] == role["metadata"]["name"]
        assert binding["subjects"] == of_kind(objects, "ClusterRoleBinding")[0]["subjects"]


def test_the_definitions_are_kept_and_optional():
    definitions = of_kind(make(3, **CONTROLLER), "CustomResourceDefinition")
    assert [one["metadata"]["annotations"]["helm.sh/resource-policy"] for one in definitions] == ["keep", "keep"]
    others = make(3) + make(3, **CONTROLLER, **{"controller.installCRDs": "false"})
    assert not of_kind(others, "CustomResourceDefinition")


def objects_in(schema, path=""):
    """The schemas of the objects that a user writes, by path."""
    schema = schema.get("items", schema)
    if schema["type"] == "object" and path not in ("metadata", "status"):
        yield path, schema
        for name, member in schema["properties"].items():
            yield from objects_in(member, f"{path}.{name}".lstrip("."))


def test_no_field_is_pruned_and_the_controller_knows_those_of_the_definitions():
    definitions = of_kind(make(3, **CONTROLLER), "CustomResourceDefinition")
    for definition, source in zip(definitions, ("resource_bucket.c", "resource_access.c"), strict=True):
        schemas = dict(objects_in(definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]))
        assert all(one.get("x-kubernetes-preserve-unknown-fields") for one in schemas.values())
        table = (ROOT / "cli/controller" / source).read_text().partition("FIELDS[] = {")[2].partition("};")[0]
        rows = [re.findall(r'"(.*?)"', row) for row in re.findall(r"\{(.+?)\}", table, re.S)]
        known = {row[0]: set(row[1:]) for row in rows if row}
        assert known == {path: set(one["properties"]) for path, one in schemas.items()}


def test_the_console_has_a_listener_a_service_and_an_ingress():
    objects = make(3, **CONSOLE, **GATEWAYS, **{"admin.tlsSecretName": "certificate"})
    validate(objects)
    service, ingress = named(objects, "Service", "shale-console"), named(objects, "Ingress", "shale-console")
    assert selected(objects, service["spec"]["selector"]) == {"shale-gateway"}
    ports = {one["name"]: one["containerPort"] for one in container_of(objects, "shale-gateway")["ports"]}
    port = service["spec"]["ports"][0]["targetPort"]
    assert variables_of(objects, "shale-gateway")["SHALE_CONSOLE_ADDRESS"] == f":{ports[port]}"
    assert {"port": port} in named(objects, "NetworkPolicy", "shale-gateway")["spec"]["ingress"][0]["ports"]
    backend = ingress["spec"]["rules"][0]["http"]["paths"][0]["backend"]["service"]
    assert backend == {"name": "shale-console", "port": {"name": service["spec"]["ports"][0]["name"]}}
    assert ingress["metadata"]["annotations"]["nginx.org/ssl-services"] == "shale-console"


def test_routes_lead_to_the_ports_of_their_services():
    values = {"console.enabled": "true", "websites.enabled": "true", "service.port": 443}
    values |= {prefix + key: value for prefix in ("", "console.", "websites.") for key, value in ROUTE.items()}
    objects = make(3, **values, **{"httpRoute.hostnames": "{*.s3.example.org}"})
    for name in ("shale", "shale-console", "shale-websites"):
        route = named(objects, "HTTPRoute", name)["spec"]
        backend = {"name": name, "port": named(objects, "Service", name)["spec"]["ports"][0]["port"]}
        assert route["rules"] == [{"backendRefs": [backend], "timeouts": {"request": "0s"}}]
        assert route["parentRefs"] == [{"name": "public"}]
    assert named(objects, "HTTPRoute", "shale")["spec"]["hostnames"] == ["*.s3.example.org"]


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"httpRoute.enabled": "true"}, "httpRoute.parentRefs"),
        ({"console.httpRoute.enabled": "true"}, "without console.enabled"),
        (CONSOLE | {"console.enabled": "false"}, "without console.enabled"),
        (CONSOLE | {"console.ingress.host": ""}, "set console.ingress.host"),
        ({r"podLabels.app\.kubernetes\.io/name": "other"}, "the chart sets that label"),
        ({r"commonLabels.app\.kubernetes\.io/instance": "other"}, "the chart sets that label"),
        ({"service.type": "NodePort", "service.loadBalancerIP": "192.0.2.1"}, "set service.type=LoadBalancer"),
        ({"prometheusRule.enabled": "true"}, "without serviceMonitor.enabled"),
        (MONITORING | {"prometheusRule.disabled": "{ShaleErrors,ShaleEror}"}, "cannot disable ShaleEror:"),
        ({"drives.existingClaim": "kept"}, "claims named drive-DRIVE-shale-POD"),
        ({"drives.existingClaim": "kept", "replicas": 1, "drives.count": 2}, "several pods or drives"),
        ({"drives.existingClaim": "kept", "replicas": 1, "drives.storageClass": "fast"}, "cannot use both"),
    ],
)
def test_settings_that_cannot_work_are_refused(values, message):
    assert message in refusal(SECRETS | values)


def test_pod_settings_reach_the_pods(tmp_path):
    variable, source = {"name": "TZ", "value": "UTC"}, {"secretRef": {"name": "more"}}
    volume, mount = {"name": "backups", "emptyDir": {}}, {"name": "backups", "mountPath": "/backups"}
    values = {"podSecurityContext": {"runAsUser": 1000680000, "runAsGroup": 0}, "podLabels": {"tier": 1}}
    values |= {"containerSecurityContext": {"readOnlyRootFilesystem": False}, "priorityClassName": "high"}
    values |= {"extraEnv": [variable], "extraEnvFrom": [source], "extraVolumes": [volume], "extraVolumeMounts": [mount]}
    values |= {name: {"enabled": True} for name in ("gateways", "meta", "controller")}
    objects = from_file(tmp_path, values | {"provision": {"content": {"buckets": ["logs"]}}})
    validate(objects)
    pods = pods_of(objects) | {"check": of_kind(objects, "Job")[0]["spec"]["template"]}
    assert len(pods) == 5
    for name, pod in pods.items():
        (container,), context = pod["spec"]["containers"], pod["spec"]["securityContext"]
        assert (pod["metadata"]["labels"]["tier"], pod["spec"]["priorityClassName"]) == ("1", "high")
        assert [context[key] for key in ("runAsUser", "runAsGroup", "fsGroup")] == [1000680000, 0, 1000680000]
        assert context["runAsNonRoot"] and container["securityContext"]["readOnlyRootFilesystem"] is False
        if name not in ("check", "shale-controller"):
            assert variable in container["env"] and container["envFrom"] == [source]
            assert volume in pod["spec"]["volumes"] and mount in container["volumeMounts"]


def test_the_platform_can_assign_the_ids(tmp_path):
    ids = dict.fromkeys(("runAsUser", "runAsGroup", "fsGroup"))
    text = call(HELM, "template", "shale", CHART, "--api-versions", "security.openshift.io/v1", *settings(SECRETS))
    for objects in ([one for one in yaml.safe_load_all(text) if one], from_file(tmp_path, {"podSecurityContext": ids})):
        assert not ids.keys() & pods_of(objects)["shale"]["spec"]["securityContext"].keys()


def test_metadata_drives_are_claimed_mounted_and_given_to_the_server(api):
    values = {"metadataDrives.count": 2, "metadataDrives.storageClass": "ssd"}
    objects = make(2, **values)
    (spec,) = (one["spec"] for one in objects if one["kind"] == "StatefulSet")
    classes = {one["metadata"]["name"]: one["spec"].get("storageClassName") for one in spec["volumeClaimTemplates"]}
    assert classes == {"drive-0": None, "metadata-0": "ssd", "metadata-1": "ssd"}
    container = spec["template"]["spec"]["containers"][0]
    paths = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
    assert all(f"--metadata-drive={paths[name]}" in container["args"] for name in ("metadata-0", "metadata-1"))
    run_scaled(api, objects, "shale", 2)
    assert upgrade(replicas=2, **values)
    with pytest.raises(AssertionError, match="--cascade=orphan"):
        upgrade(replicas=2)


@pytest.mark.parametrize("topology", [{}, {"gateways.enabled": True}, {"gateways.enabled": True, "meta.enabled": True}])
def test_only_the_pods_that_store_data_get_fast_drives(topology):
    objects = make(3, **topology, **{"fastDrives.count": 2, "fastDrives.size": "7Gi", "fastDrives.storageClass": "ssd"})
    claims = {
        (one["metadata"]["name"], claim["metadata"]["name"], claim["spec"]["resources"]["requests"]["storage"])
        for one in objects
        if one["kind"] == "StatefulSet"
        for claim in one["spec"]["volumeClaimTemplates"]
        if claim["spec"].get("storageClassName") == "ssd"
    }
    assert claims == {("shale", "fast-0", "7Gi"), ("shale", "fast-1", "7Gi")}
    for name, pod in pods_of(objects).items():
        container = pod["spec"]["containers"][0]
        paths = {mount["name"]: mount["mountPath"] for mount in container.get("volumeMounts", [])}
        given = [word for word in container["args"] if "fast" in word], paths.get("fast-0"), paths.get("fast-1")
        expected = ["--fast-drive=/fast/{0...1}/drive"], "/fast/0", "/fast/1"
        assert given == (expected if name == "shale" else ([], None, None)), name


def test_fast_drives_can_grow_but_are_never_dropped(api):
    values = {"replicas": 2, "fastDrives.count": 2}
    run_scaled(api, make(2, **{"fastDrives.count": 2}), "shale", 2)
    spec = {"resources": {"requests": {"storage": "100Gi"}}}
    api.put({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "fast-1-shale-0"}, "spec": spec})
    assert upgrade(**values)
    with pytest.raises(AssertionError, match=r'patch pvc [^\n]*fast-1-shale-0 [^\n]*"1Ti"'):
        upgrade(**values | {"fastDrives.size": "1Ti"})
    for _ in ("while the StatefulSet exists", "after it was deleted"):
        with pytest.raises(AssertionError, match="cannot reduce fastDrives.count to 1"):
            upgrade(**values | {"fastDrives.count": 1})
        api.documents.pop("/apis/apps/v1/namespaces/default/statefulsets/shale", None)


def run_with_drives(api, count, size):
    run_scaled(api, make(2, **{"drives.count": count, "drives.size": size}), "shale", 2)
    for pod in ("shale-0", "shale-1", "shale-meta-0"):
        volumes = [{"name": f"drive-{drive}"} for drive in range(count)]
        api.put({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": pod}, "spec": {"volumes": volumes}})
        for volume in volumes:
            claim = {
                "metadata": {"name": f"{volume['name']}-{pod}"},
                "spec": {"resources": {"requests": {"storage": size}}},
            }
            api.put({"apiVersion": "v1", "kind": "PersistentVolumeClaim"} | claim)


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (
            {"drives.size": "2Ti"},
            r'pvc drive-0-shale-0 drive-0-shale-1 drive-1-shale-0 drive-1-shale-1 -p .*"2Ti".*\n.*orphan',
        ),
        ({"drives.count": 3}, r"(?s)run\n\n.[^\n]*--cascade=orphan.*for pod in shale-0 shale-1; do"),
        ({"drives.storageClass": "fast"}, r"--cascade=orphan\n\nThen repeat this upgrade\n"),
        ({"metadataDrives.count": 2}, r"(?s)run\n\n.[^\n]*--cascade=orphan.*for pod in shale-0 shale-1; do"),
        ({"fastDrives.count": 2}, r"(?s)run\n\n.[^\n]*--cascade=orphan.*for pod in shale-0 shale-1; do"),
        ({"fastDrives.count": 63}, "more than 64 drives"),
        ({"drives.size": "1T"}, "cannot shrink; keep it with --set drives.size=1Ti"),
        ({"drives.count": 1}, "cannot reduce drives.count"),
        ({"drives.count": 3, "replicas": 1}, "cannot reduce replicas"),
    ],
)
def test_a_change_of_the_drives_fails_with_its_remedy(api, change, message):
    run_with_drives(api, 2, "1Ti")
    with pytest.raises(AssertionError, match=message):
        upgrade(**{"replicas": 2, "drives.count": 2, "drives.size": "1024Gi"} | change)


def test_drives_can_be_added_but_not_dropped_once_the_statefulset_is_deleted(api):
    run_with_drives(api, 2, "1Ti")
    assert upgrade(**{"replicas": 2, "drives.count": 2, "drives.size": "1024Gi"})
    del api.documents["/apis/apps/v1/namespaces/default/statefulsets/shale"]
    with pytest.raises(AssertionError, match="cannot reduce drives.count"):
        upgrade(replicas=2)
    values = RELEASE | {"replicas": 2, "drives.count": 3, "drives.size": "2Ti"}
    notes = call(HELM, "install", "shale", CHART, *CONNECTED, *settings(values)).partition("NOTES:")[2]
    assert "patch pvc drive-0-shale-0 " in notes and "for pod in shale-0 shale-1; do" in notes


@pytest.mark.parametrize("value", ["root.user", "root.password"])
def test_new_root_credentials_restart_every_pod(value):
    before, after = (pods_of(make(3, **APART, **CONTROLLER, **change)) for change in ({}, {value: "another-value"}))
    assert len(before) == 4 and all(before[name] != after[name] for name in before)


def install(api, **values):
    """A running release with generated secrets."""
    api.put({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "unrelated"}})
    objects = upgrade(existingSecret="", **values)
    for one in of_kind(objects, "Secret") + of_kind(objects, "StatefulSet"):
        api.put(one)
    return objects


def test_generated_credentials_restart_no_pod_at_the_next_upgrade(api):
    assert pods_of(install(api, **GATEWAYS)) == pods_of(upgrade(existingSecret="", **GATEWAYS))


def test_new_credentials_must_not_lock_out_the_hooks(api):
    protected = {"admin.requireCredentials": "true"}
    install(api, **protected)
    upgrade(existingSecret="", **protected)
    with pytest.raises(AssertionError, match="hooks would be locked out"):
        upgrade(existingSecret="", **protected, **{"root.password": "another-value"})


@pytest.mark.parametrize(
    "values",
    [
        {"existingSecret": "own", "root.password": "without-effect"},
        SECRETS | {"settings.SHALE_ROOT_PASSWORD": "another-value"},
        SECRETS | {"corsOrigins": "{https://a.example.org}", "extraEnv[0].name": "SHALE_CORS_ORIGIN"},
        SECRETS | GATEWAYS | {"trustedProxies": "{10.0.0.1}", "gateways.settings.SHALE_TRUSTED_PROXY": "10.0.0.2"},
    ],
)
def test_a_value_that_another_would_override_is_refused(values):
    assert "cannot use both" in refusal(values)


EVERYTHING = ALL | APART | MONITORING | CONTROLLER | CONSOLE | ROUTE | {"provision.content.buckets": "{uploads}"}
EVERYTHING |= {f"{name}.enabled": "true" for name in ("gcs", "webhdfs", "websites", "websites.ingress")}
EVERYTHING |= {"websites.domain": "example.org", "controller.namespaces": "{shop}"}


def immutable(objects):
    fields = ("selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates")
    workloads = of_kind(objects, "StatefulSet") + of_kind(objects, "Deployment")
    return {one["metadata"]["name"]: [one["spec"].get(field) for field in fields] for one in workloads}


def test_common_labels_and_annotations_reach_everything_but_immutable_fields():
    given = {"commonLabels.team": 7, r"commonLabels.app\.kubernetes\.io/component": "s3", "commonAnnotations.a": "b"}
    objects, plain = make(3, **EVERYTHING, **given, **{"podLabels.team": "own"}), make(3, **EVERYTHING)
    validate(objects)
    for one, before in zip(objects, plain, strict=True):
        labels = {"team": "7", "app.kubernetes.io/component": "s3"} | before["metadata"]["labels"]
        assert one["metadata"]["labels"] == labels
        assert one["metadata"]["annotations"] == {"a": "b"} | before["metadata"].get("annotations", {})
    assert {pod["metadata"]["labels"]["team"] for pod in pods_of(objects).values()} == {"own"}
    assert immutable(objects) == immutable(plain)


@pytest.mark.parametrize(
    ("version", "label", "tag"),
    [
        ("1.2.3+0123456789ab", "1.2.3", "1.2.3_0123456789ab"),
        (f"1.2.3-{'a' * 50}.{'b' * 5}.c", f"1.2.3-{'a' * 50}.{'b' * 5}", f"1.2.3-{'a' * 50}.{'b' * 5}.c"),
    ],
    ids=["digest", "long"],
)
def test_any_version_makes_valid_labels_and_tags(tmp_path, version, label, tag):
    call(HELM, "package", CHART, "--version", version, "--app-version", version, "--destination", tmp_path)
    text = call(HELM, "template", "shale", *tmp_path.glob("*.tgz"), *settings(SECRETS | EVERYTHING))
    objects = [one for one in yaml.safe_load_all(text) if one]
    for one in [*objects, *pods_of(objects).values()]:
        labels = one["metadata"]["labels"]
        assert all(re.fullmatch(r"[A-Za-z0-9]([-\w.]{0,61}[A-Za-z0-9])?", value) for value in labels.values())
        assert labels["app.kubernetes.io/version"] == label and f"shale-{label}".startswith(labels["helm.sh/chart"])
    assert container_of(objects, "shale")["image"] == f"shale:{tag}"


def test_the_released_chart_has_the_same_names_and_immutable_fields(tmp_path):
    if subprocess.run(["git", "-C", ROOT, "archive", "-o", tmp_path / "old.tgz", "d715903:deploy/helm"]).returncode:
        pytest.skip("this clone lacks the history")
    values = {"gateways": {"enabled": True}, "meta": {"enabled": True}, "controller": {"enabled": True}}
    old, new = (from_file(tmp_path, values, "store", chart) for chart in (tmp_path / "old.tgz", CHART))
    assert immutable(old) == immutable(new)
    assert [(one["kind"], one["metadata"]["name"]) for one in old] == [
        (one["kind"], one["metadata"]["name"]) for one in new
    ]


def test_the_name_can_be_chosen_but_not_changed(api):
    objects = make(3, **EVERYTHING, fullnameOverride="s3")
    named_by_chart = [one for one in objects if one["kind"] != "CustomResourceDefinition"]
    assert all(re.match(r"s3($|-)", one["metadata"]["name"]) for one in named_by_chart)
    assert ",s3-{0...2}.s3-hosts.default.svc:9100" in container_of(objects, "s3")["args"][1]
    run_scaled(api, make(4), "shale", 4)
    assert upgrade(fullnameOverride="shale") == upgrade()
    for value in ("nameOverride", "fullnameOverride"):
        with pytest.raises(AssertionError, match="empty volumes; keep the name with --set fullnameOverride=shale"):
            upgrade(**{value: "other"})


def test_every_container_gets_the_digest():
    digest = "sha256:" + "0" * 64
    for tag, image in (("", f"shale@{digest}"), ("next", f"shale:next@{digest}")):
        objects = make(3, **EVERYTHING, **{"image.digest": digest, "image.tag": tag})
        pods = [*pods_of(objects).values(), of_kind(objects, "Job")[0]["spec"]["template"]]
        assert {pod["spec"]["containers"][0]["image"] for pod in pods} == {image}


@pytest.mark.parametrize("prefix", ["", "console.", "gcs.", "webhdfs.", "websites."])
def test_each_service_can_be_exposed(prefix):
    spec = {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "loadBalancerIP": "192.0.2.1"}
    spec |= {"loadBalancerClass": "example.org/a", "clusterIP": "10.96.0.9"}
    given = spec | {"nodePort": 30900, "labels.a": "b", "loadBalancerSourceRanges": "{192.0.2.0/24}"}
    objects = make(3, **EVERYTHING, **{f"{prefix}service.{key}": value for key, value in given.items()})
    service = named(objects, "Service", f"shale-{prefix}".rstrip("-."))
    validate([service])
    assert (spec | {"loadBalancerSourceRanges": ["192.0.2.0/24"]}).items() <= service["spec"].items()
    assert (service["spec"]["ports"][0]["nodePort"], service["metadata"]["labels"]["a"]) == (30900, "b")
    assert f"set {prefix}service.type=NodePort" in refusal(SECRETS | EVERYTHING | {f"{prefix}service.nodePort": 30900})


def test_affinity_is_added_to_the_rule_that_keeps_pods_apart(tmp_path):
    required = "requiredDuringSchedulingIgnoredDuringExecution"
    nodes = {required: {"nodeSelectorTerms": [{"matchExpressions": [{"key": "disk", "operator": "Exists"}]}]}}
    away = {"topologyKey": "rack", "labelSelector": {"matchLabels": {"app": "database"}}}
    spread = {"maxSkew": 2, "topologyKey": "rack", "whenUnsatisfiable": "DoNotSchedule"}
    values = {"affinity": {"nodeAffinity": nodes, "podAntiAffinity": {required: [away]}}, "antiAffinity": "hard"}
    values |= {"topologySpreadConstraints": [spread], "provision": {"content": {"buckets": ["logs"]}}}
    values |= {name: {"enabled": True} for name in ("gateways", "meta", "controller")}
    values["meta"]["affinity"] = {"podAffinity": {required: [away]}}
    objects = from_file(tmp_path, values)
    validate(objects)
    pods = {name: pod["spec"] for name, pod in pods_of(objects).items()}
    own, given = pods["shale"]["affinity"]["podAntiAffinity"][required]
    assert given == away and selected(objects, own["labelSelector"]["matchLabels"]) == {"shale"}
    assert pods["shale"]["affinity"]["nodeAffinity"] == pods["shale-gateway"]["affinity"]["nodeAffinity"] == nodes
    assert required not in pods["shale-gateway"]["affinity"]["podAntiAffinity"]
    assert set(pods["shale-meta"]["affinity"]) == {"podAffinity", "podAntiAffinity"}
    check = of_kind(objects, "Job")[0]["spec"]["template"]["spec"]
    assert pods["shale-controller"]["affinity"] == check["affinity"] == {"nodeAffinity": nodes}
    for name in ("shale", "shale-meta", "shale-gateway"):
        (constraint,) = pods[name]["topologySpreadConstraints"]
        assert selected(objects, constraint.pop("labelSelector")["matchLabels"]) == {name} and constraint == spread


CLAIM = {"drives.existingClaim": "kept"}


def test_one_pod_can_use_an_existing_claim_and_keeps_it(api):
    objects = make(1, **CLAIM)
    validate(objects)
    spec = named(objects, "StatefulSet", "shale")["spec"]
    assert "volumeClaimTemplates" not in spec
    assert spec["template"]["spec"]["volumes"] == [{"name": "drive-0", "persistentVolumeClaim": {"claimName": "kept"}}]
    assert [name for name, pod in pods_of(make(1, **CLAIM, **APART)).items() if "kept" in str(pod)] == ["shale"]
    run_scaled(api, objects, "shale", 1)
    assert upgrade(replicas=1, **CLAIM)
    for claim in ("", "other"):
        with pytest.raises(AssertionError, match="keep it with --set drives.existingClaim=kept"):
            upgrade(replicas=1, **{"drives.existingClaim": claim})
    with pytest.raises(AssertionError, match="--cascade=orphan"):
        upgrade(replicas=1, **CLAIM, **{"metadataDrives.count": 2})
    run_scaled(api, make(1), "shale", 1)
    with pytest.raises(AssertionError, match="the data would not move"):
        upgrade(replicas=1, **CLAIM)


PROTECTED = {"serviceMonitor.enabled": "true", "admin.requireCredentials": "true"}


@pytest.mark.parametrize("secret", ["", "own-token"])
def test_prometheus_and_every_pod_get_the_same_token(secret):
    objects = make(3, **APART, **PROTECTED, **{"admin.metricsSecretName": secret})
    source = named(objects, "ServiceMonitor", "shale")["spec"]["endpoints"][0]["authorization"]["credentials"]
    assert source["name"] == (secret or "shale-metrics")
    for name in pods_of(objects):
        assert {"name": "SHALE_METRICS_TOKEN", "valueFrom": {"secretKeyRef": source}} in container_of(objects, name)[
            "env"
        ]
    assert len(of_kind(objects, "Secret")) == (1 if secret else 2)


def test_a_generated_token_is_kept_and_never_differs_between_renders(api):
    offline = list(
        yaml.safe_load_all(call(HELM, "template", "shale", CHART, *settings(PROTECTED | {"existingSecret": "own"})))
    )
    assert named(offline, "ServiceMonitor", "shale")["spec"]["endpoints"][0]["basicAuth"]["password"]["name"] == "own"
    assert not of_kind(offline, "Secret")
    api.put({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "own"}})
    first = upgrade(**PROTECTED)
    assert pods_of(upgrade(**PROTECTED)) != pods_of(first), "a new token must restart the pods"
    api.put(named(first, "Secret", "shale-metrics"))
    assert upgrade(**PROTECTED) == first


def test_monitoring_gets_its_labels_and_restarts_no_pod():
    values = {f"{name}.labels.release": "stack" for name in ("serviceMonitor", "prometheusRule", "grafanaDashboard")}
    values |= {"serviceMonitor.scrapeTimeout": "9s", "serviceMonitor.metricRelabelings[0].action": "drop"}
    objects = make(3, **MONITORING, **values, **{"grafanaDashboard.namespace": "grafana"})
    validate(objects)
    monitor, rules, dashboard = [
        of_kind(objects, kind)[0] for kind in ("ServiceMonitor", "PrometheusRule", "ConfigMap")
    ]
    assert {one["metadata"]["labels"]["release"] for one in (monitor, rules, dashboard)} == {"stack"}
    assert (dashboard["metadata"]["labels"]["grafana_dashboard"], dashboard["metadata"]["namespace"]) == (
        "1",
        "grafana",
    )
    assert monitor["spec"]["endpoints"] == [
        {"port": "admin", "interval": "30s", "scrapeTimeout": "9s", "metricRelabelings": [{"action": "drop"}]}
    ]
    assert pods_of(objects) == pods_of(make(3))


def alerts_of(document):
    return {rule["alert"]: rule for group in document["groups"] for rule in group["rules"]}


def test_every_alert_and_panel_is_installed_and_selects_only_this_release():
    def queries(dashboard):
        return [target["expr"] for panel in dashboard["panels"] for target in panel["targets"]]

    objects = make(3, **MONITORING)
    installed = alerts_of(named(objects, "PrometheusRule", "shale")["spec"])
    source = alerts_of(yaml.safe_load((CHART / "prometheus/alerts.yaml").read_text()))
    (text,) = named(objects, "ConfigMap", "shale-dashboard")["data"].values()
    panels = queries(json.loads(text))
    assert len(panels) == len(queries(json.loads((CHART / "grafana/shale.json").read_text())))
    assert list(installed) == list(source)
    for name, rule in source.items():
        labels = rule["labels"] | {"namespace": "default", "shale": "shale"}
        assert installed[name] == rule | {"expr": installed[name]["expr"], "labels": labels}
    for query in panels + [rule["expr"] for rule in installed.values()]:
        rest = re.sub(r'\w+\{namespace="default",service=~"shale-\(hosts\|meta\|gateway\)"[^{}]*\}', "", query)
        rest = re.sub(r"\b(by|on) \([^)]*\)|\w+\(|\[[^]]*\]", "", rest)
        assert set(re.findall(r"[a-z_]+", rest)) <= {"and", "or", "unless", "sum", "max", "min", "count"}, query
        assert "job" not in query


def test_alerts_and_their_groups_can_be_left_out():
    objects = make(3, **MONITORING, **{"prometheusRule.disabled": "{shale-details,ShaleErrors}"})
    spec = named(objects, "PrometheusRule", "shale")["spec"]
    assert [group["name"] for group in spec["groups"]] == ["shale"]
    assert "ShaleHostDown" in alerts_of(spec) and "ShaleErrors" not in alerts_of(spec)


def test_pods_with_data_start_without_failed_probes_or_restarts():
    objects = make(3, **APART)
    for name in pods_of(objects):
        assert ("startupProbe" in container_of(objects, name)) == (name != "shale-gateway")
        assert ("SHALE_WAIT_IF_REMOVED" in variables_of(objects, name)) == (name != "shale-gateway")
    for tag, can_wait in (("0.9.0", False), ("0.13.0", False), ("0.14.0", True), ("latest", True)):
        assert ("startupProbe" in container_of(make(3, **{"image.tag": tag}), "shale")) == can_wait
