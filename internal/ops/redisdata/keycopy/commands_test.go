package keycopy

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/datatype/stream"
)

func TestEffects(t *testing.T) {
	tests := []struct{ command, want string }{
		{"SET a 1 PXAT 5", "[{4 a}] [] 4 false"},
		{"MSET a 1 b 2", "[{4 a} {4 b}] [] 4 false"},
		{"rename a b", "[{4 a} {4 b}] [] 4 false"},
		{"SINTERSTORE a b c", "[{4 a} {4 b} {4 c}] [] 4 false"},
		{"ZUNIONSTORE a 2 b c", "[{4 a} {4 b} {4 c}] [] 4 false"},
		{"SORT a STORE b", "[{4 a} {4 b}] [] 4 false"},
		{"MOVE a 7", "[{4 a} {7 a}] [] 4 false"},
		{"COPY a b", "[{4 b}] [] 4 false"},
		{"COPY a b REPLACE DB 7", "[{7 b}] [] 4 false"},
		{"SELECT 9", "[] [] 9 false"},
		{"FLUSHDB ASYNC", "[] [4] 4 false"},
		{"FLUSHALL", "[] [-1] 4 false"},
		{"SWAPDB 1 2", "[] [1 2] 4 false"},
		{"MULTI", "[] [] 4 false"},
		{"REPLCONF GETACK *", "[] [] 4 false"},
		{"XADD a IDMP p m 5-0 f *", "[{4 a}] [] 4 false"},
		{"XADD a IDMP p m * f 1", "[] [] 4 false"}, // a repeated message
		{"xadd a nomkstream minid = 3-0 limit 5 idmpauto * * f 1", "[] [] 4 false"},
		{"XADD a MAXLEN 3 IDMP * * 5-0 f 1", "[{4 a}] [] 4 false"},
		{"JSON.MSET a $ 1 b $ 2", "[{4 a} {4 b}] [] 4 false"},
		{"CF.ADD a 1", "[] [] 4 true"},
	}
	for _, test := range tests {
		e := effectOf(4, bytes.Fields([]byte(test.command)))
		if got := fmt.Sprint(e.keys, e.databases, e.selected, e.unknown); got != test.want {
			t.Errorf("%s: got %s, want %s", test.command, got, test.want)
		}
	}
}

func TestScriptsEndTheImport(t *testing.T) {
	for _, text := range []string{"EVAL script 1 a", "evalsha 12ab 0"} {
		if !effectOf(0, bytes.Fields([]byte(text))).script {
			t.Errorf("%s: the keys that it changes are taken for known", text)
		}
	}
	if err := (&run{}).failed(fmt.Errorf("follow: %w", errScript)); !errors.Is(err, errScript) {
		t.Errorf("got %v: the import tries again", err)
	}
}

func TestCommandReaderCountsEveryByte(t *testing.T) {
	large := strings.Repeat("x", maxKeptBytes+3*katakv.MaxKeyBytes)
	stream := "\n" + string(resp.AppendCommandStrings(nil, "SET", "a", large)) +
		string(resp.AppendCommandStrings(nil, "DEL", "a", "b"))
	r := commandReader{in: bufio.NewReader(strings.NewReader(stream)), offset: 100}
	if args, err := r.next(); len(args) != 0 || err != nil || r.offset != 101 {
		t.Errorf("an empty line: got %q, %v at %d", args, err, r.offset)
	}
	if args, err := r.next(); err != nil || len(args) != 3 || len(args[2]) != maxKeptBytes {
		t.Errorf("a large value: got %d arguments, %v", len(args), err)
	}
	args, err := r.next()
	if got := fmt.Sprintf("%s %v", args, err); got != "[DEL a b] <nil>" || r.offset != int64(100+len(stream)) {
		t.Errorf("got %s at %d, want DEL a b at %d", got, r.offset, 100+len(stream))
	}
	if _, err := r.next(); !errors.Is(err, io.EOF) {
		t.Errorf("at the end: got %v", err)
	}
}

func FuzzCommandReader(f *testing.F) {
	f.Add([]byte("\n*2\r\n$3\r\nDEL\r\n$1\r\na\r\n"))
	f.Add([]byte("*1\r\n$-1\r\n"))
	f.Add([]byte("*99999999\r\n$99999999\r\nx"))
	f.Fuzz(func(t *testing.T, stream []byte) {
		r := commandReader{in: bufio.NewReader(bytes.NewReader(stream))}
		for {
			args, err := r.next()
			if err != nil {
				if r.offset > int64(len(stream)) {
					t.Errorf("at %d of %d bytes", r.offset, len(stream))
				}
				return
			}
			if len(args) > 0 {
				effectOf(0, args)
			}
		}
	})
}

func TestExecutableCommands(t *testing.T) {
	tests := map[string]bool{
		"ZINCRBY a 1 m": true, "PEXPIREAT a 99": true, "HSET a f 1": true, "LPOP a": true, "SETBIT a 1 1": true,
		"XADD a 1-1 f v": true, "XGROUP SETID a g 5": true,
		"DEL a": false, "RENAME a b": false, "SINTERSTORE a b": false, "EVAL x 1 a": false, "XUNKNOWN a": false,
	}
	for text, want := range tests {
		if got := effectOf(0, bytes.Fields([]byte(text))).executable; got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}

func TestIdempotentAddsAreReplayed(t *testing.T) {
	for text, want := range map[string]string{
		"xadd a IDMP p-1 i 5-1 f v": "[[xadd a 5-1 f v] [XIDMPRECORD a p-1 i 5-1]]",
		// The id is from a DUMP of Redis 8.8.
		"XADD a MAXLEN = 9 idmpauto p 5-1 f v gg www": "[[XADD a MAXLEN = 9 5-1 f v gg www] " +
			"[XIDMPRECORD a p |\xc2\xabSq0\xc9w\t\xb3\xab\xb8\xb4\xb2\x9b\xcc 5-1]]",
		"XADD a IDMP p i * f v":        "[]",
		"XADD a 5-1 idmp v idmpauto w": "[[XADD a 5-1 idmp v idmpauto w]]",
		"HSET a idmp v":                "[[HSET a idmp v]]",
		"XADD a IDMP p":                "[[XADD a IDMP p]]",
	} {
		if got := fmt.Sprintf("%s", stream.Replayed(bytes.Fields([]byte(text)))); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
