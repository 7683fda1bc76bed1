# shellcheck shell=bash
# Starts and stops the background processes of deploy/cluster and deploy/fleet.
#
# A process NAME has the files NAME.pid and NAME.log in the folder $here, and its data in the folder NAME.

binary=${RINGWOOD_BINARY:-${CARGO_TARGET_DIR:-target}/debug/ringwood}
ready_seconds=120

fail() {
    printf '%s\n' "$@" >&2
    exit 1
}

# use_folder PATH sets $here, and waits for other commands that use this folder.
use_folder() {
    mkdir -p "$1"
    here=$(realpath "$1")
    exec 9<"$here"
    flock --nonblock 9 && return
    echo "Waiting for another command that uses $1." >&2
    flock 9
}

require_binary() {
    [ -x "$binary" ] || fail "There is no program $binary. Run \`make build\`, or set RINGWOOD_BINARY."
}

# read_port LARGEST_OFFSET sets $port.
read_port() {
    local highest=$((65535 - $1))
    port=${PORT:-9090}
    [[ $port =~ ^[1-9][0-9]{0,4}$ && $port -le $highest ]] || fail "PORT must be a number from 1 to $highest, not \"$port\"."
}

# is_listening PORT
is_listening() {
    (: <>"/dev/tcp/127.0.0.1/$1") 2>/dev/null
}

# is_ready PORT
is_ready() (
    exec 3<>"/dev/tcp/127.0.0.1/$1" || exit
    printf 'GET /-/ready HTTP/1.0\r\nHost: localhost\r\n\r\n' >&3
    read -r -t 10 _ status _ <&3 && [ "$status" = 200 ]
) 2>/dev/null

# require_free_ports PORT...
require_free_ports() {
    local wanted
    for wanted; do
        is_listening "$wanted" || continue
        fail "Port $wanted is in use, perhaps by \`make run\`, \`make cluster\` or \`make fleet\`." \
            "Stop that program, or choose other ports: make ${0##*/} PORT=$((port < 30000 ? port + 1000 : 10090))"
    done
}

# spawn NAME COMMAND...
spawn() {
    local name=$1
    shift
    # The braces open the log before the process exists, so is_running knows it at once.
    { "$@" 9<&- & } >>"$here/$name.log" 2>&1
    echo $! >"$here/$name.pid"
    disown $!
}

# start NAME FLAG... spawns Ringwood.
start() {
    spawn "$1" "$binary" "${@:2}" --storage.path="$here/$1"
}

# Prints the names of the processes that were started and not stopped.
started() {
    local file
    for file in "$here"/*.pid; do
        [ ! -e "$file" ] || basename "$file" .pid
    done
}

# is_running NAME. After a crash or a reboot, another program may have the pid, but it does not write to this log.
is_running() {
    [ -e "$here/$1.pid" ] || return 1
    local output
    output=/proc/$(<"$here/$1.pid")/fd/1
    [[ $output -ef $here/$1.log || $(readlink "$output") == "$here/$1.log (deleted)" ]]
}

# stop SIGNAL NAME...
stop() {
    local name
    for name in "${@:2}"; do
        is_running "$name" || continue
        kill -s "$1" "$(<"$here/$name.pid")" || ! is_running "$name" || fail "$name could not be stopped."
    done
    for name in "${@:2}"; do
        # Each has a deadline of its own for handing over.
        while is_running "$name"; do sleep 0.1; done
        rm -f "$here/$name.pid"
    done
}

# stop_all SIGNAL
stop_all() {
    local names
    mapfile -t names < <(started)
    stop "$1" "${names[@]}"
}

# wait_for NAME CONDITION... fails if the process ends first.
wait_for() {
    local deadline=$((SECONDS + ready_seconds)) log=$here/$1.log
    until "${@:2}"; do
        is_running "$1" || fail "$1 has ended. The last lines of $log are:" "$(tail -n 5 "$log")"
        [ $SECONDS -lt $deadline ] || fail "$1 is not ready after $ready_seconds seconds. The logs are in $here."
        sleep 0.2
    done
}
