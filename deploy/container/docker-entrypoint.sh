#!/bin/sh
# The entrypoint of the image katakv-redis. It takes Redis's flags, a configuration file, or any command.
# The server drops root privileges itself, so it also does when another entrypoint or `sh -c` starts it.

# Process 1 would otherwise ignore a stop that arrives before the exec.
trap 'exit 0' TERM INT

case ${1:-} in
'') set -- redis-server ;;
-* | *.conf) set -- redis-server "$@" ;;
esac

case ${1##*/} in
redis-server | valkey-server)
	# The Valkey image appends this variable, which may hold a password. Split it into words, but expand no patterns.
	set -f
	# shellcheck disable=SC2086
	set -- "$@" ${VALKEY_EXTRA_FLAGS:-}
	;;
esac

exec "$@"
