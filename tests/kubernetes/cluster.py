"""A Kubernetes control plane without a kubelet, and plain processes that stand in for its pods."""
import base64
import itertools
import json
import os
import re
import shutil
import subprocess
import time
import urllib.request

from rig import eventually

NAMESPACE = "cache"
_addresses = itertools.count(2)


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


class ControlPlane:
    """Runs etcd, the API server, the controllers and the scheduler. `stack` ends them."""

    def __init__(self, folder, stack):
        self.folder, self.stack = folder, stack
        shell("ip link set lo up; ip link add hub type bridge; ip addr add 192.0.2.1/24 dev hub; "
              f"ip link set hub up; openssl genrsa -out {folder}/key 2048")
        (folder / "tokens").write_text("token,admin,admin,system:masters\n")
        self.config = folder / "kubeconfig"
        self.config.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "it",
            "users": [{"name": "it", "user": {"token": "token"}}],
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it", "namespace": NAMESPACE}}],
            "clusters": [{"name": "it", "cluster": {"server": "https://127.0.0.1:6443",
                                                    "insecure-skip-tls-verify": True}}]}))
        self.start(f"etcd --data-dir {folder}/etcd --unsafe-no-fsync")
        self.start(f"kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 "
                   f"--advertise-address 192.0.2.1 --cert-dir {folder} --token-auth-file {folder}/tokens "
                   f"--service-account-issuer test --service-account-key-file {folder}/key "
                   f"--service-account-signing-key-file {folder}/key --service-cluster-ip-range 10.0.0.0/24 "
                   "--feature-gates PodTopologyLabelsAdmission=true")
        eventually(lambda: self.run("kubectl get --raw /readyz", check=False).stdout == "ok", "the start")
        common = f"--kubeconfig {self.config} --secure-port 0 --leader-elect=false"
        self.start(f"kube-controller-manager {common} "
                   "--controllers statefulset,disruption,serviceaccount,persistentvolume-binder,"
                   "garbagecollector")
        self.start(f"kube-scheduler {common}")
        self.create({"kind": "Namespace", "metadata": {
            "name": NAMESPACE, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})

    def start(self, command):
        with open(self.folder / f"{command.split()[0]}.log", "w") as log:
            process = subprocess.Popen(command.split(), stdout=log, stderr=log)
        self.stack.callback(lambda: (process.kill(), process.wait()))

    def run(self, command, *words, document=None, check=True):
        done = subprocess.run([*command.split(), *words], input=json.dumps(document), text=True, timeout=120,
                              capture_output=True,
                              env={**os.environ, "KUBECONFIG": str(self.config), "HOME": str(self.folder)})
        assert not check or done.returncode == 0, done.stderr
        return done

    def create(self, document):
        self.run("kubectl create -f -", document={"apiVersion": "v1", **document})

    def get(self, what):
        return json.loads(self.run(f"kubectl get -o json {what}").stdout)

    def add_node(self, name, zone):
        """Adds a node, and a volume for one pod."""
        room = {"cpu": "8", "memory": "32Gi", "pods": "10"}
        labels = {"kubernetes.io/hostname": name, **({"topology.kubernetes.io/zone": zone} if zone else {})}
        self.create({"kind": "Node", "metadata": {"name": name, "labels": labels},
                     "status": {"capacity": room, "allocatable": room}})
        self.run(f"kubectl taint node {name} node.kubernetes.io/not-ready-")
        self.create({"kind": "PersistentVolume", "metadata": {"name": name}, "spec": {
            "capacity": {"storage": "99Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/no"}}})

    def scheduled_pods(self):
        return [pod for pod in self.get("pods")["items"] if "nodeName" in pod["spec"]]

    def secret(self, name):
        data = self.get(f"secret/{name}")["data"]
        return {key: base64.b64decode(value or "") for key, value in data.items()}


class Pod:
    """Runs a pod's container as its user, with a new address, a read-only root and `hosts` as its DNS."""

    def __init__(self, plane, pod, hosts, images):
        self.plane, self.name, self.spec = plane, pod["metadata"]["name"], pod["spec"]
        self.container, = self.spec["containers"]
        number = next(_addresses)
        self.ip, self.is_ready = f"192.0.2.{number}", False
        fields = {"status.podIP": self.ip, "metadata.name": self.name,
                  **{f"metadata.labels['{key}']": value for key, value in pod["metadata"]["labels"].items()}}
        variables = {}
        for each in self.container["env"]:
            text = re.sub(r"\$\((\w+)\)", lambda name: variables[name[1]], each.get("value", ""))
            field = each.get("valueFrom", {}).get("fieldRef", {}).get("fieldPath")
            variables[each["name"]] = fields.get(field, text)
        security = self.spec["securityContext"]
        program = shutil.which(self.container["command"][0], path=images.get(self.container["image"]))
        script = f"""
            ip link set lo up; ip link add eth0 type veth peer name pod{number} netns {os.getpid()}
            ip addr add {self.ip}/24 dev eth0; ip link set eth0 up
            nsenter -t {os.getpid()} -n ip link set pod{number} master hub up
            mount -t tmpfs none /var/lib; mkdir /var/lib/bin /var/lib/etc
            cp {program} /var/lib/bin
            cp -a /etc/ld.so.cache /var/lib/etc; mount --bind /var/lib/etc /etc
            echo 'hosts: files' >/etc/nsswitch.conf; echo 'multi on' >/etc/host.conf
            touch /etc/hosts; mount --bind {hosts} /etc/hosts
            {"; ".join(self.mount(each, security["fsGroup"]) for each in self.container["volumeMounts"])}
            for path in / /etc /var/lib; do mount -o remount,bind,ro $path; done
            PATH=/var/lib/bin:$PATH exec setpriv --reuid {security["runAsUser"]} \\
              --regid {security["runAsGroup"]} --clear-groups --no-new-privs "$@" """
        with open(plane.folder / f"{self.name}.log", "a") as log:
            self.process = subprocess.Popen(
                ["unshare", "--net", "--mount", "sh", "-ec", script, "-", *self.container["command"]],
                env={**variables, "PATH": "/usr/bin:/usr/sbin"}, stderr=log)
        plane.stack.callback(lambda: (self.process.kill(), self.process.wait()))
        eventually(lambda: self.passes("startupProbe"), f"the startup probe of {self.name}")

    def mount(self, wanted, group):
        volume = next(each for each in self.spec["volumes"] if each["name"] == wanted["name"])
        folder = self.plane.folder / f"{self.name}-{volume['name']}"
        folder.mkdir(exist_ok=True)
        os.chown(folder, 0, group)
        folder.chmod(0o2770)
        if secret := volume.get("secret"):
            for key, value in self.plane.secret(secret["secretName"]).items():
                (folder / "next").write_bytes(value)
                (folder / "next").chmod(secret["defaultMode"])
                (folder / "next").replace(folder / key)
        return f"mkdir {wanted['mountPath']}; mount --bind {folder} {wanted['mountPath']}"

    def refresh_volumes(self):
        for each in self.container["volumeMounts"]:
            self.mount(each, self.spec["securityContext"]["fsGroup"])

    def http(self, path, port="metrics"):
        number = next(each["containerPort"] for each in self.container["ports"] if each["name"] == port)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            return opener.open(f"http://{self.ip}:{number}{path}", timeout=5).read().decode()
        except OSError:
            return None

    def passes(self, probe):
        request = self.container[probe]["httpGet"]
        return self.http(request["path"], request["port"]) is not None

    def probe(self, hurries):
        assert self.passes("livenessProbe")
        if not self.is_ready and self.passes("readinessProbe"):
            self.is_ready = True
            since = time.strftime("%FT%TZ", time.gmtime(time.time() - (3600 if hurries else 0)))
            status = {"phase": "Running", "podIP": self.ip,
                      "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": since}]}
            self.plane.run(f"kubectl patch pod {self.name} --subresource status --type merge -p",
                           json.dumps({"status": status}))

    def stop(self, hurries):
        if not hurries:
            subprocess.run(self.container["lifecycle"]["preStop"]["exec"]["command"], check=True)
        self.process.terminate()
        assert self.process.wait(self.spec["terminationGracePeriodSeconds"]) == 0
        self.plane.run(f"kubectl delete pod {self.name} --force")


