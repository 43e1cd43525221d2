package command_test

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/testbed/commandtest"
	"github.com/katakv/katakv/internal/testbed/require"
)

// rows returns all commands and subcommands that shards execute.
func rows() []*command.Spec {
	var rows []*command.Spec
	for _, s := range command.All() {
		for _, leaf := range append([]*command.Spec{s}, s.Subcommands...) {
			if leaf.Exec != nil {
				rows = append(rows, leaf)
			}
		}
	}
	return rows
}

// words are arguments: numbers, positions around the ends of short strings, what is binary, and what is long.
var words = []string{
	"", "0", "1", "2", "-1", "-2", "99", "100", "-9223372036854775808", "9223372036854775807", "1.5", "a", "or", "\x00\xff\r\n", strings.Repeat("long", 24),
	"\x00\xc0\xfb\x0a\x00\x49\xc4\xc6\xf4\xd7\x26\x3f\x68", // DUMP of -5
}

// examples are arguments behind the key, or the keys and their number, of commands that random words hardly ever make right.
var examples = map[string][]string{
	"hexpire": {"5 FIELDS 1 a", "0 FIELDS 1 a", "9 GT FIELDS 2 a or"}, "hpexpire": {"5 FIELDS 1 a", "0 FIELDS 1 a"},
	"hexpireat": {"5000000000 FIELDS 1 a", "0 FIELDS 1 a"}, "hpexpireat": {"5000000000000 NX FIELDS 1 a", "0 FIELDS 1 1"},
	"hset": {"a 1 or 2", "a 1.5", "1 x"}, "sadd": {"a 1", "a or 5"},
	"httl": {"FIELDS 2 a or"}, "hpttl": {"FIELDS 1 a"}, "hexpiretime": {"FIELDS 1 a"}, "hpexpiretime": {"FIELDS 1 a"}, "hpersist": {"FIELDS 2 a 1"},
	"hgetdel": {"FIELDS 2 a a", "FIELDS 1 or"}, "hgetex": {"FIELDS 1 a", "EX 5 FIELDS 2 a or", "PXAT 1 FIELDS 2 a a", "PERSIST FIELDS 1 a"},
	"hsetex":           {"FIELDS 1 a 1", "FNX PX 5 FIELDS 2 a 1 or 2", "EXAT 0 FXX FIELDS 1 a 1", "KEEPTTL FIELDS 1 or 5"},
	"getex":            {"", "EX 5", "PXAT 1", "PERSIST"},
	"sintercard":       {"", "LIMIT 1"},
	"smove":            {"l 1", "l a"},
	"linsert":          {"BEFORE a 1", "AFTER 1 a"},
	"lmove":            {"l LEFT RIGHT", "k RIGHT RIGHT", "l LEFT x"},
	"lmpop":            {"LEFT", "RIGHT COUNT 2", "LEFT COUNT 0"},
	"zadd":             {"1 a", "1.5 a 0 b", "NX 2 c", "XX CH 3 a", "GT 2 b", "INCR 1 a", "0 long 0 or 0 99"},
	"zdiff":            {"", "WITHSCORES"},
	"zinter":           {"", "WITHSCORES", "AGGREGATE MAX"},
	"zunion":           {"", "WEIGHTS 2", "WEIGHTS 1 -1", "AGGREGATE MIN WITHSCORES"},
	"zdiffstore":       {""},
	"zinterstore":      {"", "AGGREGATE MAX"},
	"zunionstore":      {"", "WEIGHTS 2", "AGGREGATE MIN"},
	"zintercard":       {"", "LIMIT 1"},
	"zlexcount":        {"- +", "[a (b"},
	"zrangebylex":      {"- +", "[a (b", "- + LIMIT 0 1"},
	"zrevrangebylex":   {"+ -", "(b [a"},
	"zremrangebylex":   {"[a (b", "(a +"},
	"zremrangebyscore": {"1 1", "(1 (2"},
	"zmpop":            {"MIN", "MAX COUNT 2"},
	"geoadd":           {"13.36 38.11 a", "15 37 or 15.1 37.5 1", "XX CH 1 1 a", "NX 1 2 3"},
	"geodist":          {"a or", "a 1 KM"},
	"geosearch":        {"FROMLONLAT 15 37 BYRADIUS 200 KM", "FROMMEMBER a BYBOX 9 9 MI COUNT 1 ANY WITHDIST", "FROMMEMBER or BYRADIUS 1e9 M DESC WITHCOORD WITHHASH"},
	"geosearchstore":   {"l FROMLONLAT 15 37 BYRADIUS 200 KM", "k FROMMEMBER a BYBOX 99 99 FT STOREDIST"},
	"georadius":        {"15 37 200 KM", "15 37 2e9 M COUNT 1", "15 37 200 KM STORE k", "15 37 200 KM STOREDIST l"},
	"georadius_ro":     {"15 37 200 KM", "15 37 2e9 M COUNT 1 ASC"},

	"georadiusbymember": {"a 200 KM", "or 2e9 M COUNT 1", "a 200 KM STORE k", "1 200 KM STOREDIST l"}, "georadiusbymember_ro": {"a 200 KM", "or 2e9 M"},
	"bitfield": {"SET u8 0 1", "INCRBY i5 #2 -3 GET u8 4", "OVERFLOW FAIL INCRBY u1 900 1 SET i64 1 -1", "GET i64 790"},
	"blmove":   {"l LEFT RIGHT 0", "k RIGHT RIGHT 1.5"},
	"blmpop":   {"LEFT", "RIGHT COUNT 2"},
	"bzmpop":   {"MIN", "MAX COUNT 2"},
	"sort":     {"ALPHA", "BY nosort GET # STORE l", "BY k* GET *->a DESC", "LIMIT 1 2 ALPHA STORE k"},
	"sort_ro":  {"ALPHA DESC", "BY nosort GET #", "BY *"},

	"xadd": {"1-* a 1", "1-* a 1 or 2", "NOMKSTREAM MAXLEN ~ 9 1-* 1 x"}, "xdel": {"1-0 1-1", "1-2"}, "xsetid": {"1-99", "2 ENTRIESADDED 99", "3 MAXDELETEDID 1"},
	"xtrim": {"MAXLEN 3", "MAXLEN ~ 0 LIMIT 0", "MINID = 1-3"}, "xread": {"COUNT 2 STREAMS stream 0", "STREAMS stream k $ +", "BLOCK 1 STREAMS stream 1-2"},
	"xinfo|stream": {"", "FULL", "FULL COUNT 1"}, "xrange": {"- +", "1-1 (1-3 COUNT 1"}, "xrevrange": {"+ -", "1-3 (1-1 COUNT 1"},
	"xack": {"a 1-0 1-1", "a 1-2 1-3 1-4"}, "xpending": {"a", "a - + 9", "a IDLE 1 1-0 (1-3 9 or"},
	"xclaim": {"a or 0 1-0 1-1 FORCE", "a 1 0 1-2 1-3 FORCE JUSTID", "a or 5 1-0 IDLE 9 RETRYCOUNT 3 LASTID 2"},
	"xdelex": {"IDS 2 1-0 1-9", "ACKED IDS 1 1-3", "DELREF IDS 1 1-5"}, "xackdel": {"a IDS 2 1-0 1-1", "a ACKED IDS 1 1-2", "or DELREF IDS 1 1-1"},
	"xnack":   {"a FAIL IDS 2 1-0 1-1 FORCE", "a SILENT IDS 1 1-2", "or FATAL IDS 1 1-1 RETRYCOUNT 2 FORCE"},
	"xcfgset": {"IDMP-DURATION 9", "IDMP-MAXSIZE 1"}, "xidmprecord": {"a or 1-1", "a 1 1-2", "or a 1-0"},
	"increx":     {"", "BYFLOAT 1.5 UBOUND 2 SATURATE", "BYINT -3 LBOUND 0 PERSIST", "EX 9 ENX"},
	"xautoclaim": {"a 1 0 -", "a or 1 1-1 COUNT 1 JUSTID"},

	"bf.reserve": {"0.1 2", "0.1 1 NONSCALING", "0.1 1 EXPANSION 1"}, "bf.insert": {"ITEMS a 1", "CAPACITY 1 NONSCALING ITEMS a or", "NOCREATE ITEMS a"},
	"json.set":      {`$ {"a":[1,true,"s"],"b":{"a":2}}`, `. {"a":[[],"s",false,1.5]}`, "$.c 1 NX", "$..a [1,2] XX FPHA FP16", "$ {"},
	"kata|json.set": {"$ [1] EX 100", `$ {"a":1} IF ABSENT`, "$ 1 IF PRESENT PERSIST", "$ 1 PXAT 1"}, "kata|json.get": {"$", "."},
	"kata|delrange":   {"", "FROM a TO z", "CHECK"},
	"kata|json.merge": {`$ {"b":1} PX 5000`, "$ {} KEEPTTL"}, "kata|json.del": {"$.b IF PRESENT", "$"},
	"json.mset":  {`$ {"a":[1,true,"s"]}`, "$.c 1 l $ [1]", "$ 1 l $[9] 2"},
	"json.merge": {`$ {"b":null,"c":{"d":1}}`, "$.* true"}, "json.mget": {"$..a", "l .a"}, "json.get": {"", "INDENT x $..* .a", "FORMAT EXPAND $"},
	"json.del": {"$.b", "$..[0]"}, "json.forget": {"$.c", "$.a[9]"}, "json.clear": {"$.b", "$.a[0]"}, "json.toggle": {"$..*", ".a[1]"},
	"json.numincrby": {"$..* 1", ".c 1e308"}, "json.nummultby": {"$..* 2"}, "json.numpowby": {"$..* 2"}, "json.strappend": {`$..* "x"`, `"x"`},
	"json.arrappend": {"$..a 1 true", ".a {}"}, "json.arrinsert": {"$..* 1 2", ".a 0 1"}, "json.arrindex": {"$..a 1", ".a true 1 -1"},
	"json.arrpop": {"$..a", ".a 0"}, "json.arrtrim": {"$..a 0 3", ".a 1 -1"},

	"xreadgroup": {"GROUP a or STREAMS stream >", "GROUP a 1 COUNT 2 STREAMS stream >", "GROUP or 1 NOACK STREAMS stream k > 0", "GROUP a or STREAMS stream 0"},

	"xgroup|create": {"a $ MKSTREAM", "a 0", "or 1-2 ENTRIESREAD 3"}, "xgroup|setid": {"a 0", "or $ ENTRIESREAD 1"},
	"xgroup|destroy": {"or"}, "xgroup|createconsumer": {"a or", "or 1"}, "xgroup|delconsumer": {"a or", "or 1"},
}

