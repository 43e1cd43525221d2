package redisserver

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

// sharedNetwork returns two deployments with the same peer list. Each name resolves to a loopback address of both, the
// first deployment's first.
func sharedNetwork(t *testing.T) (first, second members) {
	require.Root(t)
	require.Available(t, exec.Command(require.Tool(t, "unshare"), "--mount", "true").Run())
	port := require.FreePort(t)
	peers := fmt.Sprintf("KATAKV_PEERS=redis-1:%s,redis-2:%[1]s,redis-3:%[1]s", port)
	all := members{newServer(t)}
	for range 5 {
		all = append(all, anotherServer(t))
	}
	var hosts strings.Builder
	for i, s := range all {
		ip, name := fmt.Sprint("127.0.0.", 11+i), fmt.Sprint("redis-", 1+i%3)
		fmt.Fprintln(&hosts, ip, name)
		s.env = []string{
			peers, clusterSecret,
			"KATAKV_PEER_LISTEN=" + net.JoinHostPort(ip, port), "KATAKV_ADVERTISE_PEER=" + net.JoinHostPort(name, port),
		}
	}
	for _, s := range all {
		s.write("hosts", hosts.String())
		s.write("nsswitch.conf", "hosts: files\n")
		program, err := os.Readlink(s.path("redis-server"))
		must(t, err)
		must(t, os.Remove(s.path("redis-server")))
		s.write("redis-server", `#!/bin/sh
exec unshare --mount sh -ec 'mount --bind hosts /etc/hosts; mount --bind nsswitch.conf /etc/nsswitch.conf
exec "$0" redis-server "$@"' '`+program+`' "$@"`)
		must(t, os.Chmod(s.path("redis-server"), 0o700)) //nolint:gosec // it is a program
	}
	return all[:3], all[3:]
}

func TestDeploymentsThatShareANetwork(t *testing.T) {
	first, second := sharedNetwork(t)
	first.start("")
	first[0].want("SET k first => OK")

	// With the same secret, the empty nodes wait, even the one whose namesake is down. A member can still restart.
	first[1].kill()
	for _, s := range second {
		s.begin("")
		s.await("output", "leads to 2 different nodes")
	}
	first[1].start("")
	first[1].want("GET k => first")

	for _, s := range second {
		s.kill()
		s.env = append(s.env, "KATAKV_CLUSTER_SECRET="+strings.Repeat("5a", 32))
	}
	second.start("")
	second[0].want("GET k => NULL\nSET k second => OK")
	second[2].want("GET k => second")
	second[2].await("output", "a peer's name leads to several nodes")
	first[2].want("GET k => first")
	first.awaitVoters()
	second.awaitVoters()
}
