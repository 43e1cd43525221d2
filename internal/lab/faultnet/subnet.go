package faultnet

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"syscall"
)

const (
	// subnetBits is the size of a network's subnet. hostNumber is the last byte of the host's address in it.
	subnetBits = 24
	hostNumber = 254

	// subnetLock is locked while a process chooses a subnet.
	subnetLock = "/run/katakv-faultnet.lock"

	// routeTable is the kernel's list of IPv4 routes.
	routeTable = "/proc/self/net/route"
)

// subnetPools are the networks from which subnets are taken. All are for private use.
var subnetPools = []netip.Prefix{
	netip.MustParsePrefix("10.77.0.0/16"),
	netip.MustParsePrefix("172.28.0.0/16"),
	netip.MustParsePrefix("192.168.0.0/16"),
}

// lockSubnets takes a machine-wide file lock, so that concurrent test runs do not choose the same subnet. It blocks
// until the lock is free. Closing the file releases the lock, so a killed process leaves none behind.
func lockSubnets() (unlock func(), err error) {
	f, err := os.OpenFile(subnetLock, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", subnetLock, err), f.Close())
	}
	return func() { _ = f.Close() }, nil
}

// freeSubnet chooses the subnet of a new test network: a private /24 to which this machine has no route, except the
// default route. So it collides neither with a real local network nor with another test run.
func freeSubnet() (netip.Prefix, error) {
	table, err := os.ReadFile(routeTable)
	if err != nil {
		return netip.Prefix{}, err
	}
	taken, err := parseRoutes(string(table))
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("read %s: %w", routeTable, err)
	}
	return chooseSubnet(taken)
}

// chooseSubnet returns the first /24 of subnetPools that overlaps none of taken, the machine's routes. It becomes the
// subnet of a new test network.
func chooseSubnet(taken []netip.Prefix) (netip.Prefix, error) {
	for _, pool := range subnetPools {
		for third := range 256 {
			a := pool.Addr().As4()
			a[2] = byte(third)
			subnet := netip.PrefixFrom(netip.AddrFrom4(a), subnetBits)
			if !overlaps(subnet, taken) {
				return subnet, nil
			}
		}
	}
	return netip.Prefix{}, errors.New("no subnet is free")
}

func overlaps(subnet netip.Prefix, taken []netip.Prefix) bool {
	for _, other := range taken {
		if subnet.Overlaps(other) {
			return true
		}
	}
	return false
}

// parseRoutes returns the destinations in the text of /proc/net/route, which a test network's subnet must avoid. It
// omits default routes (mask 0), which overlap every subnet. The numbers are hexadecimal, in the machine's byte order:
//
//	Iface  Destination  Gateway   Flags RefCnt Use Metric Mask     ...
//	eth0   000200C0     00000000  0001  0      0   0      00FFFFFF
func parseRoutes(table string) ([]netip.Prefix, error) {
	var routes []netip.Prefix
	first := true
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if first || len(fields) < 8 {
			first = false
			continue
		}
		destination, err := strconv.ParseUint(fields[1], 16, 32)
		if err != nil {
			return nil, err
		}
		mask, err := strconv.ParseUint(fields[7], 16, 32)
		if err != nil {
			return nil, err
		}
		if mask == 0 {
			continue
		}
		var a [4]byte
		binary.NativeEndian.PutUint32(a[:], uint32(destination))
		routes = append(routes, netip.PrefixFrom(netip.AddrFrom4(a), bits.OnesCount32(uint32(mask))))
	}
	return routes, nil
}
