package e2e

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// prefixCase is a command with keys of its own.
type prefixCase struct {
	call
	// op has no Spec if shards do not execute the command. It is then sent only with prefixes, which must refuse it.
	op   command.Operation
	keys []string
	// largeReply is set if the reply cannot be remembered, and plainOnly if the cluster port may refuse the command.
	largeReply, plainOnly bool
	// largeValues is set if the keys hold more than a request id remembers.
	largeValues bool
}

// fixtures has, by group, the commands that create the key K, and last the one that reads it. Other groups use strings.
var fixtures = map[command.Group][]string{
	"string":      {"SET K 10", "GET K"},
	"list":        {"RPUSH K a 1 2 a", "LRANGE K 0 -1"},
	"set":         {"SADD K a 1 2", "SCARD K"}, // SPOP is random
	"hash":        {"HSET K a 1 1 2", "HGETALL K"},
	"sorted-set":  {"ZADD K 1 a 1 1 1 2", "ZRANGE K 0 -1 WITHSCORES"},
	"geo":         {"GEOADD K 15 37 a 13 38 1", "ZRANGE K 0 -1 WITHSCORES"},
	"hyperloglog": {"PFADD K a b", "PFCOUNT K"},
	"json":        {`JSON.SET K $ {"n":2,"a":[1,2,3],"s":"x","t":true}`, "JSON.GET K"},
	"bf":          {"BF.MADD K a 1", "BF.SCANDUMP K 1"},
	"stream": {
		"XADD K 1-1 f v", "XADD K 1-2 f w", "XGROUP CREATE K g 0", "XREADGROUP GROUP g a COUNT 1 STREAMS K >", "XRANGE K - +",
	},
}

// enlargements has, by group, the command that adds large values to the key K. Each LARGE is over half of the largest
// reply that a request id remembers.
var enlargements = map[command.Group]string{
	"string":      "SET K LARGELARGE",
	"list":        "RPUSH K LARGELARGE",
	"set":         "SADD K LARGE1 LARGE2",
	"hash":        "HSET K a LARGELARGE",
	"sorted-set":  "ZADD K 2 LARGE1 3 LARGE2",
	"geo":         "GEOADD K 15 37 LARGE1 13 38 LARGE2",
	"hyperloglog": "PFADD K MANY", // the dense encoding, of 12 KiB
	"json":        `JSON.ARRAPPEND K $.a "LARGELARGE"`,
	"bf":          "BF.MADD K MANY",
	"stream":      "XADD K 1-3 f LARGELARGE",
}

var enlarger = func() *strings.Replacer {
	var many strings.Builder
	for i := range 2500 {
		fmt.Fprint(&many, i, " ")
	}
	return strings.NewReplacer("LARGE", strings.Repeat("v", katakv.MaxRememberedReplyBytes/2+1000), "MANY", many.String())
}()

// withLargeValues returns the cases on keys, with large values in their keys.
func withLargeValues(cases []*prefixCase) (large []*prefixCase) {
	merge := newPrefixCase(strings.Fields("PFMERGE a b c d e f g")...)
	for _, c := range slices.Concat(cases, []*prefixCase{merge.withKeys("{merged}"), merge.withKeys("merged")}) {
		if c.op.Spec != nil && len(c.keys) > 0 && !c.largeReply {
			enlarged := *c
			enlarged.largeValues = true
			large = append(large, &enlarged)
		}
	}
	return large
}

// fixture returns the commands that create the keys of a case, and those that read them.
func (c *prefixCase) fixture() (writes, reads []call) {
	group := c.Group
	if strings.HasPrefix(c.Name, "sort") {
		group = "list"
	} else if strings.HasPrefix(c.Name, "json.") { // also after KATA
		group = "json"
	} else if fixtures[group] == nil {
		group = "string"
	}
	if c.Name == "bf.reserve" { // its key must not exist
		return nil, []call{{args: []string{"EXISTS", c.keys[0]}}}
	}
	lines := fixtures[group]
	if c.largeValues {
		lines = slices.Insert(slices.Clone(lines), len(lines)-1, enlarger.Replace(enlargements[group]))
	}
	for _, key := range c.keys {
		for _, line := range lines {
			args := strings.Fields(line)
			args[slices.Index(args, "K")] = key
			writes = append(writes, call{args: args})
		}
		writes, reads = writes[:len(writes)-1], append(reads, writes[len(writes)-1])
	}
	return writes, reads
}

