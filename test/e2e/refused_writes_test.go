package e2e

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// admissionLibrary has a function for each flag that decides whether it may run.
const admissionLibrary = `#!lua name=admission
local function read(keys) return redis.call('llen', keys[1]) + redis.call('zcard', keys[2]) end
local function add(keys) return redis.call('zadd', keys[2], 1, 'new') end
redis.register_function('undeclared', read)
redis.register_function{function_name='reader', callback=read, flags={'no-writes'}}
redis.register_function{function_name='adder', callback=add, flags={'allow-oom'}}`

// admissionData are the keys that each case finds. @ stands for the prefix of the case's keys.
var admissionData = []string{
	"rpush @q 1 2 3", "zadd @z 1 old", "sadd @s 1 2", "sadd @t 2 3", "set @a 1", "set @b 2", "hset @h f v",
	"pfadd @p 1", "pfadd @r 2", "xadd @x 1-1 f v", "xadd @y 1-1 f w",
}

// Parts of scripts, whose keys are a queue and a sorted set.
const (
	luaPop  = "redis.call('lpop',KEYS[1]) "
	luaAdd  = "return redis.call('zadd',KEYS[2],1,'new')"
	luaRead = "return redis.call('llen',KEYS[1])+redis.call('zcard',KEYS[2])"
)

// evalLine returns a command with a script. In a line, ~ stands for a space within an argument.
func evalLine(name, source, keys string) string {
	return name + " " + strings.ReplaceAll(source, " ", "~") + " 2 " + keys
}

// admissionCases are sent to a full database and to a read-only one. Semicolons separate the commands of a case.
var admissionCases = []string{
	evalLine("eval", luaPop+luaAdd, "@q @z"),
	evalLine("eval", luaPop+luaAdd, "@none @z"),
	evalLine("eval", luaAdd, "@q @z"),
	evalLine("eval", luaPop, "@q @z"),
	evalLine("eval", luaPop, "@none @z"),
	evalLine("eval", luaRead, "@q @z"),
	evalLine("eval", "redis.call('llen',KEYS[1]) "+luaAdd, "@q @z"),
	evalLine("eval", "return redis.call('zadd',KEYS[2],'nx',1,'old')", "@q @z"),
	"eval " + strings.ReplaceAll(luaPop+"return redis.call('zadd',ARGV[1],1,'new')", " ", "~") + " 1 @q @z",
	"eval return~redis.call('llen',KEYS[1])+redis.call('zcard',ARGV[1]) 1 @q @z",
	evalLine("eval", "#!lua\n"+luaPop+luaAdd, "@q @z"),
	evalLine("eval", "#!lua\n"+luaRead, "@q @z"),
	evalLine("eval", "#!lua flags=allow-oom\n"+luaAdd, "@q @z"),
	evalLine("eval", "#!lua flags=allow-oom\n"+luaRead, "@q @z"),
	evalLine("eval", "#!lua flags=no-writes\n"+luaRead, "@q @z"),
	evalLine("eval", "#!lua flags=no-writes\n"+luaAdd, "@q @z"),
	evalLine("eval_ro", luaRead, "@q @z"),
	evalLine("eval_ro", luaAdd, "@q @z"),
	"fcall undeclared 2 @q @z", "fcall adder 2 @q @z", "fcall reader 2 @q @z", "fcall_ro reader 2 @q @z",

	"rename @a @new", "rename @q @z", "renamenx @a @new", "renamenx @a @b", "rename @none @new",
	"smove @s @t 1", "smove @s @t 9", "lmpop 2 @none @q left", "zmpop 2 @none @z min", "blpop @none @q 1",
	"del @a @b", "move @a 1", "copy @a @new", "copy @a @b", "copy @a @new db 1", "lmove @q @new left left",
	"mset @a 3 @b 4", "msetnx @a 3 @b 4", "sunionstore @new @s @t", "sunionstore @new @none @nothing",

	"mget @a @b", "exists @a @b", "sunion @s @none", "sinter @s @t", "sdiff @s @t", "sintercard 2 @s @t",
	"zunion 2 @z @s", "pfcount @p @r", "lcs @a @b", "xread streams @x @y 0 0",

	"multi; get @a; get @b; exec",
	"multi; mget @a @b; sinter @s @t; exec",
	"watch @a @b; multi; get @a; llen @q; exec",
	"multi; lpop @q; del @a; exec",
	"multi; get @a; lpop @q; exec",
	"multi; lpop @q; set @a 5; exec",
	"multi; rename @a @new; lpop @q; exec",
	"multi; rename @a @new; set @b 5; exec",
	"multi; get @a; " + evalLine("eval", luaRead, "{@}q {@}z") + "; exec",
	"multi; get @a; " + evalLine("eval", luaPop+luaAdd, "{@}q {@}z") + "; del @b; exec",
	"multi; del @a; " + evalLine("eval", "#!lua\n"+luaRead, "{@}q {@}z") + "; exec",
	"multi; del @a; " + evalLine("eval", luaAdd, "{@}q {@}z") + "; exec",
	"multi; del @a; " + evalLine("eval", luaAdd, "@q @z") + "; exec",
	"multi; del @a; fcall undeclared 2 @q @z; exec",
	"multi; del @a; fcall adder 2 @q @z; exec",
}

