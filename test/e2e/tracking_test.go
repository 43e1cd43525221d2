package e2e

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// trackingMode is a way to use CLIENT TRACKING.
type trackingMode struct {
	options string
	// caching is the CLIENT CACHING command of the mode, and level a command that only KataKV gets.
	caching, level string
}

var trackingModes = []trackingMode{
	{},
	{level: "READONLY"},
	{level: "KATA CONSISTENCY eventual"},
	{options: "OPTIN", caching: "CLIENT CACHING YES"},
	{options: "OPTOUT", caching: "CLIENT CACHING NO"},
	{options: "NOLOOP"},
	{options: "REDIRECT"},
	{options: "BCAST PREFIX @"},
}

// The commands of the test. @ stands for a prefix that is new in each round, # for a random digit from 1 to 2, and _
// for a space within an argument. Lines are sent one after the other, and the commands of a line in one pipeline.
var (
	trackedSetup = "SET @s1 1; SADD @t1 a b; HSET @h1 f 1; RPUSH @l1 a b; XADD @x1 1-1 f v; ZADD @z1 1 a"
	trackedReads = []string{
		"GET @s#", "GET @s#", "MGET @s1 @s2", "EXISTS @s# @h#", "PTTL @s#", "SMEMBERS @t#", "SUNION @t1 @t2",
		"HGETALL @h#", "LLEN @l#", "ZCARD @z#", "XREAD STREAMS @x# 0", "XREAD BLOCK 1 STREAMS @x# 0",
		"XREAD BLOCK 1 STREAMS @x1 @x2 0 0", "TYPE @l#", "OBJECT ENCODING @s#", "SORT_RO @l# ALPHA",
		"EVAL return_redis.call('get',KEYS[1]) 1 @s#",
		"EVAL_RO return_{redis.call('get',KEYS[1]),redis.call('hlen',KEYS[2])} 2 @s# @h#",
		// In database 0, a script with undeclared keys of other slots must not have neighbors in its pipeline.
		"CLIENT ID; EVAL return_redis.call('get',ARGV[1]) 0 @s#; CLIENT ID",
		"CLIENT ID; EVAL_RO return_redis.call('llen',ARGV[1]) 1 @s# @l#; CLIENT ID",
	}
	trackedWrites = []string{
		"SET @s# 1", "SET @s# 5 NX", "SET @s# 6 XX", "INCR @s#", "DEL @s#", "DEL @s# @h#", "MSET @s1 2 @s2 3",
		"RENAME @s1 @s2", "PEXPIRE @s# 100000", "PERSIST @s#", "SADD @t# a", "SREM @t# b", "SUNIONSTORE @t2 @t1",
		"HSET @h# f 1", "HDEL @h# f", "LPOP @l#", "LMOVE @l1 @l2 LEFT LEFT", "XADD @x# * f v", "ZADD @z# 1 a",
		"ZINCRBY @z# 0 a", "EVAL redis.call('set',KEYS[1],1)_redis.call('del',KEYS[1],KEYS[2]) 2 @s# @h#",
	}
	// trackedCases are run before the random ones. $ stands for the mode's CLIENT CACHING. The last line of each is the
	// writer's.
	trackedCases = []string{
		"$; MULTI; PTTL @s1; PTTL @s2; MGET @s1 @s2; EXEC \n SET @s1 2; SET @s2 2",
		"$; GET @s1 \n SET @s1 5 NX \n SET @s1 2",
		"$; SMEMBERS @t1 \n SUNIONSTORE @t2 @t1 \n SADD @t1 c",
		"$; PING; GET @s1; $; NOSUCH; GET @s2 \n MSET @s1 2 @s2 2",
		"MULTI; GET @s1; $; GET @s2; EXEC; HLEN @h1 \n MSET @s1 2 @s2 2; DEL @h1",
		"$; XREAD BLOCK 1 STREAMS @x1 0 \n XADD @x1 * f v",
		"$; EVAL return_redis.call('get',ARGV[1]) 0 @s1 \n SET @s1 2",
	}
)

