package redisserver

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

func TestEachStartReplacesUsersAndParameters(t *testing.T) {
	s := newServer(t)
	s.start("requirepass old\nuser app on >secret ~app:* +get\nnotify-keyspace-events Ex\nmaxmemory 1gb\n" +
		"maxmemory-policy allkeys-lru\nslowlog-max-len 7\ndatabases 2\nproto-max-bulk-len 1mb")
	s.want(`
		SET k v => NOAUTH
		AUTH old => OK
		SET k v => OK
		CONFIG GET maxmemory notify-keyspace-events slowlog-max-len => "1073741824","notify-keyspace-events","xE","slowlog-max-len","7"
		SELECT 2 => out of range
		COPY k k DB 2 => out of range
		SWAPDB 1 2 => out of range
		KATA IN 1 SET app:k v => OK
		DEBUG SLEEP 0 => not allowed
		ACL SETUSER added on >secret +@all => OK
		ACL SAVE => not supported
		AUTH app secret => OK
		GET k => NOPERM
		KATA IN 0 GET app:k => NULL
		KATA IN 1 GET app:k => 'select'
		SHUTDOWN => NOPERM`)
	conn := harness.DialWith(t, s.address(), clientWith("old"))
	if _, err := conn.Do(t.Context(), "SET", "large", strings.Repeat("x", 2<<20)); err == nil {
		t.Error("a value above proto-max-bulk-len was accepted")
	}

	// Nobody may manage users in this configuration.
	s.start("user default on >new ~* +@all -@admin")
	s.want(`
		AUTH old => WRONGPASS
		AUTH app secret => WRONGPASS
		AUTH added secret => WRONGPASS
		AUTH new => OK
		SHUTDOWN => NOPERM`)

	s.start("enable-debug-command local")
	s.want(`
		GET k => "v"
		DEBUG SLEEP 0 => OK
		CONFIG GET maxmemory maxmemory-policy notify-keyspace-events => "0","maxmemory-policy","noeviction","notify-keyspace-events",""`)
	harness.Do(t, harness.Dial(t, s.address()), "SET", "large", strings.Repeat("x", 20<<20))

	s.env = []string{"KATAKV_PASSWORD=variable"}
	s.start("requirepass directive")
	s.want("AUTH directive => WRONGPASS\nAUTH variable => OK")
}

func TestACLFile(t *testing.T) {
	s := newServer(t)
	s.write("users.acl", "user default on >admin ~* +@all\nuser app on >secret ~* +@all -@dangerous\n")
	const directives = "aclfile users.acl\nacl-pubsub-default allchannels"
	s.start(directives)
	s.want(`
		AUTH app secret => OK
		ACL LOAD => NOPERM
		ACL SAVE => NOPERM
		AUTH admin => OK
		ACL SETUSER saved on >secret +publish (~a:* +get) => OK
		ACL SAVE => OK
		ACL SETUSER unsaved on >secret => OK`)
	s.start(directives)
	s.want("AUTH unsaved secret => WRONGPASS\nAUTH saved secret => OK\nPUBLISH news hello => 0\nGET a:1 => NULL")

	s.write("users.acl", "user default on >admin ~* +@all\nuser broken +nothing\n")
	s.want("AUTH admin => OK\nACL LOAD => line 2\nAUTH app secret => OK")
	s.write("users.acl", "user default on >admin ~* +@all\n")
	s.want("AUTH admin => OK\nACL LOAD => OK\nAUTH app secret => WRONGPASS")
}

func TestRenamedCommands(t *testing.T) {
	for _, cores := range []int{1, 6} { // with several shards, scripts run in the cross-shard executor
		t.Run(fmt.Sprint(cores, " cores"), func(t *testing.T) {
			web := require.FreeAddr(t)
			s := newServer(t, "KATAKV_HTTP_LISTEN="+web, fmt.Sprint("KATAKV_CORES=", cores))
			s.start("rename-command FLUSHALL ''\nrename-command DEL remove\nrename-command CONFIG c1\n" +
				"rename-command c1 c2\nrename-command SAVE ''\nrename-command SHUTDOWN ''\nrename-command PFDEBUG ''")
			s.want(`
				MSET a 1 b 2 c 3 d 4 e 5 => OK
				FLUSHALL => unknown command
				SHUTDOWN => unknown command
				del a => unknown command
				REMOVE a => 1
				CONFIG GET port => unknown command
				c1 GET port => unknown command
				c2 GET port => "port"
				KATA DEL e => renamed or disabled
				KATA EACH DEL e => renamed or disabled
				KATA IN 0 FLUSHALL => renamed or disabled
				KATA ONCE id DEL e => renamed or disabled
				KATA JOURNEY KATA DEL e => renamed or disabled
				KATA TRANSACTION e 0 2 DEL e => renamed or disabled
				EVAL "return redis.call('del', KEYS[1])" 1 e => Unknown Redis command
				EVAL "return redis.call('del', KEYS[1], KEYS[2])" 2 e b => Unknown Redis command
				EVAL "return redis.call('kata', 'del', KEYS[1])" 1 e => ERROR
				EVAL "return redis.call('remove', KEYS[1], KEYS[2])" 2 b c => 2
				FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function(k) return redis.call('del', k[1]) end)" => "l"
				FCALL f 1 e => Unknown Redis command
				MULTI => OK
				EVAL "return redis.call('del', KEYS[1])" 1 e => QUEUED
				REMOVE d => QUEUED
				EXEC => Unknown Redis command
				KEYS * => "e"`)

			// A transaction that arrives in one piece takes another path.
			conn := harness.Dial(t, s.address())
			must(t, errors.Join(conn.Send("MULTI"), conn.Send("DEL", "e"), conn.Send("EXEC"), conn.Send("DBSIZE"), conn.Flush(t.Context())))
			var replies []string
			for range 4 {
				reply, err := conn.Receive(t.Context())
				replies = append(replies, fmt.Sprint(reply.Text(), err))
			}
			harness.WantTold(t, "a pipeline", strings.Join(replies, "\n"), "OK", "unknown command", "EXECABORT", "\n1")

			for method, want := range map[string]int{http.MethodDelete: http.StatusForbidden, http.MethodGet: http.StatusOK} {
				if answer, err := harness.HTTPDo(method, web, harness.KeyPath("e"), nil); err != nil || answer.Status != want {
					t.Errorf("%s: got %d, %v, want %d", method, answer.Status, err, want)
				}
			}
		})
	}
}
