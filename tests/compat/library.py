"""Programs in C++ and C that were written against a release compile without warnings and run today."""
import re
import subprocess

from command_lines import for_each_release
from harness import case, expect
from release import CC, CXX, RELEASES, TOP

# A name may be deprecated. A new member without a default initialiser, which -Wextra reports, is a break.
WARNINGS = ("-Wall", "-Wextra", "-Werror", "-Wno-deprecated-declarations")
COMPILERS = {".cpp": [*CXX, "-std=c++20"], ".c": [*CC, "-std=c11"]}


def relative(path):
    """Paths relative to the repository are the same in every clone, so ccache can share the objects."""
    return path.relative_to(TOP) if path.is_relative_to(TOP) else path


def build_and_run(source, top, build, scratch):
    """Returns the output of the program, with the headers below `top` and the library of `build`."""
    program, compiled = scratch / source.stem, scratch / f"{source.stem}.o"
    compiler = COMPILERS[source.suffix]
    # ccache caches only a command that does not link.
    compile_it = [*compiler, *WARNINGS, "-pthread", f"-I{relative(top / 'lib/include')}",
                  "-c", relative(source), "-o", compiled]
    libraries = build.resolve() / "lib"
    link_it = [*compiler, "-pthread", compiled, "-o", program,
               f"-L{libraries}", f"-Wl,-rpath,{libraries}", "-lgeolru",
               "-Wl,--as-needed", "-lcapnp", "-lkj", "-lmicrohttpd", "-lsqlite3"]
    for command in (compile_it, link_it, [program]):
        done = subprocess.run(command, cwd=TOP, capture_output=True, text=True, timeout=600, check=False)
        expect(done.returncode == 0, f"with the headers of {top}: {done.stderr.strip()[:3000]}")
    return done.stdout


def add_example(release, name):
    @case(f"library: the example {name} of {release.version} runs today")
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


@for_each_release("library: every function, constant and struct member of the C interface of {} is unchanged")
def _(world, release):
    def numbers(top, build):
        source = world.log_dir / "interface.c"
        source.write_text(program_for(header), "utf-8")
        return set(build_and_run(source, top, build, world.log_dir).splitlines())

    header = (release.source / "lib/include/geolru.h").read_text("utf-8")
    released = numbers(release.source, release.build)
    today = numbers(TOP, world.build)
    expect("GEOLRU_MISS = 1" in released, "the release's constants were not found")
    expect(released == today, f"no longer true: {sorted(released - today)}")


for each in RELEASES:
    for example in each.examples():
        add_example(each, example)
