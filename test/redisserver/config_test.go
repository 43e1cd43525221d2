package redisserver

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

func TestConfigKnowsTheDirectives(t *testing.T) {
	s := newServer(t)
	s.start("tcp-keepalive 60\nhz 20\nhash-max-ziplist-entries 7\nappendfsync no")
	s.want(`CONFIG GET tcp-keepalive => "60"
		CONFIG GET hz => "20"
		CONFIG GET replicaof => "replicaof"
		CONFIG GET hash-max-listpack-entries => "7"
		CONFIG SET stop-writes-on-bgsave-error no appendfsync everysec min-replicas-to-write 0 maxclients 50 => OK
		CONFIG GET stop-writes* => "no"
		CONFIG GET appendfsync => "always"
		CONFIG GET maxclients => "50"
		CONFIG SET hz 30 maxclients 0 => ERR
		CONFIG GET hz => "20"
		CONFIG SET min-replicas-to-write 1 => ERR
		CONFIG SET bind 127.0.0.2 => ERR
		CONFIG SET tls-auth-clients no => ERR
		CONFIG SET tls-ciphersuites TLS_AES_256_GCM_SHA384 => ERR
		CONFIG SET acl-pubsub-default allchannels => ERR
		CONFIG SET requirepass (redacted) => ERR
		CONFIG SET dir / => ERR
		CONFIG SET dbfilename other => ERR
		CONFIG SET cluster-config-file other => ERR`)

	// The manual's list is generated from the table.
	manual, err := os.ReadFile("../../docs/reference/redis-server.md")
	must(t, err)
	_, honored, _ := strings.Cut(string(manual), "### Honored")
	honored, _, _ = strings.Cut(honored, "### Ignored")
	conn, unknown := harness.Dial(t, s.address()), ""
	for _, row := range regexp.MustCompile("(?m)^\\| `(.*?)` \\|").FindAllStringSubmatch(honored, -1) {
		for name := range strings.SplitSeq(row[1], "`, `") {
			if len(harness.Do(t, conn, "CONFIG", "GET", name).Elems) != 2 {
				unknown += " " + name
			}
		}
	}
	if want := " user rename-command loadmodule include"; unknown != want { // as in Redis
		t.Errorf("CONFIG GET lacks%s, want only%s", unknown, want)
	}

	harness.Do(t, conn, "CONFIG", "SET", "maxclients", "1")
	output, _ := s.run("", require.Tool(t, "redis-cli"), "-p", s.port, "PING")
	harness.WantTold(t, "a second client", output, "max number of clients")
}

func TestEmptyDBFilename(t *testing.T) {
	s := newServer(t)
	for _, count := range []string{"1", "2"} {
		s.start(`dbfilename ""`)
		s.want("INCR n => " + count + "\nCONFIG GET save => \"\"\nSAVE => OK")
	}
	if s.read("dump.rdb") != "" {
		t.Error("dump.rdb was written")
	}
}

// A repair, as for a damaged AOF, would discard all data.
func TestCompressedFilesOfValkeyAreRefusedWithTheRemedy(t *testing.T) {
	s := newServer(t)
	for name, appendOnly := range map[string]string{"dump.rdb": "no", "appendonly.aof": "yes"} {
		s.write(name, "VCS\x01\x02\x00\x01 and a frame")
		output, _ := s.run("", s.path("redis-server"), "--bind", "127.0.0.1", "--port", s.port, "--appendonly", appendOnly)
		harness.WantTold(t, name, output, "rdbcompression yes")
	}
}

func TestOutputBufferLimitsAreHonored(t *testing.T) {
	s := newServer(t, "KATAKV_MEMORY=512MiB")
	s.start("client-output-buffer-limit pubsub 512mb 0 0\nclient-output-buffer-limit replica 1mb 1kb 5")
	s.want(`CONFIG GET client-output-buffer-limit => normal 0 0 0 slave 1048576 1024 5 pubsub 536870912 0 0`)
	s.await("output", "client-output-buffer-limit is capped by the node's memory")

	harness.Do(t, harness.Dial(t, s.address()), "SUBSCRIBE", "news")
	publisher, message := harness.Dial(t, s.address()), strings.Repeat("m", 1<<20)
	accepted := 0
	for accepted < 200 && harness.Do(t, publisher, "PUBLISH", "news", message).Int == 1 {
		accepted++
	}
	if accepted < 120 || accepted > 140 {
		t.Errorf("%d MiB have waited for the subscriber, want a quarter of the memory", accepted)
	}
}
