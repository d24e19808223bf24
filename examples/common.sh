# shellcheck shell=bash
# What the examples share: their options, a Klamm of their own in a temporary directory, and the check of a result.
set -euo pipefail
cd "$(dirname "$0")"

fail=false keep=false
for option in "$@"; do
    # shellcheck disable=SC2034 # The examples read it.
    case $option in
        --fail) fail=true ;;
        --keep) keep=true ;;
        *)
            echo "usage: $0 [--fail] [--keep]" >&2
            echo "  --fail  trigger the failure that README.md describes; the result must be the same" >&2
            echo "  --keep  keep Klamm running at the end, until Ctrl-C" >&2
            exit 2
            ;;
    esac
done

# need PROGRAM...: exits with 77, which examples/run-all reports as skipped, unless all are installed.
need() {
    for program in "$@"; do
        type -P "$program" >/dev/null || { echo "this example needs $program" >&2; exit 77; }
    done
}

KLAMM=$(type -P "${KLAMM:-klamm}") || { echo "install klamm, or set KLAMM to its absolute path" >&2; exit 1; }
klamm() { "$KLAMM" "$@"; }
work=$(mktemp -d)
# Downloaded clients are kept here.
cache=${XDG_CACHE_HOME:-$HOME/.cache}/klamm-examples/$(basename "$PWD")
mkdir -p "$cache"

clean_up() {
    local code=$? running
    [ "$code" = 0 ] || [ "$code" -ge 128 ] || [ ! -s "$work/klamm.log" ] || tail -n 20 "$work/klamm.log" >&2
    if declare -F stop_servers >/dev/null; then stop_servers || true; fi
    mapfile -t running < <(jobs -p)
    crash "${running[@]}"
    rm -rf "$work"
}
trap clean_up EXIT

say() { printf '\n== %s\n' "$*"; }

# crash PID...: kill -9.
crash() {
    for pid in "$@"; do
        { kill -9 "$pid" && wait "$pid"; } 2>/dev/null || true
    done
}

# start_klamm [SERVICE...]: starts a broker with these services on free ports, and exports their addresses.
start_klamm() {
    services=("$@")
    serve 127.0.0.1:0 "${services[@]/%/=127.0.0.1:0}"
}

crash_klamm() {
    say "FAILURE: kill -9 of Klamm, and a restart"
    crash "$klamm_pid"
    restart_klamm
}

# Starts Klamm again on the same ports and data.
restart_klamm() {
    local name url addresses=()
    for name in "${services[@]}"; do
        url=$(reported "$name")
        addresses+=("$name=${url#http://}")
    done
    serve "$KLAMM_BOOTSTRAP_SERVER" "${addresses[@]}"
}

serve() {
    local listen=$1
    shift
    rm -f "$work/ready"
    # A short session timeout lets a restarted worker replace its former self soon.
    CONNECT_KLAMM_ALLOWED_DIRECTORIES=$work CONNECT_OFFSET_FLUSH_INTERVAL_MS=500 \
        CONNECT_SESSION_TIMEOUT_MS=6000 CONNECT_CONSUMER_SESSION_TIMEOUT_MS=6000 \
        "$KLAMM" -o json serve --listen "$listen" --data "$work/data" "${@/#/--with=}" >"$work/ready" 2>>"$work/klamm.log" &
    klamm_pid=$!
    until [ -s "$work/ready" ]; do
        kill -0 "$klamm_pid"
        sleep 0.05
    done
    KLAMM_BOOTSTRAP_SERVER=$(reported address) KLAMM_SCHEMA_REGISTRY=$(reported registry) REST_URL=$(reported rest)
    KLAMM_CONNECT_URL=$(reported connect) KLAMM_SQL_URL=$(reported sql)
    export KLAMM_BOOTSTRAP_SERVER REST_URL KLAMM_CONNECT_URL KLAMM_SQL_URL
    [ -z "$KLAMM_SCHEMA_REGISTRY" ] || export KLAMM_SCHEMA_REGISTRY
}

# reported NAME: a field of the JSON that Klamm prints when it is ready.
reported() { sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p" "$work/ready"; }

# connector FILE: creates a connector from a file, in which $WORK stands for the temporary directory.
connector() {
    local copy
    copy=$work/$(basename "$1" .properties).properties
    sed "s|\$WORK|$work|g" "$1" >"$copy"
    klamm connect create "$copy"
}

# records TOPIC [OPTION...]: all committed records of a topic.
records() { klamm consume "$@" --from-beginning --exit-at-end --read-committed; }

# python_with REQUIREMENT...: sets $python to an interpreter that has these packages.
python_with() {
    need python3
    python=$cache/venv/bin/python
    [ "$(cat "$cache/requirements" 2>/dev/null)" != "$*" ] || return 0
    python3 -m venv "$cache/venv"
    "$python" -m pip install -q --no-compile "$@"
    echo "$*" >"$cache/requirements"
}

# expect EXPECTED COMMAND...: waits until the command prints the expected text, and shows it. Fails after three minutes.
expect() {
    local expected=$1 found limit=$((SECONDS + 180))
    shift
    until found=$("$@" 2>"$work/errors") && [ "$found" = "$expected" ]; do
        if ((SECONDS > limit)); then
            cat "$work/errors" >&2
            diff -u --label expected <(echo "$expected") --label found <(echo "$found") >&2 || true
            exit 1
        fi
        sleep 0.3
    done
    echo "$found"
}

finish() {
    say "The result is as expected."
    $keep || return 0
    echo "Console: $(reported console)    Kafka: $KLAMM_BOOTSTRAP_SERVER    Files: $work    Ctrl-C ends the example."
    wait "$klamm_pid"
}