// TestInvalidationsAsInRedis sends the same random reads and writes to KataKV and to Redis. KataKV must invalidate
// every key that Redis invalidates. The writer uses another node than the reader.
func TestInvalidationsAsInRedis(t *testing.T) {
	t.Parallel()
	redis := require.LatestRedis(t)
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 3})
	harness.SpreadLeaders(t, c) // a change of leader invalidates more than Redis does
	rounds := 12
	if require.Full() {
		rounds = 200
	}
	for _, seed := range require.Seeds(t, 1) {
		for i, mode := range trackingModes {
			for database := range 2 {
				t.Run(fmt.Sprintf("seed %d, %s%s, database %d", seed, mode.options, mode.level, database), func(t *testing.T) {
					t.Parallel()
					prefix := fmt.Sprintf("%d.%d.%d.", seed, i, database)
					ours := newTrackingSide(t, c.Nodes[i%3].Plain, c.Nodes[(i+1)%3].Plain, mode, database, prefix)
					ours.reader.run(mode.level)
					theirs := newTrackingSide(t, redis, redis, mode, database, prefix)
					rng, cases := rand.New(rand.NewPCG(seed, uint64(2*i+database))), slices.Clone(trackedCases)
					for range rounds {
						cases = append(cases, drawTrackedCase(rng))
					}
					compareInvalidations(t, ours, theirs, mode, prefix, cases)
				})
			}
		}
	}
}

// drawTrackedCase returns two pipelines for the reader, and one for the writer.
func drawTrackedCase(rng *rand.Rand) string {
	draw := func(most int, kinds ...[]string) string {
		var commands []string
		for range 1 + rng.IntN(most) {
			kind := kinds[rng.IntN(len(kinds))]
			commands = append(commands, kind[rng.IntN(len(kind))])
		}
		return strings.Join(commands, "; ")
	}
	pipeline := func() string {
		caching := []string{"$", "$", "$", "PING"}
		transaction := []string{"MULTI; " + draw(4, trackedReads, trackedReads, trackedWrites, caching) + "; EXEC"}
		return draw(6, trackedReads, trackedReads, trackedWrites, caching, caching, transaction)
	}
	text := pipeline() + "\n" + pipeline() + "\n" + draw(8, trackedWrites)
	for strings.Contains(text, "#") {
		text = strings.Replace(text, "#", fmt.Sprint(1+rng.IntN(2)), 1)
	}
	return text
}

func compareInvalidations(t *testing.T, ours, theirs *trackingSide, mode trackingMode, prefix string, cases []string) {
	t.Helper()
	expected, early := 0, 0
	for round, text := range cases {
		replacer := strings.NewReplacer("@", fmt.Sprintf("%s%d.", prefix, round), "$", mode.caching)
		lines := strings.Split(replacer.Replace(text), "\n")
		var before [2]map[string]bool
		for i, side := range []*trackingSide{ours, theirs} {
			clear(side.listener.invalidated)
			if !strings.Contains(mode.options, "BCAST") {
				side.writer.run(replacer.Replace(trackedSetup))
			}
			for _, line := range lines[:len(lines)-1] {
				side.reader.run(line)
			}
			before[i] = side.invalidated()
			side.writer.run(lines[len(lines)-1])
		}
		for key := range theirs.invalidated() {
			if !ours.listener.await(key) {
				t.Fatalf("%s was not invalidated after\n%s\nonly %q", key, strings.Join(lines, "\n"),
					slices.Sorted(maps.Keys(ours.listener.invalidated)))
			}
			if expected++; before[0][key] && !before[1][key] {
				early++
			}
		}
	}
	// Invalidating every key as soon as it is read would be a superset, too, but no cache.
	if expected == 0 || 2*early > expected && mode.level == "" {
		t.Errorf("%d of %d keys were invalidated before they were written", early, expected)
	}
}

