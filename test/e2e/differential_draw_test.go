package e2e

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

var integers = []string{"0", "1", "2", "-1", "10", "9223372036854775807", "-9223372036854775807", "-9223372036854775808"}

var numbers = slices.Concat(integers, []string{"1.5", "1e3", " 1", "+1", "01", "-0", "9223372036854775808", "inf", "nan", ""})

var values = slices.Concat(numbers, []string{"a", "größe", "\x00\r\n\xff", strings.Repeat("long ", 2000)})

// positions lie in short strings and lists, around the ends of the long value, and where KataKV divides strings.
var positions = slices.Concat(integers, []string{"-2", "-3", "9998", "-9999", "9999", "10000", "-10001", "32768", "70000", "1.5", ""})

// scores lack -0: in Redis, which of 0 and -0 stays depends on how a set came about.
var scores = []string{"0", "1", "1", "2", "-1", "1.5", "1e3", "-2.25", "inf", "-inf", "nan", "x", ""}

var lengths = []string{"0", "1", "200", "200000", "3000000", "1e8", "-1", "x"}

var members = []string{"1", "1.5", "a", "größe"}

var limits = []string{"-", "+", "[1", "(a", "-inf", "+inf", "(1", "10"} // of members and of scores

// Nothing may expire between two answers. Nor may SET name a moment that is past: Redis's DBSIZE counts such a key for a while.
var spans = []string{"100000", "0", "-1", "x"}

var moments = []string{"33000000000", "0", "-1", "x"}

// payloads are what DUMP of Redis 7.0 returns for hello, -5, a string that is compressed, a list, and a stream with a group, and one
// that is broken.
var payloads = []string{
	"\x00\x05hello\x0a\x00\x63\x72\xdf\x76\x65\x34\x20\x0a",
	"\x00\xc0\xfb\x0a\x00\x49\xc4\xc6\xf4\xd7\x26\x3f\x68",
	"\x00\xc3\x0b\x2d\x03abca\xe0\x1e\x02\x01bc\x0a\x00\x92\x47\x84\x54\x77\x57\x39\x36",
	"\x12\x01\x02\x0d\x0d\x00\x00\x00\x02\x00\x81a\x02\x81b\x02\xff\x0a\x00\x68\xeb\x0a\x89\x13\x41\xbb\xb1",
	"\x13\x01\x10\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x0188\x00\x00\x00\x16\x00\x02\x01\x01\x01\x01\x01\x81f\x02\x00\x01\x02\x01\x00\x01\x00\x01\x81v\x02\x04\x01\x03\x01\x00\x01\x01\x01\a\x01\x04\x01\x00\x01\x01\x01\xdf\xff\x02\x01\x01\x81g\x02\x81w\x02\x06\x01\xff" +
		"\x02\x02\x00\x01\x01\x01\x02\x03\x01\x01a\x01\x02\x02\x02\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01{\xdd5\x9e\xa2\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x02{\xdd5\x9e\xa2\x01\x00\x00\x01\x01\x03ann{\xdd5\x9e\xa2\x01\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x02\n\x00\x11\xd7\x8d\xca\"\xfe4e",
	"\x00\x05hellO\x0a\x00\x63\x72\xdf\x76\x65\x34\x20\x0a",
}