// readOnlyCases are only for a read-only cluster. In a full database, polling an empty list is not refused.
var readOnlyCases = []string{"lmove @none @q left left", "blmove @none @q left left 1", "swapdb 1 2"}

// handledErrorCases are only for a full database. A read-only one refuses the whole script, where Redis lets it go on.
var handledErrorCases = []string{
	evalLine("eval", "redis.pcall('lpop',KEYS[1]) "+luaAdd, "@a @z"),
	evalLine("eval", "redis.pcall('set',KEYS[1],5) "+luaAdd, "@a @z"),
	evalLine("eval", "if redis.pcall('zadd',KEYS[2],1,'new').err then "+luaPop+"end return 7", "@q @z"),
	"multi; del @a; " +
		evalLine("eval", "if redis.pcall('zadd',KEYS[2],1,'x').err then redis.call('rpop',KEYS[1]) end "+luaAdd,
			"{@}q {@}z") + "; exec",
}

// TestRefusedWritesAsInRedis compares which commands are executed at maxmemory and in a read-only cluster with Redis,
// for keys in one slot and in several.
func TestRefusedWritesAsInRedis(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 3})
	harness.SpreadLeaders(t, c) // a new leader enforces limits only after it has counted its keys
	redisAddr := require.Redis(t)
	ours, redis := harness.Dial(t, c.Nodes[1].Plain), harness.Dial(t, redisAddr)
	both := func(args ...any) {
		harness.Do(t, ours, args...)
		harness.Do(t, redis, args...)
	}
	both("FUNCTION", "LOAD", admissionLibrary)

	t.Run("read-only", func(t *testing.T) {
		cases := prepareCases(t, ours, redis, "r", append(readOnlyCases, admissionCases...))
		silent, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = silent.Close() }()
		harness.Do(t, redis, "REPLICAOF", "127.0.0.1", silent.Addr().(*net.TCPAddr).Port)
		harness.Change(t, c, "set", "read-only=true")
		compareCases(t, ours, redis, cases, func(string) {})
		checkReadOnlyExtras(t, c.Nodes[2])

		idempotent := []any{"KATA", "ONCE", "refused", "EVAL", "return redis.call('incr',KEYS[1])", 1, "counter"}
		if got := outcome(ours.Do(t.Context(), idempotent...)); got != "-READONLY" {
			t.Errorf("a write with a request id: got %s", got)
		}
		harness.Do(t, redis, "REPLICAOF", "NO", "ONE")
		harness.Change(t, c, "set", "read-only=false")
		if got := harness.Do(t, ours, idempotent...); got.Int != 1 {
			t.Errorf("its retry in the writable cluster: got %v, want 1", got)
		}
	})

	t.Run("full", func(t *testing.T) {
		cases := prepareCases(t, ours, redis, "f", append(handledErrorCases, admissionCases...))
		const ballast = 20 // keys, of which each shard gets some
		for _, database := range []int{2, 1, 0} {
			both("SELECT", database)
			valueBytes := 64 << 10 // just over the limit, because SWAPDB copies all of it
			if database == 0 {
				valueBytes = 200 << 10 // each shard must exceed its share
			}
			for i := range ballast {
				harness.Do(t, ours, "SET", fmt.Sprint("ballast", i), strings.Repeat("v", valueBytes))
			}
			harness.Do(t, ours, "CONFIG", "SET", "maxmemory", "1mb")
			harness.Eventually(t, func() error {
				for i := range ballast {
					if got := outcome(ours.Do(t.Context(), "APPEND", fmt.Sprint("ballast", i), "")); got != "-OOM" {
						return fmt.Errorf("ballast %d of database %d: got %s", i, database, got)
					}
				}
				return nil
			})
		}
		harness.Do(t, redis, "CONFIG", "SET", "maxmemory", "1")
		// Redis 7.0 queues no command at all when it is full, so it has no limit between MULTI and EXEC.
		operator := harness.Dial(t, redisAddr)
		compareCases(t, ours, redis, append(cases, admissionCase{lines: "swapdb 1 2"}), func(next string) {
			if limit, changes := map[string]int{"multi": 0, "exec": 1}[next]; changes {
				harness.Do(t, operator, "CONFIG", "SET", "maxmemory", limit)
			}
		})
	})
	harness.SameChecksums(t, c)
}

// admissionCase is a case with the prefix of its keys.
type admissionCase struct{ prefix, lines string }

