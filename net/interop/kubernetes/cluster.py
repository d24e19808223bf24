"""A real Kubernetes without Docker: the control plane on loopback, or with a kubelet in private namespaces.

A kubelet changes kernel settings and cgroups, so it runs only in the user, network, mount, PID, UTS and IPC namespaces that
`KubernetesWithPods` creates. They have no route to the machine's network, and end with their first process.
"""

import glob
import hashlib
import io
import json
import os
import shutil
import subprocess
import tarfile
import tempfile
import time
from typing import Any, Callable, Optional, Sequence

from servers import conda
from support import ROOT, SECONDS_MAX

from check import AT_EXIT, Skip
from harness.broker import free_port

#: The user of the machine that is root in the namespaces.
FIRST_USER = 200_000
#: The address of the node, of the Pods' gateway and of their DNS server.
BRIDGE = "10.88.0.1"
#: The address of the Service `kubernetes`. There is no kube-proxy, so the API server itself listens there.
API_SERVICE = "10.96.0.1"
CNI_PLUGINS = "/usr/lib/cni"


class Kubernetes:
    """etcd, the API server, the controller manager and the scheduler. Pods stay Pending."""

    def __init__(self) -> None:
        prefix = conda("kubernetes", "kubernetes-server=1.34", "kubernetes-client=1.34", "kubernetes-helm", "etcd")
        self.directory = tempfile.mkdtemp(prefix="klamm-kubernetes-")
        self.kubeconfig = os.path.join(self.directory, "kubeconfig")
        self.variables = {"PATH": f"{prefix}/bin:{os.environ['PATH']}", "HOME": self.directory, "KUBECONFIG": self.kubeconfig}
        self.processes: list["subprocess.Popen[bytes]"] = []
        #: What precedes every command.
        self.enter: list[str] = []
        AT_EXIT.callback(self.remove)
        self.start_all()

    def start_all(self) -> None:
        """Starts the components."""
        self.start_control_plane("127.0.0.1", free_port(), "127.96.0.0/24")

    def start_control_plane(self, address: str, port: int, services: str) -> None:
        """Starts the control plane, and waits until Pods can be created."""
        etcd, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        self.run("openssl", "genrsa", "-out", "sa.key", "2048")
        self.write("tokens", "test,admin,1,system:masters\n")
        self.start("etcd", "etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}", f"--listen-peer-urls={peer}",
                   "--unsafe-no-fsync")
        self.start("apiserver", "kube-apiserver", f"--etcd-servers={etcd}", f"--bind-address={address}", f"--advertise-address={address}",
                   f"--secure-port={port}", "--endpoint-reconciler-type=none", "--cert-dir=.", "--token-auth-file=tokens",
                   "--authorization-mode=RBAC", f"--service-cluster-ip-range={services}", "--service-account-key-file=sa.key",
                   "--service-account-signing-key-file=sa.key", f"--service-account-issuer=https://{address}")
        authority = os.path.join(self.directory, "apiserver.crt")
        self.write("kubeconfig", {
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://{address}:{port}", "certificate-authority": authority}}],
            "users": [{"name": "test", "user": {"token": "test"}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]})
        self.wait(lambda: self.succeeds("kubectl", "get", "--raw", "/readyz"), "the API server is ready")
        alone = [f"--kubeconfig={self.kubeconfig}", "--secure-port=0", "--leader-elect=false"]
        self.start("controller-manager", "kube-controller-manager", *alone, "--service-account-private-key-file=sa.key",
                   f"--root-ca-file={authority}")
        self.start("scheduler", "kube-scheduler", *alone)
        self.wait(lambda: self.get("serviceaccount", "default"), "the controller manager has started")

    def write(self, name: str, content: Any) -> str:
        """Writes text, or any other value as JSON, into the working directory, and returns the path."""
        path = os.path.join(self.directory, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as file:
            file.write(content if isinstance(content, str) else json.dumps(content))
        return path

    def adopt(self, path: str) -> str:
        """A copy of a file or directory that commands can read also in the namespaces."""
        copy = os.path.join(self.directory, "files", os.path.basename(path))
        os.makedirs(os.path.dirname(copy), exist_ok=True)
        return str(shutil.copytree(path, copy, dirs_exist_ok=True) if os.path.isdir(path) else shutil.copy(path, copy))

    def start(self, name: str, *command: str) -> "subprocess.Popen[bytes]":
        """Starts a program that runs until the cluster is removed. `log(name)` is its output."""
        with open(os.path.join(self.directory, f"{name}.log"), "ab") as log:
            self.processes.append(subprocess.Popen([*self.enter, *command], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                                   cwd=self.directory, env=self.variables))
        return self.processes[-1]

    def log(self, name: str) -> str:
        """The output of a program so far."""
        with open(os.path.join(self.directory, f"{name}.log"), encoding="utf-8", errors="replace") as file:
            return file.read()

    def run(self, *command: str, text: str = "", code: Optional[int] = 0) -> "subprocess.CompletedProcess[str]":
        """Runs a command with `text` as its input. Fails unless it has the exit code; None accepts any."""
        done = subprocess.run([*self.enter, *command], input=text, capture_output=True, encoding="utf-8", errors="replace",
                              timeout=10 * SECONDS_MAX, check=False, cwd=self.directory, env=self.variables)
        if code is not None and done.returncode != code:
            raise AssertionError(f"{' '.join(command)} ended with {done.returncode}, not {code}: {done.stderr[-2000:]}")
        return done

    def succeeds(self, *command: str) -> bool:
        """Whether a command exits with 0."""
        return self.run(*command, code=None).returncode == 0

    def kubectl(self, *arguments: str, text: str = "") -> str:
        """The output of kubectl."""
        return self.run("kubectl", *arguments, text=text).stdout

    def apply(self, resource: Any, *arguments: str) -> None:
        """Applies YAML text, or a dictionary."""
        self.kubectl("apply", "-f", "-", *arguments, text=resource if isinstance(resource, str) else json.dumps(resource))

    def get(self, *arguments: str) -> Any:
        """What `kubectl get` returns, or None if it does not exist."""
        return json.loads(self.kubectl("get", *arguments, "--ignore-not-found", "-o", "json") or "null")

    def wait(self, condition: Callable[[], Any], what: str, seconds: float = 3 * SECONDS_MAX) -> Any:
        """Waits for a true value, and returns it. It polls slowly, because each kubectl is a process."""
        limit = time.monotonic() + seconds
        while not (value := condition()):
            if time.monotonic() > limit:
                raise AssertionError(f"timed out waiting until {what}")
            time.sleep(1.5)
        return value

    def remove(self) -> None:
        """Kills all its processes, and deletes its files."""
        while self.processes:
            process = self.processes.pop()
            process.kill()
            process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def __enter__(self) -> Any:
        return self

    def __exit__(self, *_: object) -> None:
        self.remove()


class KubernetesWithPods(Kubernetes):
    """The control plane and one node. `run` and `start` execute in its namespaces, where the Pods' addresses are reachable."""

    def start_all(self) -> None:
        missing = [name for name in ("containerd", "runc", "busybox", "nsenter", "ip") if not shutil.which(name)]
        if missing or not os.path.isdir(CNI_PLUGINS) or os.geteuid() != 0:
            raise Skip("Pods need root, and Debian's containerd, runc, containernetworking-plugins, busybox-static and iproute2")
        self.socket = os.path.join(self.directory, "containerd.sock")
        self.create_namespaces()
        self.start_control_plane(API_SERVICE, 443, "10.96.0.0/24")
        self.start_containerd()
        self.start("kubelet", "kubelet", f"--kubeconfig={self.kubeconfig}", f"--node-ip={BRIDGE}", "--root-dir=/var/lib/kubelet",
                   "--config=" + self.write("kubelet.json", {
                       "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "address": "127.0.0.1",
                       "containerRuntimeEndpoint": f"unix://{self.socket}", "featureGates": {"KubeletInUserNamespace": True},
                       "enforceNodeAllocatable": [], "resolvConf": "", "clusterDNS": [BRIDGE], "clusterDomain": "cluster.local",
                       "cgroupsPerQOS": False, "failSwapOn": False, "makeIPTablesUtilChains": False, "evictionHard": {"nodefs.available": "0%"},
                       "localStorageCapacityIsolation": False, "imageGCHighThresholdPercent": 100}))
        self.wait(lambda: self.succeeds("kubectl", "wait", "node/node", "--for=condition=Ready", "--timeout=10s"), "the node is ready")

    def create_namespaces(self) -> None:
        """Starts the first process of the namespaces, and prepares their network and file systems."""
        os.chown(self.directory, FIRST_USER, FIRST_USER)
        inside = "read -r _ && exec setpriv --reuid 0 --regid 0 --clear-groups unshare -nmuipf --kill-child --mount-proc sleep infinity"
        first = subprocess.Popen(["unshare", "-U", "--keep-caps", "sh", "-c", inside], stdin=subprocess.PIPE, cwd=self.directory)
        self.processes.append(first)
        self.wait(lambda: os.readlink(f"/proc/{first.pid}/ns/user") != os.readlink("/proc/self/ns/user"), "the user namespace exists")
        for name in ("uid_map", "gid_map"):
            with open(f"/proc/{first.pid}/{name}", "w", encoding="ascii") as file:
                file.write(f"0 {FIRST_USER} 65536\n")
        assert first.stdin is not None
        first.stdin.write(b"\n")
        first.stdin.close()
        self.init = self.wait(lambda: self.run("pgrep", "-P", str(first.pid), "-x", "sleep", code=None).stdout.strip(), "the namespaces exist")
        self.enter = ["nsenter", "-t", self.init, "-U", "-n", "-m", "-u", "-i", "-p", f"--wdns={self.directory}"]
        self.run("sh", "-ec", f"""
            hostname node; mount --make-rshared /
            for directory in /run /var/lib /var/log; do mount -t tmpfs tmpfs $directory; done
            ip link set lo up; ip address add {API_SERVICE}/32 dev lo
            ip link add pods address 02:00:00:00:00:01 type bridge; ip address add {BRIDGE}/24 dev pods; ip link set pods up""")

    def start_containerd(self) -> None:
        """Starts the container runtime, with an image for the Pods' sandboxes."""
        addresses = {"type": "host-local", "subnet": "10.88.0.0/24", "gateway": BRIDGE, "routes": [{"dst": "0.0.0.0/0"}]}
        network = self.write("cni/pods.conflist", {"cniVersion": "1.0.0", "name": "pods", "plugins": [
            {"type": "bridge", "bridge": "pods", "isGateway": True, "ipam": addresses}]})
        self.start("containerd", "containerd", "--config", self.write("containerd.toml", f"""
            version = 2
            root = "{self.directory}/containerd"
            grpc.address = "{self.socket}"
            [plugins."io.containerd.grpc.v1.cri"]
            disable_cgroup = true
            disable_apparmor = true
            disable_hugetlb_controller = true
            restrict_oom_score_adj = true
            sandbox_image = "localhost/pause:1"
            containerd.snapshotter = "native"
            cni = {{ bin_dir = "{CNI_PLUGINS}", conf_dir = "{os.path.dirname(network)}" }}"""))
        self.wait(lambda: self.succeeds("ctr", "-a", self.socket, "version"), "containerd answers")
        with tempfile.TemporaryDirectory() as root:
            shutil.copy(str(shutil.which("busybox")), root)
            self.import_image(["localhost/pause:1"], root, {"Entrypoint": ["/busybox", "sleep", "2147483647"]})

    def load_klamm(self, binary: str, *names: str) -> None:
        """Imports Klamm's image with this binary. Names look like `localhost/klamm:1`, and need `imagePullPolicy: Never`."""
        with tempfile.TemporaryDirectory() as root:
            subprocess.run([os.path.join(ROOT, "image", "root"), binary, root], check=True)
            variables = ["PATH=/usr/bin:/bin:/opt/kafka/bin", "KLAMM_HEALTH_SOCKET=/dev/shm/klamm-health", "KAFKA_LOG_DIRS=/var/lib/klamm"]
            self.import_image(names, root, {"Env": variables, "User": "1000:1000", "WorkingDir": "/var/lib/klamm",
                                            "Entrypoint": ["/usr/bin/entrypoint"], "Cmd": ["serve", "--config-from-env"]})

    def import_image(self, names: Sequence[str], root: str, config: dict[str, Any]) -> None:
        """Imports an image whose only layer is a directory."""
        os.chmod(root, 0o755)
        layer = io.BytesIO()
        with tarfile.open(fileobj=layer, mode="w") as archive:
            archive.add(root, ".")
        layers = {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer.getbuffer()).hexdigest()}"]}
        architecture = {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]
        files = {"layer.tar": layer.getvalue(),
                 "config.json": json.dumps({"architecture": architecture, "os": "linux", "config": config, "rootfs": layers}).encode(),
                 "manifest.json": json.dumps([{"Config": "config.json", "RepoTags": names, "Layers": ["layer.tar"]}]).encode()}
        path = os.path.join(self.directory, "image.tar")
        with tarfile.open(path, "w") as archive:
            for name, content in files.items():
                entry = tarfile.TarInfo(name)
                entry.size = len(content)
                archive.addfile(entry, io.BytesIO(content))
        self.run("ctr", "-a", self.socket, "-n", "k8s.io", "images", "import", "--snapshotter", "native", path)
        os.remove(path)

    def pod_log(self, name: str, namespace: str = "default") -> str:
        """The output of all containers of a Pod. `kubectl logs` does not work here."""
        logs = sorted(glob.glob(f"/proc/{self.init}/root/var/log/pods/{namespace}_{name}_*/*/*.log"))
        return subprocess.run(["cat", "/dev/null", *logs], capture_output=True, encoding="utf-8", errors="replace", check=False).stdout
