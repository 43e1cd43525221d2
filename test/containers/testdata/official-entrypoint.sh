# Leaves the same owners and modes in a volume as the official images do: a server that is the container's command runs
# as user 999 with a private umask. Anything else, including a server that a shell starts, runs as root.
case $1 in -*) set -- redis-server "$@" ;; esac
umask 077
case $(id -u):$1 in
0:*-server)
	[ "$(stat -c %u .)" = 999 ] || chown 999 .
	exec /usr/local/bin/setpriv --reuid 999 --regid 999 --clear-groups "$@"
	;;
esac
exec "$@"
