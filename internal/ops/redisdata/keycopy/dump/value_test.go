package dump

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

func hash(pairs ...string) []byte {
	e := rdb.NewHash(len(pairs) / 2)
	for _, text := range pairs {
		e.Text([]byte(text))
	}
	return e.Payload()
}

// expiringHash returns a hash whose fields expire at these times; 0: never. Each is named after its time.
func expiringHash(times ...int64) []byte {
	v := rdb.Value{Type: rdb.Hash, Times: times}
	for _, at := range times {
		v.Elements = append(v.Elements, fmt.Append(nil, at), []byte("value"))
	}
	return Encode(&v)
}

func sortedSet(member string, score float64) []byte {
	e := rdb.NewSortedSet(1)
	e.Text([]byte(member))
	e.Score(score)
	return e.Payload()
}

func list(elements ...string) []byte {
	e := rdb.NewList(len(elements))
	for _, text := range elements {
		e.Text([]byte(text))
	}
	return e.Payload()
}

func TestDifferences(t *testing.T) {
	text := func(s string) []byte { return rdb.NewString([]byte(s)).Payload() }
	tests := []struct {
		source, here Value
		want         string
	}{
		{Value{}, Value{}, ""},
		{Value{Payload: text("a")}, Value{}, "is missing"},
		{Value{}, Value{Payload: text("a")}, "exists at the target only"},
		{Value{Payload: text("a")}, Value{Payload: text("a")}, ""},
		{Value{Payload: text("a")}, Value{Payload: text("b")}, "another one"},
		{Value{Payload: text("a")}, Value{Payload: list("a")}, "is a string at the source, and a list"},
		{Value{Payload: text("a"), Expires: 1000}, Value{Payload: text("a")}, "and never at the target"},
		{Value{Payload: text("a"), Expires: 1000}, Value{Payload: text("a"), Expires: 1001}, "expires"},
		{Value{Payload: hash("a", "1", "b", "2")}, Value{Payload: hash("b", "2", "a", "1")}, ""},
		{Value{Payload: hash("a", "1", "b", "2")}, Value{Payload: hash("b", "2", "a", "3")}, `element "a" differs`},
		{Value{Payload: list("a", "b")}, Value{Payload: list("b", "a")}, `element "a" differs`},
		{Value{Payload: list("a", "b")}, Value{Payload: list("a")}, "with 2 elements at the source, and 1"},
		{Value{Payload: sortedSet("m", 1.5)}, Value{Payload: sortedSet("m", 1.25)}, `element "m" differs`},
		{Value{Payload: text("a")}, Value{Payload: []byte("damaged, but long enough")}, "cannot be read"},
		// What has expired may be there still. It is 500 ms after the beginning of time.
		{Value{Payload: text("a"), Expires: 500}, Value{}, ""},
		{Value{}, Value{Payload: text("a"), Expires: 500}, ""},
		{Value{Payload: text("a"), Expires: 500}, Value{Payload: text("a")}, "and never at the target"},
		{Value{Payload: expiringHash(400, 500)}, Value{}, ""},
		{Value{}, Value{Payload: expiringHash(500)}, ""},
		{Value{Payload: expiringHash(500, 501)}, Value{}, "is missing"},
		{Value{Payload: expiringHash(500, 0)}, Value{Payload: hash("0", "value")}, ""},
		{Value{Payload: expiringHash(501)}, Value{Payload: expiringHash(400, 501)}, ""},
		{Value{Payload: expiringHash(501, 0)}, Value{Payload: hash("0", "value")}, "2 elements at the source, and 1"},
	}
	for i, test := range tests {
		got := difference(test.source, test.here, 0, time.UnixMilli(500))
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%d: got %q, want %q", i, got, test.want)
		}
	}
}

// TestKeyExpiresWhileItIsRead: DUMP still finds the key, and the command after it finds no time left, or no key.
func TestKeyExpiresWhileItIsRead(t *testing.T) {
	dumped := client.Value{Bytes: list("a")}
	for _, left := range []int64{0, -2} {
		if v := (Reader{}).Decode(dumped, client.Value{Int: left}); v.Payload != nil && v.Expires == 0 {
			t.Errorf("PTTL answers %d, and the key would be copied to live for ever", left)
		}
	}
}

func TestCollectionWithoutElementsIsNoKey(t *testing.T) {
	damaged := rdb.Seal([]byte{hash()[0], 1}, 8) // it announces a field
	for _, test := range []struct {
		payload []byte
		exists  bool
	}{{hash(), false}, {list(), false}, {list(""), true}, {rdb.NewString(nil).Payload(), true}, {damaged, true}} {
		v := (Reader{}).Decode(client.Value{Bytes: test.payload}, client.Value{Int: -1})
		if exists := v.Payload != nil; exists != test.exists {
			t.Errorf("%q: exists is %v, want %v", test.payload, exists, test.exists)
		}
	}
}

func TestLargeValuesAreWrittenInChunks(t *testing.T) {
	expiring := new(rdb.Encoder).Hash(3, 7)
	for i, field := range []string{"f", "g", "h"} {
		expiring.Field([]byte(field), []byte{byte('1' + i)}, []int64{7, 7, 0}[i])
	}
	divide := func(payload []byte) (commands [][]any) {
		v, refused := rdb.Parse(payload, maxParsedBytes)
		if refused != nil {
			t.Fatal(refused)
		}
		for chunk := range Chunks("k", &v) {
			commands = append(commands, chunk...)
		}
		return commands
	}
	tests := []struct {
		payload []byte
		want    string
	}{
		{list("a", "b"), "[[RPUSH k a b]]"},
		{hash("f", "1"), "[[HSET k f 1]]"},
		{expiring.Payload(), "[[HSET k f 1 g 2 h 3] [HPEXPIREAT k 7 FIELDS 2 f g]]"},
		{sortedSet("m", 1.5), "[[ZADD k 1.5 m]]"},
	}
	for _, test := range tests {
		commands := divide(test.payload)
		for _, words := range commands {
			for i, word := range words {
				if b, ok := word.([]byte); ok {
					words[i] = string(b)
				}
			}
		}
		if got := fmt.Sprint(commands); got != test.want {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
	long := strings.Repeat("x", maxChunkBytes/2)
	if n := len(divide(list(long, long, long))); n != 2 {
		t.Errorf("three long elements: got %d commands, want two chunks", n)
	}
}

func TestStagingKeysAreInTheSlot(t *testing.T) {
	for _, key := range []string{"", "a", "{tag}a", "{}a", "a{b", strings.Repeat("}", 1000)} {
		name := stagingName(key)
		if !command.IsStaging(name) || slot.Of([]byte(name)) != slot.Of([]byte(key)) || name == stagingName(key) {
			t.Errorf("%.20q: got %q", key, name)
		}
	}
}
