#!/bin/sh
# Runs netavark, and gives each new bridge a fixed MAC address, as later versions do themselves. With version 1.4 the
# address can change when a container starts or stops, which cuts the others off from DNS until their ARP entries expire.
set -e
/usr/lib/podman/netavark "$@"
for bridge in $(ip -brief link show type bridge | awk '$3 != "02:00:00:00:00:01" { print $1 }'); do
	ip link set "$bridge" address 02:00:00:00:00:01
done
