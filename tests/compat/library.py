"""Programs that were written against the release compile without warnings and run with today's library."""
import os
import pathlib
import subprocess

import release
from harness import case, expect

PROGRAMS = sorted((pathlib.Path(__file__).parent / "programs").glob("*.cpp"))
EXAMPLES = ("dns_cache", "evolving_types", "object_cache", "rate_limiter", "sessions", "web_service")
# A name may be deprecated. A new member without a default initialiser, which -Wextra reports, is a break.
WARNINGS = ("-Wall", "-Wextra", "-Werror", "-Wno-deprecated-declarations")


def build_and_run(source, top, build, scratch):
    program, libraries = scratch / source.stem, build.resolve() / "lib"
    compile_it = [*os.environ.get("CXX", "c++").split(), "-std=c++20", *WARNINGS, f"-I{top}/lib/include",
                  source, "-o", program, f"-L{libraries}", f"-Wl,-rpath,{libraries}", "-lgeolru", "-pthread",
                  "-Wl,--as-needed", "-lcapnp", "-lkj", "-lmicrohttpd", "-lsqlite3"]
    for command in (compile_it, [program]):
        done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
        expect(done.returncode == 0, f"with the headers of {top}: {done.stderr.strip()[:3000]}")


def add_program(source):
    @case(f"library: programs/{source.name} runs with the release and with today's library")
    def _(world):
        # The release proves that the program uses nothing that came later.
        build_and_run(source, release.SOURCE, release.BUILD, world.log_dir)
        build_and_run(source, release.TOP, world.build, world.log_dir)


def add_example(name):
    @case(f"library: the release's example {name} runs with today's library")
    def _(world):
        build_and_run(release.SOURCE / f"demo/examples/{name}.cpp", release.TOP, world.build, world.log_dir)


for each in PROGRAMS:
    add_program(each)
for each in EXAMPLES:
    add_example(each)