// sources are scripts that a shard may execute: one by its hash is for nodes to find.
var sources = map[string]string{
	"evalsha": strings.Repeat("f", 40), "evalsha_ro": strings.Repeat("0", 40),
	"eval":    "return redis.pcall('append', KEYS[1], ARGV[1] or 'x')",
	"eval_ro": "return redis.call('get', KEYS[1])",
	"fcall":   "f", "fcall_ro": "f",
}

// draw returns a random operation of a command, or none if its arguments are refused.
func draw(r *rand.Rand, s *commandtest.Store, spec *command.Spec) (op command.Operation, ok bool) {
	home := string(spec.Group) // mostly of one type
	keys := []string{"k", "l", "", "\x00", home, home}
	args := commandtest.List(strings.Split(spec.FullName(), "|")...)
	for len(args) < max(spec.Arity, -spec.Arity) {
		args = append(args, []byte(words[r.IntN(len(words))]))
	}
	if spec.Arity < 0 {
		_, options, _ := strings.Cut(spec.Syntax, "[")
		more := strings.FieldsFunc(options, func(c rune) bool { return strings.ContainsRune(" []|.", c) })
		for range r.IntN(4) {
			word := more[r.IntN(len(more))]
			if word == "revision" {
				word = s.Records["k"].Revision.String()
			}
			args = append(args, []byte(word))
		}
	}
	if lines := examples[spec.FullName()]; lines != nil {
		args = append(args[:max(spec.FirstKey, spec.CountAt)+1], commandtest.Split(lines[r.IntN(len(lines))])...)
	}
	if spec.CountAt > 0 {
		n := 1 + r.IntN(2)
		args[spec.CountAt] = strconv.AppendInt(nil, int64(n), 10)
		for range n {
			args = slices.Insert(args, spec.CountAt+1, []byte(keys[r.IntN(len(keys))]))
		}
	}
	if source := sources[spec.Name]; source != "" {
		args[1] = []byte(source)
	}
	last := spec.LastKey
	if last < 0 {
		last += len(args)
	}
	for i := spec.FirstKey; i > 0 && i <= last; i += spec.Step {
		args[i] = []byte(keys[r.IntN(len(keys))])
	}
	op, err := command.Parse(args)
	return op, err == nil
}

