package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// dialogues have lines of the form "CONNECTION COMMAND => PATTERN". Without a pattern, no reply is read; without a
// command, none is sent. The pattern sees spaces in place of line ends. $ID is the last integer reply.
var dialogues = map[string]string{
	"denials in scripts": `
		a ACL SETUSER u on nopass +@all -incr ~ok* => OK
		b AUTH u x => OK
		b EVAL "return redis.call('incr', 'ok')" 0 => ^-.*ACL failure in script
		a ACL LOG 1 => count :1 .* command .* lua .* incr .* u
		b EVAL_RO "redis.pcall('get', 'secret') return 1" 0 => ^:1
		a ACL LOG 1 => count :1 .* key .* lua .* secret
		b MULTI => OK
		b EVAL "redis.pcall('publish', 'news', 1) return redis.call('del', unpack(KEYS))" 3 ok1 ok2 ok3 => QUEUED
		b EXEC => ^\*1 :0
		b EVAL "return redis.acl_check_cmd('get', 'other')" 0 => -1
		a ACL LOG 1 => count :1 .* channel .* lua .* news`,
	"revoked channel": `
		a ACL SETUSER s on nopass +@all &one &two => OK
		b AUTH s x => OK
		c AUTH s x => OK
		b SUBSCRIBE one => :1
		c SUBSCRIBE two => :1
		a ACL SETUSER s resetchannels &two => OK
		b => EOF
		c PING => pong`,
	"write pause": `
		a FUNCTION LOAD "#!lua name=l\nredis.register_function{function_name='f', flags={'no-writes'}, callback=function() return 2 end}" => l
		e MULTI => OK
		e PUBLISH channel message => QUEUED
		a CLIENT PAUSE 90000 WRITE => OK
		b EVAL "#!lua flags=no-writes\nreturn 1" 0 => :1
		b FCALL f 0 => :2
		b MULTI => OK
		b FCALL f 0 => QUEUED
		b EXEC => :2
		b EVAL "return 3" 0
		c FLUSHALL
		d PUBLISH channel message
		e EXEC
		a INFO clients => eventually blocked_clients:4
		a CLIENT UNPAUSE => OK
		b => :3
		c => OK
		d => :0`,
	"skipped confirmation": `
		a CLIENT REPLY SKIP
		a SUBSCRIBE x y => x :1
		a => y :2
		a PING => pong`,
	"redirect before SUBSCRIBE": `
		a CLIENT ID => :
		b CLIENT TRACKING ON REDIRECT $ID => OK
		a SUBSCRIBE __redis__:invalidate => :1
		b GET cached => -1
		c SET cached 1 => OK
		a => message .* cached`,
	"redirect with RESP3": `
		a HELLO 3 => proto
		a CLIENT ID => :
		b CLIENT TRACKING ON BCAST REDIRECT $ID => OK
		c SET pushed 1 => OK
		a => ^>2 .* invalidate`,
	"LTRIM that removes nothing": `
		a RPUSH trimmed x => :
		a WATCH trimmed untrimmed => OK
		b LTRIM untrimmed 0 -1 => OK
		a CLIENT INFO => flags=N
		b LTRIM trimmed 0 -1 => OK
		a MULTI => OK
		a EXEC => ^\*-1`,
	"rejected EXEC": `
		a WATCH guard => OK
		a SUBSCRIBE x => :1
		a EXEC => ^-EXECABORT Transaction discarded because of: Can't execute 'exec'
		a UNSUBSCRIBE => :0
		b SET guard 1 => OK
		a MULTI => OK
		a EXEC => ^\*0
		b ACL SETUSER noexec on nopass +@all -exec ~* => OK
		c AUTH noexec x => OK
		c WATCH guard => OK
		c EXEC => ^-EXECABORT Transaction discarded because of: NOPERM
		c CLIENT INFO => watch=0
		c CLIENT ID => :
		c MULTI => OK
		c EXEC => ^-EXECABORT Transaction discarded because of: NOPERM
		b CLIENT LIST ID $ID => flags=N`,
	"client flags": `
		a CLIENT NO-EVICT ON => OK
		a CLIENT NO-TOUCH ON => OK
		a WATCH flagged other => OK
		a CLIENT INFO => flags=eT
		b SET flagged 1 => OK
		a CLIENT INFO => flags=deT
		a MULTI => OK
		a EXEC => ^\*-1
		a CLIENT NO-EVICT OFF => OK
		a WATCH flagged => OK
		a CLIENT INFO => flags=T
		a MULTI => OK
		a EXEC => ^\*0
		a WATCH flagged => OK
		a DEL flagged => :1
		a CLIENT INFO => flags=dT
		a CLIENT NO-EVICT ON => OK
		a RESET => RESET
		a CLIENT INFO => flags=N`,
	"failed authentication": `
		a AUTH nobody x => WRONGPASS
		a ACL LOG 1 => object .4 AUTH
		a auth nobody x => WRONGPASS
		a ACL LOG 1 => object .4 auth
		a HELLO 2 AUTH nobody x => WRONGPASS
		a ACL LOG 1 => object .5 HELLO`,
	"redirect to nobody": `
		a CLIENT TRACKING ON REDIRECT 0 => does not exist
		a CLIENT TRACKING OFF REDIRECT 0 => does not exist
		a CLIENT TRACKING ON REDIRECT -1 => does not exist
		a CLIENT GETREDIR => :-1`,
	"role in scripts": `
		a EVAL "return redis.call('info', 'replication')" 0 => ^.\d+ # Replication role:master
		a EVAL_RO "return redis.call('info')" 1 k => redis_version:.* role:master
		a EVAL "return redis.call('info', 'REPLICATION', 'server')" 3 a b c => redis_version:.* role:master`,
	"Lua": `
		a EVAL "return ('a\\\r\nb\\\n\rc\\\rd' .. [[\r\ne\rf]]):gsub('\\n', '/')" 0 => a/b/c/de/f
		a EVAL "-- comment\rreturn 1" 0 => :1
		a EVAL "local t = os.clock() while os.clock() - t < 0.01 do end return 1" 0 => :1`,
}

