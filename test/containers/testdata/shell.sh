# shell.sh PROJECT DIR COMPOSE SCRIPT [DOCKER]: runs SCRIPT in the directory PROJECT, with a `docker` for the engine in DIR.
# That is podman, or the Docker Engine that is unpacked in DOCKER.
cd "$1"
compose=$3 docker_root=$5
export REDIS_PASSWORD=secret # which the examples leave to the user
export DOCKER_HOST="unix://$2/socket"
[ -z "$docker_root" ] || export DOCKER_CONFIG="$2/client" # podman would require a file there

docker() {
	if [ "$1" = compose ]; then
		shift
		compose "$@"
	elif [ -n "$docker_root" ]; then
		"$docker_root/usr/bin/docker" "$@"
	else
		podman --url "$DOCKER_HOST" "$@"
	fi
}

compose() {
	verb=$1
	shift
	# Unlike Docker, the API of podman 4.3 gives a container no time to stop by default.
	case $docker_root$verb in up | stop) set -- --timeout 60 "$@" ;; esac
	"$compose" --progress quiet "$verb" "$@"
}

eval "$4"
