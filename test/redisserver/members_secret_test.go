package redisserver

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

func TestMemberWithWrongSecret(t *testing.T) {
	m := newMembers(t)
	last := m[2]
	last.env = append(last.env, "KATAKV_CLUSTER_SECRET_FILE="+last.path("secret"))
	last.write("secret", strings.Repeat("5a", 32))
	for _, s := range m {
		s.begin("")
	}
	for _, s := range m {
		s.await("output", "it has a different cluster secret")
	}

	_, secret, _ := strings.Cut(clusterSecret, "=")
	last.write("secret", "\ufeff"+secret+"\r\n")
	last.begin("")
	for _, s := range m {
		s.await("output", "Ready to accept connections")
		replies, _ := s.run("CONFIG GET *\nINFO everything\n", require.Tool(t, "redis-cli"), "-p", s.port)
		if !strings.Contains(replies, "redis_version") || strings.Contains(replies+s.read("output"), secret) {
			t.Errorf("want replies and a log without the secret, got:\n%s\n%s", replies, s.read("output"))
		}
	}
}
