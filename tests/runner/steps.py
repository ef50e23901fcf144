"""The steps of tests/run, and the jobs of each."""
import dataclasses
import datetime
import functools
import glob
import hashlib
import os
import pathlib
import re
from collections.abc import Callable

from builds import Folder
from scheduler import Job, Load, as_one_test, as_preparation, by_last_line

SERVER = ("server/geolru-server", "tests/service/librouting.so", "tests/service/libturns.so")


class Plan:
    """Collects the jobs of the wanted steps. A job that several steps need belongs to the first."""

    def __init__(self) -> None:
        self.jobs: list[Job] = []
        self.step = ""
        self.folder = functools.cache(lambda name: Folder(name, self.add))
        self._installing: list[Job] = []

    @property
    def seed(self) -> int:
        return int(os.environ.get("GEOLRU_TEST_SEED") or first_seed(STEPS[self.step].group == "nightly"))

    def add(self, job: Job) -> Job:
        job.step = self.step
        job.command = ["env", f"GEOLRU_TEST_SEED={self.seed}", *job.command]
        self.jobs.append(job)
        return job

    def check(self, name: str, command: str, load: Load, needs=(), count=as_one_test) -> Job:
        return self.add(Job(name, ["bash", "-c", command], load, list(needs), count))

    def install(self, name: str, command: str) -> list[Job]:
        """Adds a job that needs the network. These run one after another, because apt has a lock."""
        self._installing = [self.check(name, command, Load.ONE_CPU, self._installing, as_preparation)]
        return self._installing

    def nightly(self, name: str, command: str, needs=(), count=as_one_test) -> None:
        """Adds a nightly job, which gets the whole machine."""
        self.check(name, command, Load.ALONE, needs, count)


@dataclasses.dataclass
class Step:
    group: str
    plan: Callable[[Plan], None]


# In the order in which their jobs start. The group `ci` includes `default`.
STEPS: dict[str, Step] = {}


def step(group: str):
    def register(plan):
        STEPS[plan.__name__.rstrip("_").replace("_", "-")] = Step(group, plan)
    return register


def first_seed(is_nightly: bool) -> int:
    """Derives the seeds from the date or the version, so that a change of the code draws no new ones."""
    version = re.findall(r"version : '(.+)'", pathlib.Path("meson.build").read_text("utf-8"))[0]
    text = str(datetime.datetime.now(datetime.timezone.utc).date()) if is_nightly else version
    return int(hashlib.sha256(text.encode()).hexdigest()[:7], 16)


def swarm_command(first: int, count: int) -> tuple[str, str]:
    seeds = f"{first}..{first + count - 1}"
    return f"random clusters, seeds {seeds}", f"build/demo/geolru-sim swarm --seeds {seeds}"


@step("default")
def conventions(plan):
    """layers, determinism and plain text, and that these checks can fail"""
    plan.check("layers and determinism", "tools/check-conventions", Load.ONE_CPU)
    plan.check("those checks can fail", "tools/check-conventions --self-test", Load.ONE_CPU)
    plan.check("the checks of the documentation can fail", "tests/docs/run --self-test", Load.ONE_CPU)
    plan.check("the mutants match the code", "tools/mutants/run --check", Load.ONE_CPU)
    plan.check("the runner itself", "python3 tests/runner/self_test.py", Load.ONE_CPU)
    plan.check("messages about missing tools", "tests/missing-tools", Load.ONE_CPU, count=by_last_line)


@step("ci")
def lint(plan):
    """clang-format, flake8, mypy and shellcheck"""
    plan.check("format and scripts", "tools/lint format flake8 mypy shellcheck", Load.ALL_CPUS)


@step("default")
def gcc(plan):
    """all tests but the campaigns, built by g++ in build/"""
    plan.folder("build").test(lambda labels: "campaign" not in labels)
    plan.folder("build").build()


@step("ci")
def server(plan):
    """geolru-server, with real clients and against Redis"""
    needs = plan.folder("build").build(*SERVER, "python")
    needs += plan.install("clients of the server", "tests/server/run build --prepare")
    plan.check("server", "tests/server/run build", Load.WAITS, needs, by_last_line)


@step("ci")
def python_newest(plan):
    """the Python package on the newest Python and frameworks, if micromamba is installed"""
    built = plan.folder("build").build("python", "demo/geolru-node", "server/geolru-server")
    for name, flags in (("newest Python", ""), ("newest Celery", "--celery")):
        command = f"tests/python/newest build {flags}"
        installed = plan.install(f"environment of the {name}", f"{command} --prepare")
        plan.check(name, command, Load.WAITS, built + installed, by_last_line)


@step("ci")
def postgres(plan):
    """the brief demo with PostgreSQL and a delayed replica"""
    needs = plan.folder("build").build() + plan.install("PostgreSQL", "tools/deps postgres")
    plan.check("demo with PostgreSQL", "demo/postgres/run --build build --brief", Load.WAITS, needs)


@step("ci")
def page(plan):
    """the pages, in headless Chromium"""
    needs = plan.folder("build").build() + plan.install("browser", "tests/page/run build --prepare")
    plan.check("pages", "tests/page/run build", Load.WAITS, needs)


@step("ci")
def asan(plan):
    """all but the long tests, with AddressSanitizer and UndefinedBehaviorSanitizer in build-asan/"""
    folder = plan.folder("build-asan")
    folder.test(lambda labels: "long" not in labels)
    plan.check("build-asan: 8 random clusters",
               "UBSAN_OPTIONS=halt_on_error=1 build-asan/demo/geolru-sim swarm --seeds 0..7", Load.ALL_CPUS,
               folder.build("demo/geolru-sim"))
    # These are not run here, but get Clang's warnings, such as those about locks. The step clang-tidy reports
    # those warnings for the server.
    folder.build("tests/test_sim", "tests/service/service")


