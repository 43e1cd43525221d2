package redisserver

import (
	"os"
	"testing"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

const inImage = "KATAKV_IN_IMAGE=redis"

// stackVariables returns the variables of a service of Redis Stack, whose data is in the subdirectory stack.
func (s *server) stackVariables(options string) []string {
	must(s.t, os.MkdirAll(s.path("stack"), 0o700))
	return []string{
		inImage, "SKIP_DROP_PRIVS=1", "REDIS_DATA_DIR=" + s.path("stack"), "REDISEARCH_ARGS=DEFAULT_DIALECT 2 MINPREFIX 1",
		"REDIS_ARGS=--bind 127.0.0.1 --port " + s.port + " " + options,
	}
}

// TestStackVariablesAfterACrash has an AOF that is newer than the RDB file.
func TestStackVariablesAfterACrash(t *testing.T) {
	s := newServer(t)
	s.env = s.stackVariables(`--appendonly yes --maxmemory 192mb --requirepass secret --save ""`)
	redis := harness.Dial(t, require.LatestRedis(t, "--dir", s.path("stack"), "--appendonly", "yes", "--appendfsync", "always"))
	harness.Do(t, redis, "SET", "k", "older")
	harness.Do(t, redis, "SAVE")
	harness.Do(t, redis, "SET", "k", "latest")
	_, _ = redis.Do(t.Context(), "SHUTDOWN", "NOSAVE") // it closes the connection

	s.startProgram("output", s.path("redis-server"))
	s.want(`GET k => NOAUTH
		AUTH secret => OK
		GET k => latest
		CONFIG GET maxmemory => 201326592
		CONFIG GET save => "save",""
		FT.CONFIG GET DEFAULT_DIALECT => "2"`)
	s.await("output", "not applied: MINPREFIX 1")
}

// TestStackDirectoryAfterAnUpgrade has the data where release 0.8.0 has put it, which ignored REDIS_DATA_DIR.
func TestStackDirectoryAfterAnUpgrade(t *testing.T) {
	s := newServer(t)
	s.start("")
	s.want("SET k ours => OK")
	s.env = s.stackVariables("")
	s.startProgram("output", s.path("redis-server"))
	s.want("GET k => ours")
	s.await("output", "the data stays in")
}

func TestRedisStackServer(t *testing.T) {
	s := newServer(t, "REDISEARCH_ARGS=DEFAULT_DIALECT 3")
	must(t, os.Symlink(harness.Executable, s.path("redis-stack-server")))
	s.write("stack.conf", "requirepass secret\ndaemonize yes\nloadmodule /opt/redis-stack/lib/redistimeseries.so")
	s.startProgram("output", s.path("redis-stack-server"), "stack.conf", "--bind 127.0.0.1 --port "+s.port, "--dir", s.dir)
	s.want("PING => NOAUTH\nAUTH secret => OK\nCONFIG GET search-default-dialect => 3")
	s.await("output", "does not support time series")
}

// TestBloomArguments also has a filter that Redis has created with them, in an AOF.
func TestBloomArguments(t *testing.T) {
	s := newServer(t)
	s.env = append(s.stackVariables("--appendonly yes"), "REDISBLOOM_ARGS=ERROR_RATE 0.001 initial_size 400")
	s.write("stack/appendonly.aof", string(resp.AppendCommandStrings(nil, "BF.ADD", "logged", "a")))
	s.startProgram("output", s.path("redis-server"))
	s.want(`CONFIG GET bf-error-rate => 0.001
		BF.ADD new a => 1
		BF.INFO new CAPACITY => 400
		BF.INFO logged CAPACITY => 400`)
}
