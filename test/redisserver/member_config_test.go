package redisserver

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

func TestMembersApplyOnlyTheirChanges(t *testing.T) {
	m := newMembers(t, "KATAKV_SYNC=everysec")
	const common = "maxmemory 1gb\nnotify-keyspace-events Ex\nmin-replicas-to-write 1\nrename-command DEL \"\"\n"
	m.start(common + "requirepass old")
	for _, s := range m {
		s.want(`GET k => NOAUTH
			AUTH old => OK
			CONFIG GET maxmemory => "1073741824"
			CONFIG GET notify-keyspace-events => "xE"
			CONFIG GET appendfsync => "always"
			EVAL "return redis.call('del', KEYS[1])" 1 k => ERROR
			WAIT 1 0 => 1
			ROLE => master`)
		if strings.Contains(s.read("output"), "the cluster differs") {
			t.Error("a founder reports differences")
		}
	}

	m[2].kill()
	m[0].start(common + "requirepass new")
	m[1].want("AUTH old => WRONGPASS\nAUTH new => OK")
	m[0].kill()
	m[1].kill()
	// This node has stored the old password, and nobody can tell it the new one.
	m[2].begin(common + "requirepass old\nmaxmemory 2gb\ntimeout 500")
	m[2].await("output", "does not serve clients yet")
	m[1].start(common + "requirepass old")
	m[2].await("output", "Ready to accept connections")
	m[2].await("output", "password of default")
	m[2].want("AUTH old => WRONGPASS\nAUTH new => OK\n" + `CONFIG GET timeout => "500"`)
	m[1].want(`AUTH new => OK
		CONFIG GET maxmemory => "2147483648"
		CONFIG GET timeout => "0"`)
}

func TestJoinerWaitsForAPassword(t *testing.T) {
	m := newMembers(t)
	m[0].startAlone("")
	m[1].begin("maxmemory 2gb")
	m[2].begin("requirepass secret")
	m[0].start("maxmemory 1gb")
	m[1].await("output", "Ready to accept connections")
	m[2].await("output", "open to everybody")
	m[1].want(`CONFIG GET maxmemory => "1073741824"
		CONFIG SET requirepass secret => OK`)
	m[2].await("output", "Clients must authenticate")
}

func TestACLFileOfAMember(t *testing.T) {
	m := newMembers(t)
	for _, s := range m {
		s.write("users.acl", "user app on >first +@all\n")
	}
	m.start("aclfile users.acl")
	m[0].want("ACL SETUSER app resetpass >saved => OK\nACL SAVE => OK")
	m[1].write("users.acl", "user app on >loaded +@all\n")
	m[1].want("ACL LOAD => OK")
	m[2].want("AUTH app loaded => OK\nACL SETUSER app resetpass >latest => OK")
	m.start("aclfile users.acl")
	m[0].want("AUTH app latest => OK")
}

func TestSingleNodesWithPeersChangeThePassword(t *testing.T) {
	m := newMembers(t)
	start := func(password string, servers ...*server) {
		for _, s := range servers {
			s.kill()
			s.env = append(s.env, "KATAKV_PASSWORD="+password)
			s.process = s.launch("output", "", harness.Executable, "serve", "--single", "--plain-listen", s.address(),
				"--cluster-listen", require.FreeAddr(t), "--http-listen", require.FreeAddr(t))
		}
		for _, s := range servers {
			s.await("output", "listens: ")
		}
	}
	start("", m...)
	for _, s := range m {
		s.await("output", "part of a cluster now")
	}
	start("old", m...)
	start("new", m[0])
	start("old", m[1])
	m[0].want("AUTH old => WRONGPASS\nAUTH new => OK")
}