@step("ci")
def compat(plan):
    """the programs, command lines, nodes and stored files of release 0.9, beside today's build"""
    release = plan.check("build of the last release", "tests/compat/run --prepare", Load.ALL_CPUS,
                         count=as_preparation)
    plan.check("compatibility", "tests/compat/run build", Load.WAITS,
               [release, *plan.folder("build").build()], by_last_line)


@step("ci")
def tsan(plan):
    """the unit tests that have threads, with ThreadSanitizer in build-tsan/"""
    plan.folder("build-tsan").test(lambda labels: "unit" in labels)


@step("ci")
def install(plan):
    """an installed copy, used as users do"""
    plan.check("installed copy", "tests/install/run build", Load.ALL_CPUS, plan.folder("build").build())


@step("ci")
def clang_tidy(plan):
    """clang-tidy"""
    plan.check("clang-tidy", "tools/lint clang-tidy", Load.ALL_CPUS)


@step("ci")
def swarm(plan):
    """100 random clusters in the simulator"""
    plan.check(*swarm_command(plan.seed, 100), Load.ALL_CPUS, plan.folder("build").build("demo/geolru-sim"))


@step("ci")
def campaigns(plan):
    """the sweeps of seeds, the soaks and the manual's long simulations"""
    plan.folder("build").test(lambda labels: "campaign" in labels)


@step("ci")
def models(plan):
    """small models of the protocol"""
    arguments = {"loads.py": "3000"}
    for path in sorted(glob.glob("tests/model/*.py")):
        name = os.path.basename(path)
        plan.check(f"model {name}", f"{path} {arguments.get(name, '')}", Load.ONE_CPU)


@step("ci")
def site(plan):
    """the site of the documentation"""
    plan.check("site", "docs/build", Load.ONE_CPU, plan.install("tools of the site", "tools/deps docs"))


@step("nightly")
def separate(plan):
    """each source compiled by itself, in build-separate/"""
    plan.nightly("each source by itself", "tools/build build-separate")


@step("nightly")
def asan_long(plan):
    """the tests of the simulator and the service, with ASan and UBSan"""
    plan.folder("build-asan").test(lambda labels: "long" in labels)


@step("nightly")
def server_long(plan):
    """geolru-server with the sanitizers, and 500,000 commands against Redis"""
    for name, arguments in (("build-asan", ""), ("build-tsan", ""),
                            ("build", f"-k differential --commands 500000 --seed {plan.seed}")):
        plan.nightly(f"{name}: server", f"tests/server/run {name} {arguments}",
                     plan.folder(name).build(*SERVER), by_last_line)


@step("nightly")
def apps(plan):
    """Keystone, MediaWiki and Gitea, each in two regions"""
    needs = plan.folder("build").build(*SERVER)
    needs += plan.install("packages of the applications", "tests/apps/run build --prepare")
    plan.nightly("applications", "tests/apps/run build", needs, by_last_line)


@step("nightly")
def packages(plan):
    """pip, FetchContent and wrap-git, each of which compiles the library again"""
    plan.nightly("pip", "tools/deps python && tests/python/run build --install test_install.py",
                 plan.folder("build").build(), by_last_line)
    plan.nightly("the library from git", "tests/install/from_git")


@step("nightly")
def wheel(plan):
    """the manylinux_2_34 wheel, on a bare Debian 12"""
    plan.nightly("wheel", "tests/wheel/run", count=by_last_line)


@step("nightly")
def kubernetes(plan):
    """the Helm chart on a real API server, and the Dockerfile's steps in a fresh Debian"""
    needs = plan.folder("build").build(*SERVER)
    needs += plan.install("Kubernetes", "tests/kubernetes/run build --prepare")
    plan.nightly("chart", "tests/kubernetes/run build", needs)
    plan.nightly("image", "tests/kubernetes/image", count=by_last_line)


@step("nightly")
def tsan_e2e(plan):
    """the end-to-end tests and the examples, with ThreadSanitizer"""
    plan.folder("build-tsan").test(lambda labels: "unit" not in labels)


@step("nightly")
def arm64(plan):
    """the tests of the store on ARM64, under qemu"""
    plan.nightly("store on ARM64", "tests/crdt/arm64")


@step("nightly")
def swarm_long(plan):
    """10,000 random clusters in the simulator"""
    plan.nightly(*swarm_command(plan.seed, 10_000), plan.folder("build").build("demo/geolru-sim"))


@step("nightly")
def fuzz(plan):
    """each fuzzer for 5 minutes"""
    plan.nightly("fuzzers", "fuzz/run 300")


@step("nightly")
def mutants(plan):
    """that a test fails for each rule of the protocol that is taken out"""
    plan.nightly("mutants", "tools/mutants/run")


@step("nightly")
def bench(plan):
    """each benchmark, small"""
    plan.nightly("small benchmarks", "tests/bench/run --smoke --build build", plan.folder("build").build())
    plan.nightly("simulator's accuracy, small", "tests/bench/sim_accuracy.py build --seconds 10",
                 plan.folder("build").build())


@step("nightly")
def bench_full(plan):
    """each benchmark, at full size"""
    plan.nightly("benchmarks", "tests/bench/run")
    plan.nightly("simulator's accuracy", "tests/bench/sim_accuracy.py build", plan.folder("build").build())


@step("nightly")
def production_size(plan):
    """kills, drains, adds and restarts members of the manual's size"""
    built = plan.folder("build-server").build("server/geolru-server") + plan.folder("build").build(*SERVER)
    plan.nightly("production size", "tests/bench/production_size.py build-server", built)
