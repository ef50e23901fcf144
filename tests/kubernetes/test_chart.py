"""The Helm chart, on a real API server."""
import contextlib
import pathlib
import re
import subprocess
import time

import pytest
import redis

from cluster import NAMESPACE, ControlPlane, Kubelet
from release import RELEASES
from rig import eventually

CHART = "packaging/kubernetes/chart"
PAGE = pathlib.Path("docs/operations/kubernetes.md")
REQUIRED = "--set region=eu-west --set secret=a-secret-of-enough-bytes"
SESSIONS = {f"session:{number}": b"in" for number in range(200)}
WRONG_PASSWORD = redis.AuthenticationError, redis.ResponseError  # The class depends on the version.


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        yield ControlPlane(tmp_path_factory.mktemp("plane"), stack)


def render(values, name="shop"):
    """Returns the manifests, or else Helm's error."""
    lines = [line for line in ("region: eu", "secret: a-secret-of-enough-bytes") if line[:7] not in values]
    done = subprocess.run(["helm", "template", name, CHART, "-f", "-"], input="\n".join([*lines, values]),
                          text=True, capture_output=True)
    return done.stdout or done.stderr


def remove(plane, release):
    plane.run(f"helm uninstall {release}")
    plane.run("kubectl delete pods --all --force")
    plane.run("kubectl delete nodes --all")


@pytest.mark.parametrize("values, name, remedy", [
    ("settings:\n  kept_keys:\n  - cart:", "kept_keys", '"map[cart:<nil>]"'),
    ("settings: {kept_keys: ['a,b']}", "kept_keys", "list its parts"), ("region: no", "region", '"false"'),
    ("settings: {cluster: 1.10}", "cluster", '"1.1"'), ("seeds: [us: 7400]", "seeds", "quotes"),
    ("password: 12345678", "password", ".data.password"), ("password: 0", "password", ".data.password"),
    ("otherPassword: 0123", "otherPassword", ".data.other-password"),
    ("secret: 123456789012345678901234", "secret", ".data.secret"),
    (r'secret: "a-secret-of-enough-bytes\nand-a-second-secret"', "needs password", ".data.password"),
    ("volumeSize: 4400M", "would not fit", "--cascade=orphan"), ("volumeSize: 20", "volumeSize", "string"),
    ('password: p\nsecret: "a-secret-of-enough-bytes\\nshort"', "secret", "16 bytes"),
    ('secret: "#a-secret-of-enough-bytes"', "secret", "comment"), (r'password: "\n"', "password", "blank"),
    ("extraVolumes: [name: data]", "extraVolumes", "another name"),
    ("image: {tag: new}", "image", "string"), ("podLabels: {tier: 1.10}", "podLabels", "string")])
def test_a_harmful_value_is_refused_with_a_remedy(values, name, remedy):
    error = render(values)
    assert "Error: " in error and name in error and remedy in error


@pytest.mark.parametrize("values, text", [
    ("enabled: true\nglobal: {any: 1}", 'storage: "8632Mi"'), ("volumeSize: 4.5GiB", 'storage: "4.5Gi"'),
    ("settings: {cluster: 20240101}", '"20240101"'), ("settings: {allow_flush: false}", 'value: "false"'),
    ("settings: {drain_timeout: 2m}", "Seconds: 204"), ("settings: {drain_timeout: 500ms}", "Seconds: 94"),
    ("settings: {max_total_buffer_bytes: 1GiB}", "8676Mi"),
    ("settings: {kept_keys: [$a, 7]}", '"$$a,7"'), (r'secret: "a-secret-of-enough-bytes\n"', "kind: Secret")])
def test_a_harmless_value_is_rendered(values, text):
    assert text in render(values)


def test_the_chart_guesses_no_list_that_changes_a_command_and_its_notes_give_the_lines():
    def notes(values):
        command = ["helm", "install", "shop", CHART, *REQUIRED.split(), "--dry-run=client", "-f", "-"]
        return subprocess.check_output(command, input=values, text=True).partition("NOTES:")[2]

    def lists(values):
        return set(re.findall(r"GEOLRU_(\w+)_KEYS", render(values)))

    lines = re.findall(r"(?m)^  \w+_keys: .*\n", notes(""))
    assert lists("") == {"KEPT"}
    assert lines == ['  database_keys: ["row:"]\n', '  session_keys: ["session:"]\n']
    restored = "settings:\n" + "".join(lines)
    assert lists(restored) == {"KEPT", "DATABASE", "SESSION"} and "_keys" not in notes(restored)


def test_fullname_override_replaces_the_release_name_everywhere():
    values = "seedService: {enabled: true}"
    assert render(f"{values}\nfullnameOverride: carts") == render(values, "carts") != render(values)


@pytest.mark.parametrize("name", ["1shop", "shop.eu", "s" * 53])
def test_a_release_name_must_suit_kubernetes(name):
    assert "would refuse the release name" in render("", name)


