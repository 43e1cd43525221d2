package faultnet

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"
)

// within calls f inside the named network namespace, so that the sockets and processes that f creates belong to it. A
// namespace is a property of the OS thread, so the goroutine is locked to its thread until that has switched back.
func within(space string, f func() error) error {
	runtime.LockOSThread() // until the thread is back in its own namespace
	here, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer here.Close()
	if err := enter(space); err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("enter network namespace %s: %w", space, err)
	}
	failed := f()
	if err := unix.Setns(int(here.Fd()), unix.CLONE_NEWNET); err != nil {
		// The thread stays locked, so it ends with its goroutine and runs no other.
		return errors.Join(failed, fmt.Errorf("leave network namespace %s: %w", space, err))
	}
	runtime.UnlockOSThread()
	return failed
}

// enter moves the calling OS thread into the named network namespace. The goroutine must be locked to its thread.
func enter(space string) error {
	there, err := os.Open(filepath.Join(namespaceDir, space))
	if err != nil {
		return err
	}
	defer there.Close()
	return unix.Setns(int(there.Fd()), unix.CLONE_NEWNET)
}

// openPort opens a raw packet socket on the interface name in the network namespace space. The test switch reads and
// writes one port's Ethernet frames through it. The socket keeps its namespace after the thread has left. It is
// non-blocking, so that Go's poller handles it and Close interrupts a Read.
func openPort(space, name string) (socket *os.File, err error) {
	err = within(space, func() error {
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		if err := bindPort(fd, name); err != nil {
			return errors.Join(err, unix.Close(fd))
		}
		socket = os.NewFile(uintptr(fd), name)
		return nil
	})
	return socket, err
}

// bindPort binds a packet socket of the test switch to an interface, so that it receives all frames that arrive there.
// Frames carry the kernel's offload header (see offloadBytes). Outgoing frames are ignored, so that the switch never
// forwards what was sent out of this port. Large buffers absorb bursts.
func bindPort(fd int, name string) error {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return err
	}
	if err := unix.IoctlIfreq(fd, unix.SIOCGIFINDEX, request); err != nil {
		return err
	}
	for _, option := range []struct{ level, name, value int }{
		{unix.SOL_PACKET, unix.PACKET_VNET_HDR, 1},
		{unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1},
		{unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, receiveBytes},
		{unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, receiveBytes},
	} {
		if err := unix.SetsockoptInt(fd, option.level, option.name, option.value); err != nil {
			return err
		}
	}
	const all = unix.ETH_P_ALL>>8 | unix.ETH_P_ALL&0xff<<8 // in network byte order
	return unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: int(request.Uint32())})
}