// words returns the arguments of a line.
func (c admissionCase) words(line string) (args []any) {
	tag := "{" + strings.Trim(c.prefix, "{}") + "}"
	replace := strings.NewReplacer("{@}", tag, "@", c.prefix, "~", " ")
	for word := range strings.SplitSeq(strings.TrimSpace(line), " ") {
		args = append(args, replace.Replace(word))
	}
	return args
}

// prepareCases stores the keys for each case twice: with a hash tag, and without.
func prepareCases(t *testing.T, ours, redis *client.Conn, name string, lines []string) (cases []admissionCase) {
	t.Helper()
	for i, line := range lines {
		for _, format := range []string{"{%s%d-tagged}", "%s%d:"} {
			c := admissionCase{fmt.Sprintf(format, name, i), line}
			for _, data := range admissionData {
				key := strings.Fields(data)[1]
				if strings.Contains(line, key) {
					harness.Do(t, ours, c.words(data)...)
					harness.Do(t, redis, c.words(data)...)
				}
				if tagged := "{@}" + key[1:]; strings.Contains(line, tagged) {
					harness.Do(t, ours, c.words(strings.Replace(data, key, tagged, 1))...)
					harness.Do(t, redis, c.words(strings.Replace(data, key, tagged, 1))...)
				}
			}
			cases = append(cases, c)
		}
	}
	return cases
}

// compareCases compares the result of each case, and then the keys that cases write. It calls before ahead of each
// command.
func compareCases(t *testing.T, ours, redis *client.Conn, cases []admissionCase, before func(line string)) {
	t.Helper()
	// The first error counts, because Redis refuses a command of a transaction when it is queued, and KataKV at EXEC.
	result := func(conn *client.Conn, c admissionCase) (last string) {
		for line := range strings.SplitSeq(c.lines, ";") {
			before(strings.TrimSpace(line))
			if got := outcome(conn.Do(t.Context(), c.words(line)...)); !strings.HasPrefix(last, "-") {
				last = got
			}
		}
		return last
	}
	for _, c := range cases {
		if got, want := result(ours, c), result(redis, c); got != want {
			t.Errorf("%q with prefix %s: got %s, want %s", c.lines, c.prefix, got, want)
		}
		for _, read := range []string{
			"llen @q", "zcard @z", "llen {@}q", "zcard {@}z", "scard @s", "scard @t", "get @a", "get @b", "type @new",
		} {
			read := admissionCase{c.prefix, read}
			if got, want := result(ours, read), result(redis, read); got != want {
				t.Errorf("%s after %q with prefix %s: got %s, want %s", read.lines, c.lines, c.prefix, got, want)
			}
		}
	}
}

// outcome returns a reply as text. Of an error it keeps only the prefix, or that of the reason for an EXECABORT.
func outcome(v client.Value, err error) string {
	if refusal, ok := errors.AsType[*client.ReplyError](err); ok {
		if strings.Contains(refusal.Error(), "because of: OOM") {
			return "-OOM"
		}
		return "-" + refusal.Prefix
	}
	switch {
	case err != nil:
		return err.Error()
	case v.Err() != nil:
		return outcome(v, v.Err())
	case len(v.Elems) == 0:
		return v.String()
	}
	elements := make([]string, len(v.Elems))
	for i := range v.Elems {
		elements[i] = outcome(v.Elems[i], nil)
	}
	return "[" + strings.Join(elements, " ") + "]"
}

// checkReadOnlyExtras checks the reads of a read-only cluster that Redis cannot be asked for in the same way.
func checkReadOnlyExtras(t *testing.T, n *localcluster.Node) {
	t.Helper()
	conn := harness.Dial(t, n.Plain)
	script := "return redis.call('exists',KEYS[1])+redis.call('exists',KEYS[2])+5"
	if got := harness.Do(t, conn, "KATA", "ONCE", "reads", "EVAL", script, 2, "a", "b"); got.Int != 5 {
		t.Errorf("a script with a request id: got %v, want 5", got)
	}
	for _, args := range [][]any{{"EXISTS", "a"}, {"SET", "a", 1}, {"EXISTS", "a"}} {
		if err := conn.Send(args...); err != nil {
			t.Fatal(err)
		}
	}
	if err := conn.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{`int "0"`, "-READONLY", `int "0"`} {
		if got := outcome(conn.Receive(t.Context())); got != want {
			t.Errorf("command %d of a pipeline: got %s, want %s", i, got, want)
		}
	}
	for body, want := range map[string]int{
		`{"do":[{"get":{"key":"a"}},{"get":{"key":"b"}}]}`:    http.StatusOK,
		`{"do":[{"get":{"key":"a"}},{"delete":{"key":"b"}}]}`: http.StatusConflict,
	} {
		answer, err := harness.HTTPDo(http.MethodPost, n.HTTP, "/v1/kv", []byte(body), "Content-Type", "application/json")
		if err != nil || answer.Status != want {
			t.Errorf("%s: got %+v, %v, want status %d", body, answer, err, want)
		}
	}
}
