# engine.sh DIR IMAGES: serves podman's API on DIR/socket, with storage in DIR and the images of the store IMAGES.
# It is process 1 of new PID and mount namespaces, so no container or mount outlives it.
set -e
mount -t tmpfs tmpfs /run
mkdir -p "$(dirname "$(readlink -m /etc/resolv.conf)")" # it may be a link into /run
[ -e /etc/resolv.conf ] || touch /etc/resolv.conf
mount --bind "$1/resolv.conf" /etc/resolv.conf
install -D "$(dirname "$0")/netavark.sh" /run/helpers/netavark
podman --root "$1/storage" --network-config-dir "$1/networks" --storage-driver overlay \
	--storage-opt "overlay.imagestore=$2" system service --time 0 "unix://$1/socket" &
read -r _ # until the test closes the pipe
