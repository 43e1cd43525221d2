package contact

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// exchangeTimeout bounds the delay that a hung server adds to a command, and the reverse.
	exchangeTimeout = 5 * time.Second
	// maxDetailsBytes is ample for three paths and a password.
	maxDetailsBytes = 64 << 10
	// acceptPause follows a failure to accept, such as a lack of file descriptors.
	acceptPause = time.Second
)

// Offer gives the details to the container's commands until ctx ends. instance distinguishes servers in one container.
func Offer(ctx context.Context, instance string, details Details) error {
	listener, err := net.ListenUnix("unix", socketOf(instance))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	go func() {
		for ctx.Err() == nil {
			conn, err := listener.AcceptUnix()
			if err != nil {
				clock.SleepUnless(ctx.Done(), acceptPause)
				continue
			}
			if mayKnow(peerOf(conn), os.Geteuid()) && conn.SetDeadline(time.Now().Add(exchangeTimeout)) == nil {
				_ = json.NewEncoder(conn).Encode(details) // an error means that the command has gone
			}
			_ = conn.Close()
		}
	}()
	return nil
}

// Find returns the details of the container's server, or nil if there is none or it does not trust this process.
func Find(instance string) *Details {
	conn, err := net.DialUnix("unix", nil, socketOf(instance))
	if err != nil {
		return nil
	}
	defer conn.Close()
	var details Details
	if !inContainer(peerOf(conn)) || conn.SetDeadline(time.Now().Add(exchangeTimeout)) != nil ||
		json.NewDecoder(io.LimitReader(conn, maxDetailsBytes)).Decode(&details) != nil {
		return nil
	}
	return &details
}

func socketOf(instance string) *net.UnixAddr {
	sum := sha256.Sum256([]byte(containerOf("self") + instance))
	return &net.UnixAddr{Net: "unix", Name: fmt.Sprintf("@katakv-%x", sum[:16])}
}

// mayKnow reports whether a process may have the details of a server that runs as the given user.
func mayKnow(peer *syscall.Ucred, user int) bool {
	return inContainer(peer) && (peer.Uid == 0 || int(peer.Uid) == user)
}

// inContainer reports whether a process is in the same container as this one. peer may be nil.
func inContainer(peer *syscall.Ucred) bool {
	own := containerOf("self")
	return peer != nil && own != "" && containerOf(strconv.Itoa(int(peer.Pid))) == own
}

// containerOf identifies the mount namespace of a process by the id of its first mount, because the link to the
// namespace is unreadable for other users. It returns "" for a process that this one cannot see, whose pid is 0.
func containerOf(pid string) string {
	mounts, _ := os.ReadFile("/proc/" + pid + "/mountinfo")
	id, _, _ := strings.Cut(string(mounts), " ")
	return id
}

// peerOf returns the process at the other end of a connection, or nil.
func peerOf(conn *net.UnixConn) (peer *syscall.Ucred) {
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // after an error, peer stays nil
			if found, err := syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED); err == nil {
				peer = found
			}
		})
	}
	return peer
}
