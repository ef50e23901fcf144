"""The Helm chart, on a real API server."""
import contextlib
import subprocess
import time

import pytest
import redis

from cluster import NAMESPACE, ControlPlane, Kubelet
from rig import eventually

CHART = "packaging/kubernetes/chart"
REQUIRED = "--set region=eu-west --set secret=a-secret-of-enough-bytes"
SESSIONS = {f"session:{number}": b"in" for number in range(200)}


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        yield ControlPlane(tmp_path_factory.mktemp("plane"), stack)


@pytest.mark.parametrize("flags, cause", [
    ("--set region=eu", "set secret"), ("--set secret=a-secret-of-enough-bytes", "set region"),
    (f"{REQUIRED} --set capacity=4096", "like 512MiB"),
    (f"{REQUIRED} --set settings.port=1", "settings.port"), (f"{REQUIRED} --set capcity=1GiB", "capcity")])
def test_a_mistake_in_the_values_is_named(flags, cause):
    assert cause in subprocess.run(["helm", "template", CHART, *flags.split()], text=True,
                                   capture_output=True).stderr


@pytest.mark.parametrize("values", [
    "otherPassword:", "otherPassword: ~", "otherPassword: false", "password:", "seeds: [us, null]",
    "settings: {zone: null}", "settings: {kept_keys: [null]}"])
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
    plane.run(f"helm install plain {CHART} {REQUIRED} --set seedService.enabled=true --set seeds={{us,ap}}")
    eventually(lambda: len(plane.scheduled_pods()) == 3, "the scheduling")
    assert plane.scheduled_pods()[0]["spec"]["containers"][0]["resources"]["limits"] == {"memory": "7524Mi"}
    plane.run("helm uninstall plain")
    plane.run("kubectl delete pods --all --force")
    plane.run("kubectl delete nodes --all")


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
