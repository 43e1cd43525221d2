# shell.sh PROJECT DIR COMPOSE SCRIPT: runs SCRIPT in the directory PROJECT, with `docker compose` and `podman` for the
# engine in DIR.
cd "$1"
socket=unix://$2/socket compose=$3

docker() {
	verb=$2
	shift 2
	# Unlike Docker, the API of podman 4.3 gives a container no time to stop by default.
	case $verb in up | stop) set -- --timeout 60 "$@" ;; esac
	DOCKER_HOST=$socket "$compose" --progress quiet "$verb" "$@"
}

podman() { command podman --url "$socket" "$@"; }

eval "$4"