// argumentWords are the words for arguments of some names, as the table's syntax texts have them. Any other argument gets one
// of values. To add a name here is worth it where those would hardly ever do.
var argumentWords = map[string][]string{
	"increment": numbers, "decrement": numbers,
	"offset": positions, "start": positions, "stop": positions, "end": positions,
	"index": {"0", "1", "2", "-1", "-2", "10", "-10001", "1.5", ""}, // LSET of Redis 8.8 truncates an index to 32 bits
	"min":   limits, "max": limits, "score": scores, "weight": {"1", "2", "1.5", "inf", "x"},
	"count":   {"0", "1", "2", "10", "-1", "-10", "+1", "x"}, // Redis never ends to draw -2^62 random members
	"numkeys": {"1", "1", "1", "2", "0", "-1", "x"},
	"seconds": spans, "milliseconds": spans,
	"unix-time-seconds": moments, "unix-time-milliseconds": {"33000000000000", "0", "-1", "x"},
	"timeout":  {"0.01", "0.001", "-1", "x"}, // 0 would wait for ever
	"encoding": {"u8", "i64", "u1", "x"}, "bit": {"0", "1", "1", "2"}, "bound": numbers,
	"numfields": {"1", "1", "1", "2", "0", "x"}, "digest": {"65cd25028f98f158", "0000000000000000", "x"},
	"destination-db": {"0", "0", "1", "16", "x", "2147483648"}, "min-match-len": integers,
	"longitude": {"13.361389", "15.087269", "15", "179.9", "-180", "181", "x"}, "latitude": {"38.115556", "37.502669", "37", "80", "-85", "86"},
	"radius": lengths, "width": lengths, "height": lengths, "member1": members, "member2": members,
	"cursor": {"0", "0", "x"}, "type": {"string", "STRING", "hash", "x"},
	"pattern": {
		"*", "", "**", "*a*", "?????*", "[^a]*", "[a-s]*", "[s-a]*", "*[\x00-\xff]*", "*{1}", `*\{1}`, "*[{1]", "*[^1", "*[", `*[\1]}`, `*\`, "*1*1*",
		"string{1}", "[a-\xff]*",
	},
	"script": {
		executedScript, executedScript, executedScript, "return redis.call('get', KEYS[1])", "return redis.call('append', KEYS[1], ARGV[1] or '')", "return redis.call('type', KEYS[1])",
		"return redis.pcall('incr', KEYS[1])", "return redis.call('mget', unpack(KEYS))", "return (", "error('x')", "return redis.call('strlen', KEYS[1]) + 0.5",
	},
	"sha1":     {"", "x", "ffffffffffffffffffffffffffffffffffffffff", lualib.Hash([]byte(executedScript)), lualib.Hash([]byte(executedScript))},
	"function": {"f", "f", "F", "g", "x"}, "library-name": {"app", "other", "x"}, "library-name-pattern": {"*", "A*", "x"},
	"function-code": {
		"#!lua name=app\nredis.register_function('f', function(keys, args) return {keys, args} end)",
		"#!lua name=other\nredis.register_function{function_name='g', callback=function() end, flags={'no-writes'}}",
		"#!lua name=app\nredis.register_function('g', function() return 1 end)", "#!lua name=app\nreturn", "return 1",
	},
	"serialized-libraries": {"", "x", string(rdb.SealFunctions([]string{"#!lua name=app\nredis.register_function('f', function() end)"}))},
	"ttl":                  {"0", "0", "100000", "-1", "x"}, "frequency": {"0", "255", "256", "-1", "x"}, "serialized-value": payloads,
}

// executedScript is one that EVALSHA finds once EVAL was called with it.
const executedScript = "return {KEYS[1], ARGV[1]}"

// drawer draws commands.
type drawer struct {
	*rand.Rand
	*differential
}

func pick[T any](d *drawer, from []T) T { return from[d.IntN(len(from))] }

// step draws a command for r. What has left something random behind is followed by a DEL of its keys.
func (d *drawer) step(r *row) step {
	name := strings.Split(r.FullName(), "|")
	for i := range name {
		name[i] = d.anyCase(name[i])
	}
	args := append(name, d.sequence(r, r.syntax)...)
	del := []string{"del"}
	last := r.LastKey
	if last < 0 {
		last += len(args)
	}
	for i := r.FirstKey; i > 0 && i <= min(last, len(args)-1); i += r.Step {
		args[i] = d.key(r)
		del = append(del, args[i])
	}
	if r.CountAt > 0 {
		n, _ := strconv.Atoi(args[r.CountAt])
		for i := r.CountAt + 1; i <= min(r.CountAt+n*r.CountStep(), len(args)-1); i += r.CountStep() {
			args[i] = d.key(r)
		}
	}
	if r.Group == command.GroupSortedSet {
		args = d.scored(r, args)
	}
	if c := (call{r, args}); r.Name == "set" && (c.has("nx") || c.has("xx")) && slices.ContainsFunc([]string{"ifeq", "ifne", "ifdeq", "ifdne"}, c.has) {
		return d.step(r) // these exclude each other, but Redis 8.8 only notices if NX or XX comes first
	}
	if r.Name == "sort" && (call{r, args}).has("store") { // see call.same
		args = slices.Insert(args, 2, "ALPHA")
	}
	switch d.IntN(16) {
	case 0: // too few
		args = args[:max(len(name), len(args)-1)]
	case 1: // too many, or an option that there is not; a number could be a long timeout
		args = append(args, d.key(r))
	}
	if r.Group == command.GroupStream {
		return d.streamStep(r, args)
	}
	if r.random && r.Flags.Has(command.SpecWrite) && len(del) > 1 {
		return append(step{{r, args}}, d.call(del...)...)
	}
	return step{{r, args}}
}

// scored gives ranges of members sets of their own, in which all scores are the same: Redis promises nothing of others. ZINCRBY gets a score,
// as ZADD does.
func (d *drawer) scored(r *row, args []string) []string {
	if r.Name == "zincrby" && len(args) > 2 {
		args[2] = pick(d, scores)
	}
	fill := r.Name == "zadd" && d.IntN(3) == 0
	if fill {
		args = []string{args[0], args[1], "0", pick(d, values), "0", pick(d, values)}
	}
	if fill || strings.Contains(r.Name, "lex") || slices.ContainsFunc(args, func(arg string) bool { return strings.EqualFold(arg, "bylex") }) {
		for i, arg := range args {
			if name, ok := strings.CutPrefix(arg, string(r.Group)); ok {
				args[i] = "same-scores" + name
			} else if i == 1 || i == 2 && r.Name == "zrangestore" { // a key of another group may hold a sorted set, too
				args[i] = "same-scores"
			}
		}
	}
	return args
}

// sequence draws one of choices. Options that stand side by side come in any order, some of them repeatedly.
func (d *drawer) sequence(r *row, choices [][]commandtest.Term) (args []string) {
	terms := pick(d, choices)
	for len(terms) > 0 {
		options := slices.IndexFunc(terms, func(t commandtest.Term) bool { return !t.Optional })
		if options < 0 {
			options = len(terms)
		}
		if options > 0 {
			for range d.IntN(options + 2) {
				args = append(args, d.sequence(r, pick(d, terms[:options]).Choices)...)
			}
			terms = terms[options:]
			continue
		}
		if terms[0].Word != "" {
			args = append(args, d.word(r, terms[0].Word))
		} else {
			args = append(args, d.sequence(r, terms[0].Choices)...)
		}
		terms = terms[1:]
	}
	return args
}

// word draws what stands for a word of a syntax text: one in capitals for itself, any other for an argument.
func (d *drawer) word(r *row, name string) string {
	if r.Group == command.GroupStream {
		switch name {
		case "*": // the time decides
			name = "id"
		case "~": // how much is left depends on how entries are packed
			name = "="
		}
		if words := streamWords[name]; words != nil {
			return pick(d, words)
		}
	}
	if name == strings.ToUpper(name) {
		return d.anyCase(name)
	}
	if name == "key" || name == "destination" {
		return d.key(r)
	}
	if words := argumentWords[name]; words != nil {
		return pick(d, words)
	}
	return pick(d, values)
}

// key draws one of a few keys, mostly one that commands of r's group have written, whose type then fits. Half of them have no
// hash tag.
func (d *drawer) key(r *row) string {
	names := []string{"{1}", "{1}:\x00\r\n\xff", "", ":1"}
	if r.Group == command.GroupKeyspace || r.Group == command.GroupServer || d.IntN(8) == 0 {
		r = pick(d, d.rows)
	}
	return string(r.Group) + pick(d, names)
}

func (d *drawer) anyCase(word string) string {
	return pick(d, []string{strings.ToUpper(word), strings.ToLower(word), strings.ToUpper(word[:1]) + strings.ToLower(word[1:])})
}