class Kubelet:
    """Starts and stops the scheduled pods. Its DNS names them all, and is refreshed every `dns_seconds`.

    `images` maps an image to the folder of its program, which is otherwise on the PATH. A kubelet that
    `hurries` skips the pauses of preStop and minReadySeconds.
    """

    def __init__(self, plane, service, images=None, hurries=False):
        self.images, self.hurries = images or {}, hurries
        self.plane, self.service, self.pods = plane, service, {}
        self.hosts, self.dns_seconds, self.published_at = plane.folder / "hosts", 0, 0
        self.hosts.touch()

    def step(self):
        for pod in self.plane.scheduled_pods():
            name = pod["metadata"]["name"]
            if "deletionTimestamp" in pod["metadata"]:
                self.pods.pop(name).stop(self.hurries)
            elif name not in self.pods:
                self.pods[name] = Pod(self.plane, pod, self.hosts, self.images)
            else:
                self.pods[name].probe(self.hurries)
        if time.monotonic() >= self.published_at + self.dns_seconds:
            self.published_at = time.monotonic()
            with open(self.hosts, "r+") as hosts:
                hosts.write("".join(f"{pod.ip} {self.service}\n" for pod in self.pods.values()).ljust(999))
        return len(self.pods) == 3 and all(pod.is_ready for pod in self.pods.values())
