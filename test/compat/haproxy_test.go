package compat

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"
)

// TestHAProxy runs deploy/haproxy.cfg through a rolling restart, and the removal and the death of a node.
func TestHAProxy(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	haproxy := tool(t, "haproxy")
	redis.SetLogger(silence{})
	t.Parallel()
	to, _ := startKatakv(t, "--nodes", "4", "--shards", "3", "--serve-args", "--shutdown-delay 2s")
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	socket, err := listener.File()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	shipped, err := os.ReadFile("../../deploy/haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	config, path := string(shipped), filepath.Join(t.TempDir(), "haproxy.cfg")
	replace := func(example, actual string) {
		if !strings.Contains(config, example) {
			t.Fatalf("haproxy.cfg has no %q", example)
		}
		config = strings.Replace(config, example, actual, 1)
	}
	replace("127.0.0.1:6379", "fd@3")
	for i, n := range to.nodes[:3] {
		replace(fmt.Sprintf("127.0.0.1:730%d port 740%[1]d", i+1), fmt.Sprint(n.Plain, " port ", split(t, n.HTTP).Port))
	}
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(haproxy, "-db", "-n", "500", "-f", path)
	cmd.ExtraFiles, cmd.Stderr = []*os.File{socket}, t.Output()
	startProcess(t, cmd)

	all := startCounters(t, setup{Nodes: []string{listener.Addr().String()}})
	defer all.stop()
	checkRollingRestart(t, to.nodes[:3], all)
	all.checkGraceful(t, "a drain and removal", func() {
		for _, verb := range []string{"drain", "remove"} {
			waitUntil(t, verb, func() bool { return works(to.nodes[1].binary, verb, "n1", "--wait", "--addr", to.http[1])() == nil })
		}
		waitUntil(t, "the end of the removed node", func() bool { return syscall.Kill(to.nodes[0].PID, 0) != nil })
		all.awaitProgress(t, "a removal")
	})
	signal(t, to.nodes[1].PID, syscall.SIGKILL)
	all.awaitProgress(t, "a kill")
}
