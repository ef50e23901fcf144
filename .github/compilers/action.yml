name: compilers
description: Installs micromamba, and puts GCC 16 and CMake 4.4 on the PATH.
runs:
  using: composite
  steps:
    - run: apt-get install -y --no-install-recommends bzip2 libc6-dev
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    - run: tools/get-compilers /opt/compilers && echo /opt/compilers/bin >>"$GITHUB_PATH"
      shell: bash
