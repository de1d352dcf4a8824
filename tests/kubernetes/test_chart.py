"""What the Helm chart makes: valid, as restricted as the strictest standard for pods, the same as the plain files."""

import base64
import shutil
import subprocess

import kubernetes_validate
import pytest
import yaml
from chart import CHART, HELM, ROOT, call, settings

FOREIGN = {"ServiceMonitor"}  # of the Prometheus operator
ALL = {"serviceMonitor.enabled": "true", "ingress.enabled": "true", "tls.secretName": "certificate", "drives.count": 2}
ALL |= {"admin.tlsSecretName": "admin-certificate", "admin.requireCredentials": "true"}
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
    ("values", "workload"), [({}, "shale"), (APART, "shale"), (APART, "shale-meta"), (APART, "shale-gateway")]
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
    (secret,) = of_kind(objects, "Secret")
    data = {key: base64.b64decode(value).decode() for key, value in secret["data"].items()}
    assert [data[key] for key in ("root-user", "root-password", "cluster-secret")] == list(SECRETS.values())


def test_prometheus_is_told_how_to_reach_a_protected_admin_port():
    (monitor,) = of_kind(make(3, **ALL), "ServiceMonitor")
    (endpoint,) = monitor["spec"]["endpoints"]
    assert (endpoint["scheme"], endpoint["tlsConfig"]["ca"]["secret"]["name"]) == ("https", "admin-certificate")
    assert endpoint["basicAuth"]["password"] == {"name": "shale", "key": "root-password"}


def test_pods_are_told_their_zone_and_rack():
    def location(**values):
        (workload,) = of_kind(make(3, **values), "StatefulSet")
        variables = workload["spec"]["template"]["spec"]["containers"][0]["env"]
        found = [one for one in variables if one["name"] in ("SHALE_ZONE", "SHALE_RACK")]
        return [(one["name"], one.get("value") or one["valueFrom"]["fieldRef"]["fieldPath"]) for one in found]

    zone = ("SHALE_ZONE", "metadata.labels['topology.kubernetes.io/zone']")
    assert location() == [zone]
    assert location(nodeAsRack="true") == [zone, ("SHALE_RACK", "spec.nodeName")]
    assert location(**{"settings.SHALE_ZONE": "east"}) == [("SHALE_ZONE", "east")]
    assert "cannot use both" in refusal(SECRETS | {"nodeAsRack": "true", "settings.SHALE_RACK": "one"})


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


def test_the_plain_files_are_the_charts():
    values = settings({"replicas": 4, "existingSecret": "shale"})  # which is the user's
    made = call(HELM, "template", "shale", CHART, "--kube-version", "1.31.0", *values)
    kept = (ROOT / "deploy/kubernetes.yaml").read_text()

    def lines(text):  # releases of helm differ in empty ones
        return [line for line in text.splitlines() if line.strip()]

    assert lines(kept)[-len(lines(made)) :] == lines(made)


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


def test_gateways_can_be_added_to_the_values_of_an_earlier_chart(tmp_path):
    """`helm upgrade --reuse-values` does not supply the defaults that are newer than the release."""
    chart = shutil.copytree(CHART, tmp_path / "shale")
    values = yaml.safe_load((chart / "values.yaml").read_text())
    del values["gateways"], values["meta"]
    (chart / "values.yaml").write_text(yaml.safe_dump(values))
    for added in ({}, GATEWAYS, APART):
        flags = settings(SECRETS | added)
        assert call(HELM, "template", "shale", chart, *flags) == call(HELM, "template", "shale", CHART, *flags)