@pytest.mark.parametrize("flags, cause", [
    ("--set region=eu", "set secret"), ("--set secret=a-secret-of-enough-bytes", "set region"),
    (f"{REQUIRED} --set capacity=4096", "like 512MiB"),
    (f"{REQUIRED} --set settings.port=1", "settings.port"), (f"{REQUIRED} --set capcity=1GiB", "capcity")])
def test_a_mistake_in_the_values_is_named(flags, cause):
    assert cause in subprocess.run(["helm", "template", CHART, *flags.split()], text=True,
                                   capture_output=True).stderr


@pytest.mark.parametrize("values", [
    "otherPassword:", "otherPassword: ~", "otherPassword: false", "password:", "seeds: [us, null]",
    "settings: {zone: null}", "settings: {kept_keys: [null]}", "settings:"])
def test_a_blank_value_counts_as_unset(values):
    def rendered(text):
        return subprocess.check_output(["helm", "template", CHART, *REQUIRED.split(), "-f", "-"], input=text,
                                       text=True)

    def passwords(text):
        return [line for line in text.splitlines() if "password: " in line]

    assert passwords(rendered(values)) == passwords(rendered(""))
    assert "<nil>" not in rendered(values)


def test_pods_are_admitted_and_scheduled_without_zones(plane):
    for name in "xyz":
        plane.add_node(name, None)
    plane.run(f"helm install plain {CHART} {REQUIRED} -f -", document={
        "seedService": {"enabled": True}, "seeds": ["us", "ap"],
        "podLabels": {"team": "web", "app.kubernetes.io/name": "other"},
        "podAnnotations": {"prometheus.io/scrape": "false"},
        "extraVolumes": [{"name": "tls", "secret": {"secretName": "tls"}}],
        "extraVolumeMounts": [{"name": "tls", "mountPath": "/etc/tls"}]})
    eventually(lambda: len(plane.scheduled_pods()) == 3, "the scheduling")
    pod = plane.scheduled_pods()[0]
    assert pod["spec"]["containers"][0]["resources"]["limits"] == {"memory": "7524Mi"}
    assert pod["spec"]["containers"][0]["resources"]["requests"] == {"cpu": "1", "memory": "7524Mi"}
    assert pod["spec"]["containers"][0]["volumeMounts"][-1]["mountPath"] == "/etc/tls"
    assert pod["metadata"]["labels"]["team"] == "web"
    assert pod["metadata"]["annotations"] == {"prometheus.io/scrape": "false", "prometheus.io/port": "9121"}
    remove(plane, "plain")


def test_the_small_service_of_the_manual_requests_little_and_stays_within_that_when_full(plane):
    for name in "abc":
        plane.add_node(name, f"zone-{name}")
    values = plane.folder / "small.yaml"
    values.write_text(re.search(r"```yaml\n(capacity.*?)```", PAGE.read_text("utf-8"), re.S)[1])
    plane.run(f"helm install search {CHART} {REQUIRED} -f {values}")
    kubelet = Kubelet(plane, f"search-members.{NAMESPACE}.svc")
    eventually(kubelet.step, "three ready pods")
    pod = kubelet.pods["search-0"]
    assert pod.container["resources"] == {"requests": {"cpu": "100m", "memory": "488Mi"},
                                          "limits": {"memory": "1448Mi"}}
    eventually(lambda: pod.http("/status").startswith("OK: 3 members"), "one cluster")

    client = redis.Redis(pod.ip, password=plane.secret("search")["password"])
    assert b".svc/search?" in client.execute_command("GEOLRU.STATUS")
    for batch in range(500):
        client.mset({f"page:{batch}:{number}": bytes(10_000) for number in range(100)})
    for each in kubelet.pods.values():
        status = pathlib.Path(f"/proc/{each.process.pid}/status").read_text()
        assert 200 < int(re.search(r"VmHWM:\s*(\d+)", status)[1]) / 1024 < 488
        each.process.kill()
    remove(plane, "search")