// TestCommandsKeepTheContract executes random commands of every row of the table on a store that checks what they do. A new row
// takes part by itself.
func TestCommandsKeepTheContract(t *testing.T) {
	r, all := rand.New(rand.NewPCG(require.Seed(t), 0)), rows()
	wrote, answered := map[*command.Spec]bool{}, map[*command.Spec]bool{}
	// Each group has a store, in which keys mostly hold what its commands need.
	stores := map[command.Group]*commandtest.Store{}
	for _, spec := range all {
		stores[spec.Group] = commandtest.NewStore(t)
	}
	for range 2000 {
		for _, spec := range all {
			s := stores[spec.Group]
			if spec.Group == command.GroupKeyspace || r.IntN(8) == 0 {
				s = stores[all[r.IntN(len(all))].Group]
			}
			op, ok := draw(r, s, spec)
			if !ok {
				continue
			}
			before := s.Clone()
			reply := s.Run(&op)
			wrote[spec] = wrote[spec] || s.Written > 0
			answered[spec] = answered[spec] || reply.Kind != command.ReplyError
			if spec.Join != command.JoinNone {
				checkFragments(t, before, s, &op, &reply)
			}
		}
	}
	for _, spec := range rows() {
		_, by := scripting.ScriptOf((&command.Operation{Spec: spec, Args: make([][]byte, 3)}))
		if by != scripting.BySource || spec.Target == command.TargetFunctions { // TestFunctions calls these
			continue
		}
		if !answered[spec] || wrote[spec] != spec.Flags.Has(command.SpecWrite) {
			t.Errorf("%s was never called rightly: add good arguments to examples", spec.FullName())
		}
	}
}

