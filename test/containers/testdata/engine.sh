# engine.sh DIR IMAGES [DOCKER]: serves Docker's API on DIR/socket, with storage in DIR and the images of the store IMAGES.
# The engine is podman, or the Docker Engine that is unpacked in DOCKER. The script prints a line once the socket exists.
# It is process 1 of new PID and mount namespaces, so no container or mount outlives it.
set -e

# await_socket PATH waits until the last background process listens there, and fails if that has ended.
await_socket() {
	until [ -S "$1" ]; do
		kill -0 $!
		sleep 0.05
	done
}

mount -t tmpfs tmpfs /run
mkdir -p "$(dirname "$(readlink -m /etc/resolv.conf)")" # it may be a link into /run
[ -e /etc/resolv.conf ] || touch /etc/resolv.conf
mount --bind "$1/resolv.conf" /etc/resolv.conf

if [ -z "$3" ]; then
	install -D "$(dirname "$0")/netavark.sh" /run/helpers/netavark
	podman --root "$1/storage" --network-config-dir "$1/networks" --storage-driver overlay \
		--storage-opt "overlay.imagestore=$2" system service --time 0 "unix://$1/socket" >&2 &
else
	# Docker has no shared image store. It never changes the files of an image, so links will do.
	if [ -d "$2" ]; then
		mkdir "$1/storage"
		cp -al "$2/image" "$2/overlay2" "$1/storage"
	fi
	# These two would otherwise write to /opt and /etc/docker.
	printf 'version = 2\ndisabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.grpc.v1.cri"]\n' >/run/containerd.toml
	echo '{"deprecated-key-path": "/run/key.json"}' >/run/daemon.json
	PATH=$3/usr/sbin:$3/usr/bin:$PATH
	containerd --config /run/containerd.toml --root "$1/containerd" --log-level warn >&2 &
	await_socket /run/containerd/containerd.sock
	dockerd --config-file /run/daemon.json --containerd /run/containerd/containerd.sock --data-root "$1/storage" \
		--storage-driver overlay2 --cgroup-parent "$CGROUP_PARENT" --log-level warn --host "unix://$1/socket" >&2 &
fi

await_socket "$1/socket"
echo listening
read -r _ # until the test closes the pipe
