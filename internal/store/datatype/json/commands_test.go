package json_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

func newStore(t testing.TB) *commandtest.Store {
	s := commandtest.NewStore(t)
	s.MaxBytes = katakv.DefaultMaxValueBytes
	return s
}

// expect runs lines of the form "command => reply". Quotes within a reply are not escaped.
func expect(t *testing.T, s *commandtest.Store, script string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		call, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		if got := strings.ReplaceAll(s.Call(strings.Fields(call)...), `\"`, `"`); got != want {
			t.Errorf("%.200s: got %.200s, want %.200s", call, got, want)
		}
	}
}

func TestSetAndGet(t *testing.T) {
	expect(t, newStore(t), `
		JSON.SET k $.a 1 => ERR new objects must be created at the root
		JSON.SET k $ 1 XX => nil
		JSON.SET k $ {"a":1,"b":{"a":[]}} NX FORMAT JSON => OK
		JSON.SET k . 1 NX => nil
		JSON.SET k $ 1 NX XX => ERR syntax error
		JSON.SET k $.c {"a":} => ERR expected value at line 1 column 6
		JSON.SET k $.c[ 1 => ERR invalid JSON path: expected an index, a slice, a quoted name, '*' or '?' at position 5
		JSON.SET k $.x.y 1 => nil
		JSON.SET k $..x 1 => ERR wrong static path
		JSON.SET k $.b.a[0] 1 => ERR array index out of range
		JSON.SET k c 2.50 => OK
		TYPE k => ReJSON-RL
		JSON.GET k => "{"a":1,"b":{"a":[]},"c":2.5}"
		JSON.GET k $..a => "[1,[]]"
		JSON.GET k x => ERR Path '$.x' does not exist
		JSON.GET k a .c a => "{"a":1,".c":2.5}"
		JSON.GET k a $.x => "{"a":[1],"$.x":[]}"
		JSON.GET k INDENT - NEWLINE ~ SPACE _ $.b => "[~-{~--"a":_[]~-}~]"
		JSON.GET k FORMAT EXPAND $.b $.c => [[["a" []]] ["2.5"]]
		JSON.GET k FORMAT EXPAND1 $.* => [[1 "{"a":[]}" "2.5"]]
		JSON.RESP k .b => [{ "a" [[]]
		JSON.DEBUG MEMORY k $.* => [1 8 3]
		SET s 1 => OK
		JSON.MGET k s absent $.a => ["[1]" nil nil]
		JSON.MSET k $.a 2 s $ 1 => `+commandtest.WrongType+`
		JSON.MSET k $.a 2 absent $.a 1 => ERR new objects must be created at the root
		JSON.MSET l $ {} l $.a 3 => OK
		JSON.MGET k l a => ["1" "3"]
		JSON.MSET k $.no.parent 1 l space 4 => nil
		JSON.GET l .space => "4"
		JSON.SET v $ [[1,2049,0.10001],[1,"[2]"]] FPHA fp16 => OK
		JSON.GET v => "[[1.0,2048.0,0.10004],[1,"[2]"]]"
		JSON.SET v $ [65520] FPHA FP16 => ERR value out of range for F16`)
}

func TestChanges(t *testing.T) {
	expect(t, newStore(t), `
		JSON.SET k $ {"n":1,"m":-9223372036854775808,"s":"é","t":true,"a":[1,[2]]} => OK
		PEXPIRE k 500 => 1
		JSON.NUMINCRBY k $.* -1 => ERR numeric overflow
		JSON.NUMINCRBY k $['n','s','n'] 1 => "[2,null,3]"
		JSON.NUMPOWBY k n 2 => "9"
		JSON.NUMMULTBY k n 2.0 => "18.0"
		JSON.NUMMULTBY k n 1e308 => ERR result is not a number
		JSON.NUMINCRBY k s 1 => ERR Path '$.s' does not exist or does not contains a number
		JSON.STRAPPEND k s "\n" => 3
		JSON.TOGGLE k t => "false"
		JSON.ARRINSERT k $..* 2 0 => ERR index out of bounds
		JSON.ARRINSERT k a -1 1.0 {"x":1,"y":2} => 4
		JSON.ARRINDEX k a 1.0 => 1
		JSON.ARRINDEX k a {"y":2,"x":1} => 2
		JSON.ARRPOP k $.a 99 => ["[2]"]
		JSON.ARRTRIM k a 1 -2 => 1
		JSON.MERGE k $ {"n":null,"m":{"x":null,"y":[null]}} => OK
		JSON.DEL k $..[?(@==false||@=~'^é')] => 2
		JSON.GET k => "{"a":[1.0],"m":{"y":[null]}}"
		JSON.CLEAR k $..* => 2
		JSON.SET k $ [1] => OK
		PTTL k => 500
		JSON.DEL k $[0] => 1
		EXISTS k => 0`)
}