// TestCommandsBearRefusals executes random commands that are refused as soon as they read: they go on without what they asked for.
func TestCommandsBearRefusals(t *testing.T) {
	r, s := rand.New(rand.NewPCG(require.Seed(t), 0)), commandtest.NewStore(t)
	for range 500 {
		for _, spec := range rows() {
			if op, ok := draw(r, s, spec); ok {
				s.Refuses = r.IntN(2) == 0
				s.Run(&op)
			}
		}
	}
}

// checkFragments checks that an operation on each key alone does what the whole one did, as when each lies in a shard of its own.
func checkFragments(t *testing.T, before, after *commandtest.Store, op *command.Operation, whole *command.Reply) {
	t.Helper()
	if whole.Kind == command.ReplyError {
		return
	}
	joined := command.Reply{Kind: whole.Kind}
	for i := range op.NumKeys() {
		fragment := op.Fragment([]int{i})
		reply := before.Run(&fragment)
		switch op.Spec.Join {
		case command.JoinSum:
			joined.Int += reply.Int
		case command.JoinArray:
			joined.Array = append(joined.Array, reply.Array...)
		}
	}
	if !reflect.DeepEqual(&joined, whole) {
		t.Fatalf("%q: the fragments answer %s, the whole %s", op.Args, commandtest.Show(&joined), commandtest.Show(whole))
	}
	if !maps.EqualFunc(before.Records, after.Records, func(a, b kata.Record) bool { return slices.Equal(a.Value, b.Value) }) {
		t.Fatalf("%q: the fragments leave %v, the whole %v", op.Args, before.Records, after.Records)
	}
}

