"""Programs in C++ and C that were written against a release compile without warnings and run today."""
import os
import re
import subprocess

from harness import case, expect
from release import RELEASES, TOP, V0_2

# A name may be deprecated. A new member without a default initialiser, which -Wextra reports, is a break.
WARNINGS = ("-Wall", "-Wextra", "-Werror", "-Wno-deprecated-declarations")
COMPILERS = {".cpp": [*os.environ.get("CXX", "c++").split(), "-std=c++20"],
             ".c": [*os.environ.get("CC", "cc").split(), "-std=c11"]}
EXAMPLES = ("dns_cache", "evolving_types", "object_cache", "rate_limiter", "sessions", "web_service")


def build_and_run(source, top, build, scratch):
    """Returns the output of the program."""
    program, libraries = scratch / source.stem, build.resolve() / "lib"
    compile_it = [*COMPILERS[source.suffix], *WARNINGS, f"-I{top}/lib/include", source, "-o", program,
                  f"-L{libraries}", f"-Wl,-rpath,{libraries}", "-lgeolru", "-pthread",
                  "-Wl,--as-needed", "-lcapnp", "-lkj", "-lmicrohttpd", "-lsqlite3"]
    for command in (compile_it, [program]):
        done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
        expect(done.returncode == 0, f"with the headers of {top}: {done.stderr.strip()[:3000]}")
    return done.stdout


def add_program(release, source):
    @case(f"library: {release.version}/{source.name} runs with its release and with today's library")
    def _(world):
        # The release proves that the program uses nothing that came later.
        build_and_run(source, release.source, release.build, world.log_dir)
        build_and_run(source, TOP, world.build, world.log_dir)


def add_example(release, name):
    @case(f"library: the example {name} of {release.version} runs with today's library")
    def _(world):
        build_and_run(release.source / "demo/examples" / name, TOP, world.build, world.log_dir)


def program_for(header):
    """Returns a C program that repeats each prototype of `header`, and prints its constants and offsets.

    C refuses a repeated prototype with other types, and the linker a function that is gone.
    """
    code = re.sub(r"//.*|(?m:^#.*)", "", header)
    prototypes = re.findall(r"GEOLRU_API [^;]*;", code)
    functions = [re.search(r"(\w+)\(", each)[1] for each in prototypes]
    numbers = re.findall(r"GEOLRU_\w+", "".join(re.findall(r"enum[^{;]*{([^}]*)}", code)))
    for name, body in re.findall(r"typedef struct (\w+) {([^}]*)}", code):
        members = [re.search(r"\(\*(\w+)\)|(\w+)(\[\d+\])?$", each) for each in body.split(";")[:-1]]
        numbers += [f"offsetof({name}, {each[1] or each[2]})" for each in members]
    return "\n".join(["#include <geolru.h>", "#include <stdio.h>", *prototypes,
                      *(f"void (*use_{name})(void) = (void (*)(void)){name};" for name in functions),
                      "int main(void) {", *(f'printf("{each} = %d\\n", (int){each});' for each in numbers),
                      "}\n"])


@case("library: every function, constant and struct member of the C interface of 0.2 is unchanged")
def _(world):
    source = world.log_dir / "interface.c"
    source.write_text(program_for((V0_2.source / "lib/include/geolru.h").read_text("utf-8")), "utf-8")
    released, today = (set(build_and_run(source, top, build, world.log_dir).splitlines())
                       for top, build in ((V0_2.source, V0_2.build), (TOP, world.build)))
    expect("GEOLRU_MISS = 1" in released, "the release's constants were not found")
    expect(released == today, f"no longer true: {sorted(released - today)}")


for version in RELEASES:
    for each in sorted(version.kept.glob("*.cpp")):
        add_program(version, each)
    for each in EXAMPLES:
        add_example(version, f"{each}.cpp")
add_example(V0_2, "from_c.c")
