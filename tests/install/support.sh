# shellcheck shell=bash
# tests/install/support.sh: the functions that the scripts of this folder share. They set $scratch to an empty folder.
: "${scratch:?}"

quietly() { "$@" >"$scratch/log" 2>&1 </dev/null || { cat "$scratch/log"; return 1; }; }

# try WHAT PROGRAM [shared|static]: runs it on a free port, after a look at how it was linked.
try() {
  local port said linked=shared
  [[ $(ldd "$2") == *libgeolru* ]] || linked=static
  [ "$linked" = "${3:-$linked}" ] || { echo "$1: linked $linked"; exit 1; }
  port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
  said=$("$2" "$port" 2>&1) || { echo "$1: failed: $said"; exit 1; }
  echo "$1: ${said%%$'\n'*}"
}

# try_thread_sanitizer SUPPRESSIONS FLAG...: runs sanitized programs against the uninstrumented library that the flags name.
try_thread_sanitizer() {
  local pair program sanitized
  for pair in threads:unguarded_loads hand_overs:unguarded_answers; do
    program=${pair%:*}
    quietly g++ -std=c++20 -O2 -fsanitize=thread "$(dirname "${BASH_SOURCE[0]}")/$program.cpp" -o "$scratch/$program" "${@:2}"
    sanitized=(env TSAN_OPTIONS="suppressions=$1" timeout 120 "$scratch/$program")
    quietly "${sanitized[@]}"
    [[ $("${sanitized[@]}" racy 2>&1) == *"${pair#*:}"* ]] || { echo "The suppressions hide the race of $program."; exit 1; }
    echo "ThreadSanitizer, $program: reports the program's race and no other"
  done
}
