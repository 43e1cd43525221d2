package aof_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/aof"
	"github.com/katakv/katakv/internal/testbed/require"
)

const maxArgBytes = 100

// readAll returns the complete commands of a file, the offset at which reading has ended, and why.
func readAll(data []byte) (commands [][]string, end int64, err error) {
	r := aof.NewReader(io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), 0)
	for {
		var args []string
		for _, err = r.Next(); err == nil && r.Left() > 0; {
			var arg []byte
			arg, err = r.AppendArg(nil, maxArgBytes)
			args = append(args, string(arg))
		}
		if err != nil {
			return commands, r.Start(), err
		}
		commands = append(commands, args)
	}
}

// randomFile returns a file, its commands, and the offset after each.
func randomFile(random *rand.Rand) (data []byte, commands [][]string, ends []int) {
	words := []string{"", "SET", "#TS:1\r\n", "*1\r\n$1\r\n", "\x00\xff", strings.Repeat("x", maxArgBytes)}
	for range 10 {
		if random.IntN(3) == 0 {
			data = append(data, "#TS:1700000000\r\n"...)
		}
		args := make([]string, 1+random.IntN(4))
		for i := range args {
			args[i] = words[random.IntN(len(words))]
		}
		data = resp.AppendCommandStrings(data, args...)
		commands, ends = append(commands, args), append(ends, len(data))
	}
	return data, commands, ends
}

func TestEveryPrefixIsTruncatedNotDamaged(t *testing.T) {
	for _, seed := range require.Seeds(t, 2) {
		data, commands, ends := randomFile(rand.New(rand.NewPCG(seed, 0)))
		complete, lastEnd := 0, 0
		for size := 1; size <= len(data); size++ {
			if size == ends[complete] {
				complete, lastEnd = complete+1, size
			}
			got, end, err := readAll(data[:size])
			rest, want := data[lastEnd:size], aof.ErrTruncated
			if len(rest) == 0 || rest[0] == '#' && !bytes.Contains(rest, []byte("*")) {
				want = io.EOF
			}
			if !errors.Is(err, want) || end < int64(lastEnd) || fmt.Sprint(got) != fmt.Sprint(commands[:complete]) {
				t.Fatalf("seed %d, %d bytes: got %q until %d: %v; want %d commands and %v", seed, size, got, end, err, complete, want)
			}
		}
	}
}

func TestDamageKeepsEarlierCommands(t *testing.T) {
	random := rand.New(rand.NewPCG(require.Seed(t), 0))
	for range 500 {
		data, commands, ends := randomFile(random)
		intact := random.IntN(len(ends) - 1)
		data[ends[intact]+random.IntN(len(data)-ends[intact])] = "*$#\n-9\x00"[random.IntN(7)]
		if got, end, _ := readAll(data); end > int64(len(data)) || !reflect.DeepEqual(got[:intact+1], commands[:intact+1]) {
			t.Fatalf("%q: got %q until %d", data, got, end)
		}
	}
}

func TestReaderErrors(t *testing.T) {
	for data, want := range map[string]string{
		"SET a 1\r\n":                    `expected '*', found "SET a 1\r\n"`,
		"\x00\x00":                       `expected '*', found "\x00\x00"`,
		"*0\r\n":                         "a command cannot have 0 arguments",
		"*1\r\n:1\r\n":                   `expected '$', found ":1\r\n"`,
		"*1\r\n$-1\r\n":                  `expected a length, found "$-1\r\n"`,
		"*1\r\n$9223372036854775807\r\n": aof.ErrTruncated.Error(),
		"*" + strings.Repeat("1", 1<<20): `expected a length, found "*1111111111111111111"`,
		"*1\r\n$101\r\n" + strings.Repeat("x", 103): "an argument has 101 bytes",
	} {
		if _, _, err := readAll([]byte(data)); err.Error() != want {
			t.Errorf("%.40q: got %v, want %s", data, err, want)
		}
	}
}

func TestParseManifest(t *testing.T) {
	for text, want := range map[string]string{
		"file i seq 1 type i\nfile b seq 7 type b\nfile h seq 1 type h\n": `["b" "i"]`,
		"# note\r\ntype i SEQ 3 file \"a\\x41 b\" startoffset 0\r\n":      `["aA b"]`,
		"":                          "it is empty",
		"\n":                        "line 1: expected file, seq and type",
		"file b seq 1 type b":       "line 1: it is incomplete",
		"file b seq 1 type b odd\n": "line 1: expected file, seq and type",
		"file ../b seq 1 type b\n":  `line 1: "../b" is a path`,
		"file b seq 1 type x\n":     "line 1: unknown file type",
		"file a seq 1 type b\nfile b seq 2 type b\n": "line 2: a second base file",
		"file a seq 2 type i\nfile b seq 2 type i\n": "line 2: the sequence number does not increase",
	} {
		m, err := aof.ParseManifest([]byte(text))
		got := fmt.Sprintf("%q", m.Names())
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestDamagedManifestNamesNoPath(t *testing.T) {
	random := rand.New(rand.NewPCG(require.Seed(t), 0))
	for range 2000 {
		text := []byte("file \"a b\" seq 1 type b\nfile c.aof seq 1 type i\n")
		for range 1 + random.IntN(3) {
			text[random.IntN(len(text))] = "/\\\"' \n#0x"[random.IntN(9)]
		}
		if m, _ := aof.ParseManifest(text); strings.Contains(strings.Join(m.Names(), ""), "/") {
			t.Fatalf("%q: got %q", text, m.Names())
		}
	}
}

func TestManifestOfIsParsed(t *testing.T) {
	for _, base := range []string{"appendonly.aof.7.base.rdb", `my "näme".7.base.rdb`} {
		if m, err := aof.ParseManifest(aof.ManifestOf(base, base+"i", 7)); err != nil || !slices.Equal(m.Names(), []string{base, base + "i"}) {
			t.Errorf("%s: got %+v, %v", base, m, err)
		}
	}
}