// varyingReplies matches the commands whose replies depend on chance or on the time.
var varyingReplies = regexp.MustCompile(`rand|^spop|ttl$|^object\|(freq|idletime)|^memory`)

var revisions = regexp.MustCompile(`\$\d+\r\n\d+-\d+\r\n`)

// sameReply compares replies of two runs on equal data.
func (c *prefixCase) sameReply(got, want string) bool {
	if c.Group == command.GroupKata {
		got, want = revisions.ReplaceAllString(got, "revision"), revisions.ReplaceAllString(want, "revision")
	}
	return c.same(got, want)
}

func newPrefixCase(args ...string) *prefixCase {
	words := make([][]byte, len(args))
	for i, arg := range args {
		words[i] = []byte(arg)
	}
	spec, _ := command.Resolve(words)
	op, err := command.Parse(words)
	if err != nil {
		return nil
	}
	r := &row{Spec: spec, random: varyingReplies.MatchString(spec.FullName()), unordered: spec.Group == command.GroupSet}
	return &prefixCase{call: call{r, args}, op: op, keys: keysOf(r, args), plainOnly: strings.HasPrefix(spec.Name, "sort")}
}

// withKeys returns the case with keys that begin with name.
func (c *prefixCase) withKeys(name string) *prefixCase {
	args := slices.Clone(c.args)
	for k := range c.op.NumKeys() {
		for i, arg := range c.op.Args {
			if key := c.op.Key(k); len(arg) > 0 && len(key) > 0 && &arg[0] == &key[0] {
				args[i] = fmt.Sprint(name, k)
			}
		}
	}
	return newPrefixCase(args...)
}

const (
	incrementScript = "return redis.call('incr', KEYS[1] or ARGV[1])"
	prefixLibrary   = `#!lua name=prefixes
redis.register_function('increment', function(keys, args) return redis.call('incr', keys[1] or args[1]) end)
redis.register_function{function_name='f', callback=function(keys) return #keys end, flags={'no-writes'}}`
)

// specialPrefixCases are those that take a path of their own, and that random arguments would miss.
func specialPrefixCases() (cases []*prefixCase) {
	add := func(args ...string) *prefixCase {
		cases = append(cases, newPrefixCase(args...))
		return cases[len(cases)-1]
	}
	add("COPY", "{copied}a", "{copied}b", "DB", "2").plainOnly = true
	add("COPY", "copied a", "copied b", "DB", "2")
	add("EVAL", "return 1", "0")
	for i, name := range [][]string{{"EVAL", incrementScript}, {"EVALSHA", lualib.Hash([]byte(incrementScript))}, {"FCALL", "increment"}} {
		add(name[0], name[1], "1", fmt.Sprint("declared", i))
		for _, tag := range []string{"{a}", "{b}"} { // in the last shard, and in the first, which runs scripts without keys
			key := fmt.Sprint(tag, "undeclared", i)
			c := add(name[0], name[1], "0", key)
			c.keys, c.plainOnly = []string{key}, true
		}
	}
	// A second execution would stay within the first shard.
	add("EVAL", "local n = redis.call('incr', '{b}runs') if n == 1 then redis.call('incr', '{a}runs') end return n", "0").plainOnly = true
	add("BLPOP", "empty list", "0.001").keys = nil
	add("XREAD", "BLOCK", "1", "STREAMS", "idle stream", "$")
	add("KATA", "TRANSACTION", "{t}a", "0", "2", "INCR", "{t}a", "2", "INCR", "{t}b")
	add("KATA", "TRANSACTION", "ta", "0", "2", "INCR", "ta", "2", "INCR", "tb")

	large := strings.Repeat("large", 30_000)
	add("SET", "large value", large)
	add("MSET", "large a", large, "large b", "small")
	const repeating = "redis.call('incr', KEYS[1]) local t = {} for i = 1, %d do t[i] = %s end return t"
	for i, source := range []string{
		fmt.Sprintf(repeating, 1, "string.rep('x', 100000)"),
		fmt.Sprintf(repeating, 40, "{err = string.rep('x', 4000)}"),
		"local row = {} for i = 1, 120 do row[i] = 2^62 end " + fmt.Sprintf(repeating, 120, "row"),
	} {
		add("EVAL", source, "1", fmt.Sprint("large reply", i)).largeReply = true
		add("EVAL", source, "2", fmt.Sprint("large reply a", i), fmt.Sprint("large reply b", i)).largeReply = true
	}
	return cases
}