// trackingSide is a client with CLIENT TRACKING, the connection that gets its invalidations, and a second client.
type trackingSide struct{ reader, listener, writer *pushConn }

func newTrackingSide(t *testing.T, readAt, writeAt string, mode trackingMode, database int, prefix string) *trackingSide {
	t.Helper()
	s := &trackingSide{reader: dialPush(t, readAt, database), writer: dialPush(t, writeAt, database)}
	s.listener = s.reader
	options := strings.ReplaceAll(mode.options, "@", prefix)
	if options == "REDIRECT" {
		s.listener = dialPush(t, readAt, database)
		options += fmt.Sprint(" ", s.listener.run("CLIENT ID").Int)
		s.listener.send("SUBSCRIBE __redis__:invalidate")
		s.listener.run("PING")
	}
	if reply := s.reader.run("CLIENT TRACKING ON " + options); reply.Kind != resp.KindSimple {
		t.Fatalf("CLIENT TRACKING ON %s: %s", options, reply.Bytes)
	}
	return s
}

// invalidated returns the keys that were invalidated so far. For Redis these are all that earlier commands have caused.
func (s *trackingSide) invalidated() map[string]bool {
	s.listener.run("CLIENT ID") // unlike PING it keeps CLIENT CACHING in effect
	s.listener.run("CLIENT ID") // Redis sends the invalidations of BCAST after its replies
	return maps.Clone(s.listener.invalidated)
}

// pushConn is a RESP3 connection that collects invalidations.
type pushConn struct {
	t      *testing.T
	conn   net.Conn
	parser *resp.ReplyParser
	// invalidated has the empty key if all keys were invalidated.
	invalidated map[string]bool
}

func dialPush(t *testing.T, addr string, database int) *pushConn {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	c := &pushConn{t, conn, resp.NewReplyParser(resp.DefaultReplyLimits()), make(map[string]bool)}
	c.run(fmt.Sprint("HELLO 3; SELECT ", database))
	return c
}

// send sends a pipeline, and returns the number of its commands.
func (c *pushConn) send(pipeline string) (commands int) {
	c.t.Helper()
	var data []byte
	for command := range strings.SplitSeq(pipeline, ";") {
		words := strings.Fields(command)
		if len(words) > 1 && strings.HasPrefix(words[0], "EVAL") {
			words[1] = strings.ReplaceAll(words[1], "_", " ")
		}
		if len(words) > 0 {
			data, commands = resp.AppendCommandStrings(data, words...), commands+1
		}
	}
	_ = c.conn.SetDeadline(time.Now().Add(harness.Patience))
	if _, err := c.conn.Write(data); err != nil {
		c.t.Fatal(err)
	}
	return commands
}

// run sends a pipeline, and returns its last reply.
func (c *pushConn) run(pipeline string) (last resp.Value) {
	c.t.Helper()
	for left := c.send(pipeline); left > 0; {
		value, err := c.next()
		if err != nil {
			c.t.Fatalf("%s: %v", pipeline, err)
		}
		if value.Kind != resp.KindPush {
			last, left = value, left-1
		}
	}
	return last
}

// await waits until a key is invalidated.
func (c *pushConn) await(key string) bool {
	for !c.invalidated[key] && !c.invalidated[""] {
		if _, err := c.next(); err != nil {
			return false
		}
	}
	return true
}

// next returns the next reply or message.
func (c *pushConn) next() (resp.Value, error) {
	value, err := c.parser.Next()
	for errors.Is(err, resp.ErrIncomplete) {
		n, failure := c.conn.Read(c.parser.Space(1024))
		if c.parser.Commit(n); failure != nil {
			return value, failure
		}
		value, err = c.parser.Next()
	}
	if value.Kind == resp.KindPush && string(value.Elems[0].Bytes) == "invalidate" {
		if value.Elems[1].Kind == resp.KindNull {
			c.invalidated[""] = true
		}
		for _, key := range value.Elems[1].Elems {
			c.invalidated[string(key.Bytes)] = true
		}
	}
	return value, err
}
