#!/usr/bin/env bash
# Runs the steps and the jobs of hack/test, and reports their times. That script sources this one.

logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT
touch "$logs"/{steps,times,results}

# Records the time of the previous step, and starts the next one.
step() {
  [ -z "${current:-}" ] || printf '%6s s  %s\n' "$((SECONDS - began))" "$current" >>"$logs/steps"
  current=$* began=$SECONDS
  [ -z "$current" ] || printf '\n== %s\n' "$current"
}

# job LABEL COMMAND... prints the command's output only if it fails. A failure doesn't stop the other jobs.
job() {
  local label=$1 log result=passed TIMEFORMAT='%0R %0U %0S' wall user system
  log=$(mktemp -p "$logs")
  { time { ("${@:2}") >"$log" 2>&1; }; } 2>"$log.time" || result=FAILED
  read -r wall user system < <(tail -1 "$log.time")
  printf '%6s s  %4s s of CPU  %s\n' "$wall" "$((user + system))" "$label" >>"$logs/times"
  grep -a '^test result' "$log" >>"$logs/results" || true
  if [ "$result" = passed ]; then
    grep -a '^skipped: ' "$log" || true
  else
    echo "$label" >"$log.failed"
    cat "$log"
    sed -n '/^failures:$/,$ { /^    [a-z0-9_]*::[a-z0-9_:]*$/p }' "$log" >>"$log.failed"
  fi
  echo "$label: $result in $wall s, with $((user + system)) s of CPU"
}

# Watches the machine for half a second. Succeeds if a quarter of the CPU time went unused or to `nice` processes, and
# if there is memory for another fleet.
has_room() {
  { head -1 /proc/stat; sleep 0.5; head -1 /proc/stat; grep MemAvailable /proc/meminfo; } | awk '
    /^cpu/ { spare = $3 + $5 + $6 - spare; busy = $2 + $4 + $7 + $8 - busy }
    /^Mem/ { exit !(3 * spare > busy && $2 > 6 * 1024 * 1024) }'
}

# Runs a command in the background. It counts as failed unless it gets to its end.
background() {
  local record
  record=$(mktemp -p "$logs" --suffix .failed)
  echo "$*" >"$record"
  # Without the trap, the jobs of a script ignore Ctrl-C.
  (trap - INT; "$@"; rm "$record") </dev/null &
}

# Runs each line of standard input as a command, in order. Some jobs compute and others mostly wait, so no fixed number
# fits: too many make a suite miss its deadlines.
pool() {
  local cores words running calm
  cores=$(nproc)
  while read -ra words; do
    # A busy machine has short lulls, too, so the room must last for two seconds.
    for ((calm = 0; calm < 4; )); do
      running=$(jobs -pr | wc -l)
      ((running > cores)) || break
      if has_room && ((running < 5 * cores)); then calm=$((calm + 1)); else calm=0; fi
    done
    background "${words[@]}"
  done
  wait
}

# Prints the times and the failures, and exits.
finish() {
  step ""
  printf '\n== steps\n%s\n%6s s  in all\n' "$(cat "$logs/steps")" "$SECONDS"
  printf '\n== the ten slowest suites\n'
  sort -rn "$logs/times" | sed -n 1,10p
  awk '{ passed += $4; failed += $6 } END { printf "\n%d passed, %d failed\n", passed, failed }' "$logs/results"
  compgen -G "$logs/*.failed" >/dev/null || exit 0
  printf '\nhack/test: these failed:\n' >&2
  sed 's/^/  /' "$logs"/*.failed >&2
  exit 1
}