// TestCommands calls commands one after the other. What Redis has too is compared with it in test/e2e.
func TestCommands(t *testing.T) {
	long := strings.Repeat("x", commandtest.MaxStoredBytes)
	s := commandtest.NewStore(t)
	for _, tt := range []struct{ line, want string }{
		{"SET k v NX GET", "nil"},
		{"SET k w NX GET", `"v"`},
		{"SET k w NX", "nil"},
		{"SET l w XX", "nil"},
		{"SET k w XX", "OK"},
		{"TYPE k", "string"},
		{"TYPE l", "none"},
		{"GETDEL k", `"w"`},
		{"GETDEL k", "nil"},
		{"DEL k k", "0"},
		{"GETRANGE k 0 -1", `""`},
		{"SETRANGE k 2 xyz", "5"},
		{"GET k", `"\x00\x00xyz"`},
		{"GETRANGE k -3 -2", `"xy"`},
		{"GETRANGE k 3 100", `"yz"`},
		{"GETRANGE k 5 100", `""`},
		{"GETRANGE k 3 2", `""`},
		{"GETRANGE k -100 -50", `"\x00"`}, // as in Redis: both are cut to the first byte
		{"GETRANGE k -50 -100", `""`},
		{"GETRANGE k -9223372036854775808 9223372036854775807", `"\x00\x00xyz"`},
		{"SETRANGE k 97 abc", "100"},
		{"SETRANGE k 98 abc", "ERR string exceeds maximum allowed size"},
		{"SETRANGE k 9223372036854775807 a", "ERR string exceeds maximum allowed size"},
		{"APPEND k a", "ERR string exceeds maximum allowed size"},
		{"STRLEN k", "100"},
		{"INCR k", "ERR value is not an integer or out of range"},
		{"SET n 9223372036854775806", "OK"},
		{"INCR n", "9223372036854775807"},
		{"INCR n", "ERR increment or decrement would overflow"},
		{"DECRBY n 9223372036854775807", "0"},
		{"MSET a 1 b 2 a 3", "OK"},
		{"MGET a c b a", `["3" nil "2" "3"]`},
		{"EXISTS a a c", "2"},
		{"DEL a a b", "2"},
		{"KATA SET a 1 IF ABSENT", "[1 1-11]"},
		{"KATA SET a 2 IF ABSENT", "[0 1-11]"},
		{"KATA SET a 2 IF 1-10", "[0 1-11]"},
		{"KATA SET a 2 IF 1-11", "[1 1-12]"},
		{"KATA SET a 3 IF PRESENT", "[1 1-13]"},
		{"KATA SET b 3 IF PRESENT", "[0 0-0]"},
		{"KATA SET b 3 IF 1-13", "[0 0-0]"},
		{"KATA SET a " + long, "[1 1-14]"},
		{"KATA GET a", `[1-14 "` + long + `"]`},
		{"KATA GET b", "nil"},
		{"KATA DEL b", "[0 0-0]"},
		{"KATA DEL a IF 1-13", "[0 1-14]"},
		{"KATA DEL a IF PRESENT", "[1 0-0]"},
		{"KATA DEL a IF PRESENT", "[0 0-0]"},
		{"KATA SET a 1 IF ABSENT PX 500", "[1 1-15]"},
		{"KATA GET a PEXPIRETIME", `[1-15 "1" 1000000000500]`},
		{"KATA SET a 2 IF 1-15 KEEPTTL", "[1 1-16]"},
		{"KATA SET a 2 IF 1-15 PX 900", "[0 1-16]"},
		{"PEXPIRETIME a", "1000000000500"},
		{"KATA SET a 2", "[1 1-17]"},
		{"KATA GET a PEXPIRETIME", `[1-17 "2" -1]`},
		{"KATA TYPE a", "[string 1-17 1 -1]"},
		{"KATA SET a 2 EXAT 1", "[1 0-0]"},
		{"KATA TYPE a", "nil"},
		{"EXISTS a", "0"},
		{"CLUSTER COUNTKEYSINSLOT 12629", "0"},
		{"RENAME e f", "ERR no such key"},
		{"RENAMENX e e", "ERR no such key"},
		{"COPY e f", "0"},
		{"OBJECT ENCODING e", "nil"},
		{"OBJECT REFCOUNT e", "nil"},
		{"DUMP e", "nil"},
		{"SET e 12", "OK"},
		{"SET f " + long, "OK"},
		{"OBJECT ENCODING e", `"int"`},
		{"OBJECT ENCODING f", `"raw"`},
		{"OBJECT REFCOUNT f", "1"},
		{"PEXPIRE e 100", "1"},
		{"RENAME e e", "OK"},
		{"RENAMENX e e", "0"},
		{"RENAMENX e f", "0"},
		{"COPY e f", "0"},
		{"COPY e f REPLACE DB 3", "1"},
		{"COPY e f REPLACE DB 1", "ERR COPY to another database is not supported here: send it outside transactions and scripts, and on the plain port"},
		{"COPY e e DB 3", "ERR source and destination objects are the same"},
		{"RENAMENX f g", "1"},
		{"MGET e f g", `["12" nil "12"]`},
		{"PTTL g", "100"},
		{"SET f v", "OK"},
		{"RENAME f g", "OK"},
		{"MGET f g", `[nil "v"]`},
		{"PTTL g", "-1"},
		{"OBJECT ENCODING g", `"embstr"`},
		{"DEL e g", "2"},
		{"MSET e ohmytext f mynewtext", "OK"},
		{"LCS e f", `"mytext"`},
		{"LCS e f LEN MINMATCHLEN 9", "6"},
		{"LCS e f IDX WITHMATCHLEN", `["matches" [[[4 7] [5 8] 4] [[2 3] [0 1] 2]] "len" 6]`},
		{"LCS e f MINMATCHLEN 4 IDX", `["matches" [[[4 7] [5 8]]] "len" 6]`},

		{"LCS e absent", `""`},
		{"DEL e f", "2"},
		{"EXPIRE e 100", "0"},
		{"TTL e", "-2"},
		{"SET e v", "OK"},
		{"TTL e", "-1"},
		{"PERSIST e", "0"},
		{"EXPIRE e 100 XX", "0"},
		{"EXPIRE e 100 GT", "0"},
		{"PEXPIRE e 100499 LT", "1"},
		{"TTL e", "100"},
		{"PEXPIRETIME e", "1000000100499"},
		{"EXPIRETIME e", "1000000100"},
		{"PEXPIRE e 100500 NX", "0"},
		{"PEXPIRE e 100499 GT", "0"},
		{"PEXPIRE e 100500 GT XX", "1"},
		{"TTL e", "101"},
		{"PEXPIRE e 100500 LT", "0"},
		{"INCR e", "ERR value is not an integer or out of range"},
		{"APPEND e w", "2"},
		{"PTTL e", "100500"},
		{"PEXPIRE e 9223371036854775807", "1"},
		{"PEXPIRE e 9223371036854775808", "ERR invalid expire time in 'pexpire' command"},
		{"PEXPIRETIME e", "9223372036854775807"},
		{"EXPIRETIME e", "9223372036854776"},
		{"PERSIST e", "1"},
		{"PTTL e", "-1"},
		{"EXPIREAT e 0", "1"},
		{"EXISTS e", "0"},
		{"SET e v", "OK"},
		{"EXPIRE e -9223372036854775", "1"},
		{"EXISTS e", "0"},
		{"FLUSHDB ASYNC", "OK"},
		{"DBSIZE", "0"},
		{"RANDOMKEY", "nil"},
		{"SCAN 0", `["0" []]`},
		{"MSET ab 1 b 2 ba 3", "OK"},
		{"DBSIZE", "3"},
		{"KEYS a*", `["ab"]`},
		{"KEYS [^a]", `["b"]`},
		{"SCAN 0 MATCH *a", `["0" ["ba"]]`},
		{"SCAN 0 TYPE String COUNT 100 MATCH ab", `["0" ["ab"]]`},
		{"SCAN 0 TYPE hash", `["0" []]`},
		{"SCAN 4294967296", `["0" []]`}, // behind the last cursor of a slot
	} {
		op, err := command.Parse(commandtest.Split(tt.line))
		if err != nil {
			t.Fatalf("%q: %v", tt.line, err)
		}
		if reply := s.Run(&op); commandtest.Show(&reply) != tt.want {
			t.Errorf("%.100q: got %s, want %s", tt.line, commandtest.Show(&reply), tt.want)
		}
	}
}