func TestRepliesFollowTheProtocol(t *testing.T) {
	s := newStore(t)
	s.Call("JSON.SET", "k", "$", "1")
	const calls = "return {redis.call('JSON.TYPE', KEYS[1]), redis.call('JSON.NUMINCRBY', KEYS[1], '$', 0)}"
	for script, want := range map[string]string{calls: `["integer" "[1]"]`, "redis.setresp(3) " + calls: `[["integer"] [1]]`} {
		if got := s.Call("EVAL", script, "1", "k"); got != want {
			t.Errorf("%s: got %s, want %s", script, got, want)
		}
	}
}

func TestPathsThatLookLikeOptions(t *testing.T) {
	s := newStore(t)
	for _, name := range []string{"format", "INDENT", "newline", "noescape", "space"} {
		s.Call("JSON.SET", "k", "$", `{"`+name+`":7}`)
		if got := s.Call("KATA", "JSON.GET", "k", name); !strings.Contains(got, ` "7" `) {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestEvents(t *testing.T) {
	s := newStore(t)
	s.ExpectEvents("JSON.SET k $ [[],1]", "json.set")
	s.ExpectEvents("JSON.SET k $ 1 NX", "")
	s.ExpectEvents("JSON.ARRPOP k $[0]", "")
	s.ExpectEvents("JSON.NUMINCRBY k $.* 1", "json.numincrby")
	s.ExpectEvents("JSON.MSET k $.x.y 1 l $ 1", "json.mset")
	s.ExpectEvents("JSON.FORGET k", "json.del")
}

func nested(depth int, inner string) string {
	return strings.Repeat("[", depth) + inner + strings.Repeat("]", depth)
}

func TestDeepestReplyCanBeForwarded(t *testing.T) {
	s := newStore(t)
	s.Call("JSON.SET", "k", "$", nested(128, "1"))
	op := command.New("eval", commandtest.List("return {redis.call('JSON.RESP', KEYS[1], '$')}", "1", "k")...)
	reply := s.Run(&op)
	decoded, _, err := command.DecodeReply(command.AppendReply(nil, &reply))
	if got := commandtest.Show(&decoded); err != nil || !strings.HasSuffix(got, "1"+strings.Repeat("]", 130)) {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestLimits(t *testing.T) {
	s, long := newStore(t), strings.Repeat("a", 1<<20)
	s.Call("JSON.SET", "deep", "$", nested(128, "1"))
	s.Call("JSON.SET", "wide", "$", "["+strings.Repeat("0,", 9999)+"0]")
	s.Call("JSON.SET", "long", "$", `["`+long+`"]`)
	const tooMuchWork = "too many JSON values"
	for call, want := range map[string]string{
		"JSON.SET k $ " + nested(129, ""):                                  "recursion limit",
		"JSON.SET deep $[0] " + nested(128, ""):                            "recursion limit",
		"JSON.ARRAPPEND deep $..* []":                                      "recursion limit",
		`JSON.MERGE deep $..[?(@==1)] {"a":null}`:                          "recursion limit",
		`JSON.SET wide $[:9] "` + long + `"`:                               "max-value-bytes",
		`JSON.SET wide $[*] "` + long + `"`:                                tooMuchWork,
		"JSON.GET deep $..*..*..*..*..*..*..x":                             tooMuchWork,
		"JSON.GET deep $" + strings.Repeat("[0,0]", 100) + ".x":            tooMuchWork,
		"JSON.GET long $[?(@=~'(a|aa){900}b')]":                            tooMuchWork,
		"JSON.GET long $[?(@=~'(?i)[" + strings.Repeat("a-𞤀", 99) + "]')]": tooMuchWork,
		"JSON.GET deep INDENT " + long:                                     "would exceed 64 MiB",
		"JSON.GET long $[" + strings.Repeat("0,", 99) + "0]":               "would exceed 64 MiB",
		"JSON.GET deep $[?" + strings.Repeat("(", 999):                     "nested expressions",
		"JSON.GET deep $." + long:                                          "over the limit",
	} {
		// The store fails the test if a command with an error has written anything.
		if got := s.Call(strings.Fields(call)...); !strings.Contains(got, want) {
			t.Errorf("%.60s: got %.100s, want %q", call, got, want)
		}
	}
	s.MaxBytes = 100
	expect(t, s, `JSON.ARRPOP wide => "0"`)
}

func TestDumpAndRestore(t *testing.T) {
	s := newStore(t)
	payload := func(version int, text string) string {
		return string(new(rdb.Encoder).Module(rdb.DocumentModule, version, []byte(text)).Payload())
	}
	for _, text := range []string{`{"b": 1, "a": 2}`, "[" + strings.Repeat("1, ", 9999) + "2]"} {
		s.Call("RESTORE", "k", "0", payload(3, text), "REPLACE")
		dump := command.New("dump", []byte("k"))
		if got := s.Run(&dump).Bulk; string(got) != payload(3, strings.ReplaceAll(text, " ", "")) {
			t.Errorf("%.30s: got the dump %.50q", text, got)
		}
	}
	for _, bad := range []string{payload(3, "{"), payload(99, "1")} {
		if got := s.Call("RESTORE", "bad", "0", bad); !strings.HasPrefix(got, "ERR") {
			t.Errorf("%q: got %s", bad, got)
		}
	}
}
