package freeport

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

const (
	// firstPort is the lowest free port to choose. It leaves out the ports of well-known services.
	firstPort = 10_000
	// defaultEphemeral is the first port that Linux gives to outgoing connections by default.
	defaultEphemeral = 32_768
	// portAttempts bounds the search for free ports. Most ports are free.
	portAttempts = 1000

	maxPort = 1<<16 - 1
)

// reservations keeps other clusters from choosing the ports of this one while its nodes are down. They end with the
// process.
var reservations struct {
	sync.Mutex
	held  []net.Listener
	local sync.Map // the ports, where there is no abstract namespace
}

// claim reserves a TCP port number until this process ends, so that local test clusters do not choose the same ports.
// It returns false if the port is already reserved. On Linux the reservation is a listening socket in the abstract
// namespace, named after the port, which other processes see and which leaves no file behind. Other systems have no
// such namespace, and reserve ports only within this process.
func claim(port int) bool {
	if runtime.GOOS != "linux" {
		_, taken := reservations.local.LoadOrStore(port, true)
		return !taken
	}
	l, err := net.Listen("unix", "@katakv-port-"+strconv.Itoa(port))
	if err != nil {
		return !errors.Is(err, syscall.EADDRINUSE)
	}
	reservations.Lock()
	defer reservations.Unlock()
	reservations.held = append(reservations.held, l)
	return true
}

// Reserve returns count free loopback ports for the servers of a local cluster, and reserves them against other callers
// until this process ends. The ports are random, and below the kernel's ephemeral range: an outgoing connection could
// take a port of that range while its node is down.
func Reserve(count int) ([]int, error) {
	width := ephemeralStart() - firstPort
	if width <= portAttempts {
		width = maxPort - firstPort // the kernel's range leaves too few ports below it
	}
	ports := make([]int, 0, count)
	for range portAttempts + count {
		if len(ports) == count {
			return ports, nil
		}
		// Reserving comes first: a probe could keep a node of another cluster from restarting on its port.
		if port := firstPort + randomBelow(width); claim(port) && Probe("127.0.0.1:"+strconv.Itoa(port)) == nil {
			ports = append(ports, port)
		}
	}
	return nil, errors.New("found too few free ports on 127.0.0.1")
}

// ephemeralStart returns the first port of the range that the kernel gives to outgoing connections, so that Reserve can
// stay below it. If the range cannot be read, as on other systems than Linux, it returns Linux's default.
func ephemeralStart() int {
	data, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err != nil {
		return defaultEphemeral
	}
	fields := strings.Fields(string(data))
	if len(fields) == 0 {
		return defaultEphemeral
	}
	start, err := strconv.Atoi(fields[0])
	if err != nil {
		return defaultEphemeral
	}
	return start
}

func randomBelow(n int) int {
	var b [4]byte
	_, _ = rand.Read(b[:]) // never fails
	return int(binary.LittleEndian.Uint32(b[:]) % uint32(n))
}

// Probe returns an error if a server could not listen on the address now.
func Probe(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("try to listen: %w", err)
	}
	// A child process that is just starting shares the socket, and would keep it listening after Close.
	if raw, err := l.(*net.TCPListener).SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
	}
	return l.Close()
}
