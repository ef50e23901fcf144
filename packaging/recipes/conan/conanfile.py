"""Not run. For a release that has an address and a checksum."""
import os

from conan import ConanFile
from conan.tools.build import check_min_cppstd
from conan.tools.files import copy, get
from conan.tools.gnu import PkgConfigDeps
from conan.tools.layout import basic_layout
from conan.tools.meson import Meson, MesonToolchain


class Geolru(ConanFile):
    name = "geolru"
    version = "0.6.0"
    description = "A geo-distributed LRU cache with expiration"
    license = "MIT"
    package_type = "library"
    settings = "os", "arch", "compiler", "build_type"
    options = {"shared": [True, False]}
    default_options = {"shared": False}

    def layout(self):
        basic_layout(self, src_folder="src")

    def requirements(self):
        self.requires("capnproto/[>=0.9 <2]", transitive_headers=True)
        self.requires("libuv/[>=1.44 <2]")
        self.requires("openssl/[>=3 <4]")
        self.requires("xxhash/[>=0.8 <1]")
        self.requires("zstd/[>=1.4 <2]")

    def build_requirements(self):
        self.tool_requires("capnproto/<host_version>")
        self.tool_requires("meson/[>=1.0 <2]")
        self.tool_requires("pkgconf/[>=2 <3]")

    def validate(self):
        check_min_cppstd(self, 20)

    def source(self):
        get(self, f"https://example.org/geolru/geolru-{self.version}.tar.xz", sha256="0" * 64, strip_root=True)

    def generate(self):
        MesonToolchain(self).generate()
        PkgConfigDeps(self).generate()

    def build(self):
        meson = Meson(self)
        meson.configure()
        meson.build()

    def package(self):
        copy(self, "LICENSE", self.source_folder, os.path.join(self.package_folder, "licenses"))
        Meson(self).install()

    def package_info(self):
        self.cpp_info.libs = ["geolru"]
        self.cpp_info.set_property("pkg_config_name", "geolru")
        self.cpp_info.set_property("cmake_target_name", "geolru::geolru")
        self.cpp_info.system_libs = ["pthread"]