def test_an_old_release_upgrades_grows_and_rotates_its_credentials_without_losing_a_session(plane):
    def upgrade(check=True, **values):
        return plane.run(f"helm upgrade aged {CHART} --reuse-values -f -", document=values, check=check)

    def addresses():
        return {pod.ip for pod in kubelet.pods.values() if pod.is_ready}

    def answers(word):
        """Returns how many ready members accept the password. Each of them must have all sessions."""
        count = 0
        for address in addresses():
            with redis.Redis(address, password=word) as client, contextlib.suppress(*WRONG_PASSWORD):
                assert client.mget(SESSIONS) == list(SESSIONS.values())
                count += 1
        return count

    def await_one_cluster():
        eventually(lambda: kubelet.pods["aged-0"].http("/status").startswith("OK: 3 members"), "one cluster")

    def roll(**values):
        old, deadline = addresses(), time.monotonic() + 600
        upgrade(**values)
        while not kubelet.step() or old & addresses():
            assert answers(password) == len(addresses()) >= 2 and time.monotonic() < deadline
            time.sleep(0.2)
        assert answers(password) == 3

    def rotate(**values):
        upgrade(**values)
        for pod in kubelet.pods.values():
            pod.refresh_volumes()

    def volume_size():
        claim, = plane.get("statefulset/aged")["spec"]["volumeClaimTemplates"]
        return claim["spec"]["resources"]["requests"]["storage"]

    release = RELEASES[0]
    release.prepare()
    for name in "klm":
        plane.add_node(name, f"zone-{name}")
    plane.run(f"helm install aged {release.source / CHART} {REQUIRED} --set capacity=292MiB,image=old")
    images = {"old": release.build / "server"}
    kubelet = Kubelet(plane, f"aged-members.{NAMESPACE}.svc", images, hurries=True)
    eventually(kubelet.step, "three ready pods")
    await_one_cluster()
    password = plane.secret("aged")["password"].decode()
    redis.Redis(addresses().pop(), password=password).mset(SESSIONS)
    roll(image="new")

    running, secrets = addresses(), ["a-secret-of-enough-bytes", "the-next-secret-of-the-members"]
    assert "needs password" in upgrade(secret="\n".join(secrets), check=False).stderr
    for lines in secrets, secrets[::-1], secrets[1:]:
        rotate(secret="\n".join(lines), password=password)
        assert answers(password) == 3
    rotate(otherPassword="fresh")
    eventually(lambda: answers("fresh") == answers(password) == 3, "both passwords")
    rotate(password="fresh", otherPassword="")
    eventually(lambda: answers(password) == 0, "the end of the old password")
    password = "fresh"
    assert kubelet.step() and addresses() == running

    # The new pods know only the new secret, so they can join only if the running pods have read it.
    roll(capacity="512MiB")
    await_one_cluster()
    assert "of 512.0 MiB" in kubelet.pods["aged-0"].http("/status") and volume_size() == "1Gi"

    assert "would not fit" in upgrade(capacity="1GiB", check=False).stderr
    assert "set it to 1Gi" in upgrade(volumeSize="3Gi", check=False).stderr
    running = addresses()
    plane.run("kubectl delete statefulset aged --cascade=orphan")
    upgrade(volumeSize="3Gi")
    eventually(lambda: plane.get("statefulset/aged")["status"].get("updatedReplicas") == 3, "the adoption")
    assert kubelet.step() and addresses() == running and answers(password) == 3 and volume_size() == "3Gi"
    remove(plane, "aged")


def test_a_rolling_update_behind_old_dns_keeps_sessions_and_locks(plane):
    for name in "abc":
        plane.add_node(name, f"zone-{name}")
    plane.run(f"helm install shop {CHART} {REQUIRED} --set capacity=64MiB")
    kubelet = Kubelet(plane, f"shop-members.{NAMESPACE}.svc")
    eventually(kubelet.step, "three ready pods")
    password = plane.secret("shop")["password"]

    def clients():
        return [redis.Redis(pod.ip, password=password) for pod in kubelet.pods.values() if pod.is_ready]

    def status():
        return kubelet.pods["shop-0"].http("/status")

    def evicts(name):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        path = f"/api/v1/namespaces/{NAMESPACE}/pods/{name}/eviction"
        return plane.run(f"kubectl create --raw {path} -f -", document=eviction, check=False).returncode == 0

    eventually(lambda: status().startswith("OK: 3 members"), "one cluster")
    assert all(f"zone-{name}" in status() for name in "abc")
    url = b"geolru://shop-members.cache.svc/shop?region=eu-west"
    assert url in clients()[0].execute_command("GEOLRU.STATUS")
    assert "geolru_server_clients" in kubelet.pods["shop-0"].http("/metrics")
    clients()[0].mset(SESSIONS)

    kubelet.dns_seconds, old = 30, {pod.ip for pod in kubelet.pods.values()}
    plane.run(f"helm upgrade shop {CHART} --reuse-values --set settings.log_level=debug")
    deadline = time.monotonic() + 600
    while not kubelet.step() or old & {pod.ip for pod in kubelet.pods.values()}:
        lock = f"lock:{time.monotonic()}"
        assert sum(bool(client.set(lock, 1, nx=True)) for client in clients()) == 1
        assert all(client.mget(SESSIONS) == list(SESSIONS.values()) for client in clients())
        assert len(clients()) >= 2 and time.monotonic() < deadline
        time.sleep(0.5)
    assert all(client.mget(SESSIONS) == list(SESSIONS.values()) for client in clients())

    eventually(lambda: evicts("shop-0"), "the first eviction")
    assert not evicts("shop-1")
