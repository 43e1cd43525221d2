package discovery_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/discovery"
)

// port serves an announcement, and returns its address.
func port(t *testing.T, a discovery.Announcement) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.Header) > 0 {
			t.Errorf("the probe has the headers %v", r.Header)
		}
		w.Header().Set(discovery.Header, a.Encode())
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// replying serves a fixed reply, and returns its address.
func replying(t *testing.T, reply string) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = io.WriteString(conn, reply)
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
	}()
	return listener.Addr().String()
}

func TestResolve(t *testing.T) {
	plainOf := func(process, cluster string) string {
		return port(t, discovery.Announcement{Port: discovery.Plain, Process: process, ClusterTag: cluster})
	}
	pointing := func(kind discovery.Port, cluster string, separate bool, plain ...string) string {
		return port(t, discovery.Announcement{
			Port: kind, Process: "p1", ClusterTag: cluster, SeparateDatabase0: separate,
			Addresses: map[discovery.Port][]string{discovery.Plain: plain},
		})
	}
	own, sibling, foreign, clusterless := plainOf("p1", "c1"), plainOf("p2", "c1"), plainOf("p3", "c2"), plainOf("p4", "")
	_, ownPort, _ := net.SplitHostPort(own)
	for _, test := range []struct {
		name, given string
		sameNode    bool
		want        string // empty: the given address
		problem     string
	}{
		{name: "the right port", given: own},
		{name: "another port", given: pointing(discovery.HTTP, "c1", false, own), want: own},
		{name: "the listening port", given: pointing(discovery.HTTP, "c1", false, foreign, ":"+ownPort), want: own},
		{name: "a load balancer", given: pointing(discovery.HTTP, "c1", false, sibling), want: sibling},
		{name: "one node", given: pointing(discovery.HTTP, "c1", false, sibling), sameNode: true, problem: "not reachable"},
		{name: "another cluster", given: pointing(discovery.HTTP, "c1", false, foreign), problem: "not reachable at " + foreign},
		{name: "no cluster", given: pointing(discovery.HTTP, "", false, clusterless), problem: "not reachable"},
		{name: "separate database 0", given: pointing(discovery.Cluster, "c1", true, own)},
		{name: "Redis", given: replying(t, "-ERR wrong number of arguments for 'get' command\r\n")},
		{name: "an earlier release", given: replying(t, "HTTP/1.1 400 Bad Request\r\n\r\n")},
		{name: "TLS", given: replying(t, "HTTP/1.0 400 Bad Request\r\n\r\nthis port speaks TLS only"), problem: "--tls-ca"},
		{name: "a Unix socket", given: "/run/redis.sock"},
	} {
		t.Run(test.name, func(t *testing.T) {
			resolver := discovery.Resolver{Accept: []discovery.Port{discovery.Plain}, SameNode: test.sameNode}
			got := resolver.ResolveAll(t.Context(), []string{test.given})[0]
			if test.want == "" {
				test.want = test.given
			}
			if got.Address != test.want || (got.Problem != nil) != (test.problem != "") ||
				!strings.Contains(fmt.Sprint(got.Problem), test.problem) {
				t.Errorf("got %+v, want %s and the problem %q", got, test.want, test.problem)
			}
		})
	}

	cluster := pointing(discovery.Cluster, "c1", false, own)
	for _, test := range []struct{ given, want []string }{
		{[]string{cluster, cluster}, []string{cluster, cluster}},
		{[]string{cluster, sibling}, []string{own, sibling}},
	} {
		var got []string
		resolver := discovery.Resolver{Accept: []discovery.Port{discovery.Plain, discovery.Cluster}}
		for _, r := range resolver.ResolveAll(t.Context(), test.given) {
			got = append(got, r.Address)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%v: got %v, want %v", test.given, got, test.want)
		}
	}
}
