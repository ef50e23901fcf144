# The tools and libraries of demo/run, demo/python/run, the library and the Python package, for any Linux and without root:
#   micromamba create -f environment.yml && micromamba activate geolru
# The server needs Lua built as C++, which conda-forge lacks. The tests need Debian.
name: geolru
channels:
  - conda-forge
  - nodefaults
dependencies:
  # The library.
  - binutils
  - gxx >=16
  - meson >=1.0
  - ninja
  - pkg-config
  - capnproto
  - libuv
  - openssl >=3.0
  - xxhash >=0.8
  - zlib
  - zstd >=1.4
  # The Python package.
  - python >=3.11
  - cattrs >=22.2
  - meson-python
  - msgpack-python >=1.0
  - pip
  # The demo. It shares its build folder with the tests, whose libraries Meson therefore looks for.
  - catch2
  - cli11
  - libarchive
  - libmicrohttpd
  - libprotobuf
  - libsqlite
  - nlohmann_json