// TestDialoguesAsInRedis runs the same conversations of several connections with Redis and with a cluster.
func TestDialoguesAsInRedis(t *testing.T) {
	t.Parallel()
	cluster := harness.Start(t, localcluster.Options{})
	for server, address := range map[string]string{"redis": require.LatestRedis(t), "katakv": cluster.Nodes[0].Plain} {
		for name, dialogue := range dialogues {
			t.Run(server+"/"+name, func(t *testing.T) { runDialogue(t, address, dialogue) })
		}
	}
	t.Run("half close", func(t *testing.T) {
		conn, pairs := dialTCP(t, cluster.Nodes[0].Plain), harness.Sized(2000, 30_000)
		go func() {
			send(conn, strings.Repeat("SET half v\r\nPUBLISH half v\r\n", pairs))
			_ = conn.CloseWrite()
		}()
		if replies, err := io.ReadAll(conn); string(replies) != strings.Repeat("+OK\r\n:0\r\n", pairs) {
			t.Errorf("%d of %d writes were acknowledged: %v", strings.Count(string(replies), "OK"), pairs, err)
		}
	})
	t.Run("half close with blocking pops", func(t *testing.T) {
		for _, pop := range []string{"BLPOP jobs 0\r\n", "BLPOP jobs others 0\r\n"} {
			conn := dialTCP(t, cluster.Nodes[1].Plain)
			send(conn, strings.Repeat("RPUSH jobs work\r\n"+pop, 20)+pop+"PING\r\n")
			check(t, conn.CloseWrite())
			replies, err := io.ReadAll(conn)
			if text := string(replies); strings.Count(text, "work") != 20 || !strings.HasSuffix(text, "work\r\n") {
				t.Errorf("got %q, %v", replies, err)
			}
		}
	})
}

func dialTCP(t *testing.T, address string) *net.TCPConn {
	conn, err := net.Dial("tcp", address)
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	check(t, conn.SetDeadline(time.Now().Add(harness.Patience)))
	return conn.(*net.TCPConn)
}

func runDialogue(t *testing.T, address, dialogue string) {
	conns, readers, id := map[byte]net.Conn{}, map[byte]*bufio.Reader{}, ""
	for line := range strings.Lines(strings.TrimSpace(dialogue)) {
		line = strings.TrimSpace(line)
		who := line[0]
		if conns[who] == nil {
			conns[who] = dialTCP(t, address)
			readers[who] = bufio.NewReader(conns[who])
		}
		command, pattern, _ := strings.Cut(line[1:], " => ")
		pattern, repeats := strings.CutPrefix(pattern, "eventually ")
		step := func() error {
			if command != "" {
				send(conns[who], strings.ReplaceAll(command[1:], "$ID", id)+"\r\n")
			}
			if pattern == "" {
				return nil
			}
			reply, err := readAnswer(readers[who])
			if number, ok := strings.CutPrefix(reply, ":"); ok {
				id = strings.TrimSpace(number)
			}
			if got := fmt.Sprint(strings.ReplaceAll(reply, "\r\n", " "), err); !regexp.MustCompile(pattern).MatchString(got) {
				return fmt.Errorf("%s: got %s", line, got)
			}
			return nil
		}
		if repeats {
			harness.Eventually(t, step)
		} else {
			check(t, step())
		}
	}
}