// maxPrefixDraws is how often arguments are drawn for a command until they are valid.
const maxPrefixDraws = 3000

// drawPrefixCases returns cases for every row of the command table. Reads of the whole database come first.
func drawPrefixCases(t *testing.T, addr string) (cases []*prefixCase) {
	t.Helper()
	for _, top := range command.All() {
		for _, s := range append([]*command.Spec{top}, top.Subcommands...) {
			switch {
			case s.Container(), s.HoldsCommands(), s.CommandAt > 0, s.Name == "exec": // special cases, prefixes, a mode
			case s.Exec == nil || s.Target == command.TargetFunctions:
				args := strings.Split(s.FullName(), "|")
				args = append(args, make([]string, max(s.Arity, -s.Arity, len(args))-len(args))...)
				cases = append(cases, &prefixCase{call: call{&row{Spec: s}, args}})
			case s.HasKeys():
				c := drawPrefixCase(t, addr, s)
				if cases = append(cases, c); len(c.keys) > 1 {
					cases = append(cases, c.withKeys(s.FullName()))
				}
			default:
				cases = slices.Insert(cases, 0, drawPrefixCase(t, addr, s))
			}
		}
	}
	return append(cases, specialPrefixCases()...)
}

// jsonArguments has what follows the first key of a JSON command, if that is more than a path.
var jsonArguments = map[string]string{
	"json.set": "$.* 2", "json.merge": "$.* 2", "json.numincrby": "$.* 2", "json.nummultby": "$.* 2",
	"json.numpowby": "$.* 2", "json.arrappend": "$.* 2", "json.arrindex": "$.* 2",
	"json.arrinsert": "$.* 0 1", "json.arrtrim": "$.* 0 1",
	"json.strappend": `$.* "y"`,
	"json.mget":      "l $.*",
	"json.mset":      "$.n 3 l $.a []",
}

// filterArguments has what follows the key of those BF commands whose drawn arguments would be wrong.
var filterArguments = map[string]string{"bf.reserve": "0.1 10", "bf.loadchunk": "9 12345678", "bf.scandump": "1"}

// drawPrefixCase returns a call that succeeds on its fixture, with several keys if the command takes several.
func drawPrefixCase(t *testing.T, addr string, s *command.Spec) *prefixCase {
	t.Helper()
	r := &row{Spec: s, syntax: commandtest.ParseSyntax(s.Syntax)}
	d := &drawer{rand.New(rand.NewPCG(1, 1)), &differential{rows: []*row{r}, protocol: 2, mode: pipelined}}
	several := s.LastKey < 0 || s.CountAt > 0 || s.StreamsAt > 0
	if s.Name == "xidmprecord" { // the drawer gives it ids that the fixture lacks
		return newPrefixCase(s.Name, s.Name, "p", "i", "1-1")
	}
	if s.Group == command.GroupJSON || strings.HasPrefix(s.Name, "json.") {
		line := strings.ReplaceAll(s.FullName(), "|", " ") + " k " + cmp.Or(jsonArguments[s.Name], "$.*")
		return newPrefixCase(strings.Fields(line)...).withKeys("{" + s.FullName() + "}")
	}
	if rest, ok := filterArguments[s.Name]; ok {
		return newPrefixCase(strings.Fields(s.Name + " k " + rest)...).withKeys("{" + s.Name + "}")
	}
	for range maxPrefixDraws {
		drawn := d.step(r)
		c := newPrefixCase(drawn[len(drawn)-1].args...)
		if c == nil || several && len(c.keys) < 2 || slices.Contains(c.keys, "") || c.has("db") || c.has("claim") ||
			s.Name == "xadd" && c.has("*") || c.op.Bytes() > 1000 {
			continue
		}
		c = c.withKeys("{" + s.FullName() + "}")
		calls, _ := c.fixture()
		calls = append(calls, c.call, call{args: append([]string{"DEL", "none"}, c.keys...)})
		if d.talk(t, addr, calls)[len(calls)-2][0] != '-' || s.Name == "idletime" {
			return c
		}
	}
	t.Fatalf("%s %s was answered by errors only: add good words for its arguments to argumentWords", s.FullName(), s.Syntax)
	return nil
}
