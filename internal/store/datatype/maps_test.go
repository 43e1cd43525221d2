package datatype_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestHashesAndSetsAsInRedis compares random calls on hashes and sets, but for the order of elements.
func TestHashesAndSetsAsInRedis(t *testing.T) {
	commands := commandtest.Split(`hset hset hset hmset hsetnx hget hmget hgetall hkeys hvals hlen hstrlen hexists hdel hincrby hincrbyfloat
		hscan sadd sadd srem sismember smismember smembers scard smove sscan sinter sunion sdiff sinterstore sunionstore sdiffstore sintercard
		type exists del set copy rename`)
	keys := []string{"h", "h2", "s", "s2", "text"}
	arguments := []string{
		"a", "b", "c", "1", "2", "-3", "10", "1.5", "", "\x00\r\n\xff", "9223372036854775807", "-9223372036854775808", "x", "0", "inf", "match", "count",
		"limit", "withvalues", "a*", "?", strings.Repeat("long", 100),
	}
	r := rand.New(rand.NewPCG(require.Seed(t), 0))
	var calls [][][]byte
	for range 30_000 {
		name := string(commands[r.IntN(len(commands))])
		call := commandtest.List(name)
		if name == "sintercard" {
			call = append(call, fmt.Appendf(nil, "%d", r.IntN(4)))
		}
		home := r.IntN(2) * 2
		if name[0] == 'h' {
			home = 0
		} else if name[0] == 's' && name != "set" {
			home = 2
		}
		key := func() []byte {
			if r.IntN(20) == 0 {
				return []byte(keys[r.IntN(len(keys))])
			}
			return []byte(keys[home+r.IntN(2)])
		}
		call = append(call, key())
		for range r.IntN(5) {
			if strings.HasPrefix(name, "sinter") || strings.HasPrefix(name, "sunion") || strings.HasPrefix(name, "sdiff") || name[0] > 's' ||
				name == "smove" && len(call) == 2 || name == "del" || name == "copy" || name == "rename" {
				call = append(call, key())
			} else {
				call = append(call, []byte(arguments[r.IntN(len(arguments))]))
			}
		}
		if strings.HasSuffix(name, "scan") { // pages and other cursors are each server's own
			call = slices.Insert(call, 2, []byte([]string{"0", "", "-0", "x", " 0"}[r.IntN(5)]))
			call = append(call, []byte("count"), []byte("1000"))
		}
		calls = append(calls, call)
	}
	s := commandtest.NewStore(t)
	s.MaxBytes = 1 << 20
	for i, want := range commandtest.AskRedis(t, calls) {
		if got := s.Call(commandtest.TextsOf(calls[i])...); !slices.Equal(commandtest.SortedWords(got), commandtest.SortedWords(want)) {
			t.Fatalf("call %d, %.200q: got %.400s, want %.400s", i, calls[i], got, want)
		}
	}
}

// TestHashesAndSetsMoveBetweenServers restores on Redis what DUMP returns here, and the other way round.
func TestHashesAndSetsMoveBetweenServers(t *testing.T) {
	filled := func(command string, n int, element string) [][]byte {
		call := commandtest.List(command, "k")
		for i := range n {
			call = append(call, fmt.Appendf(nil, element, i*311-1000))
			if command == "hset" {
				call = append(call, fmt.Appendf(nil, "%d", i*i*i*i*i))
			}
		}
		return call
	}
	for _, fill := range [][][]byte{
		filled("hset", 1, "%d"), filled("hset", 100, "%d"), filled("hset", 600, "name of field %d"), commandtest.List("hset", "k", "", strings.Repeat("long", 5000)),
		filled("sadd", 100, "%d"), filled("sadd", 600, "%d"), filled("sadd", 3, "%dx"), filled("sadd", 600, strings.Repeat("\x00", 70)+"%d"),
	} {
		read := commandtest.List("smembers", "k")
		if string(fill[0]) == "hset" {
			read = commandtest.List("hgetall", "k")
		}
		s := commandtest.NewStore(t)
		s.MaxBytes = 1 << 20
		s.Call(commandtest.TextsOf(fill)...)
		dump := command.New("dump", []byte("k"))
		want := commandtest.SortedWords(s.Call(commandtest.TextsOf(read)...))
		answers := commandtest.AskRedis(t, [][][]byte{commandtest.List("restore", "k", "0", string(s.Run(&dump).Bulk)), read, commandtest.List("flushall"), fill, commandtest.List("dump", "k")})
		if answers[0] != "OK" || !slices.Equal(commandtest.SortedWords(answers[1]), want) {
			t.Errorf("%s of %d: Redis answers %s and has %.200s, want %.200s", fill[0], len(fill), answers[0], answers[1], want)
		}
		payload, err := strconv.Unquote(answers[4])
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Call("restore", "k", "0", payload, "replace"); got != "OK" || !slices.Equal(commandtest.SortedWords(s.Call(commandtest.TextsOf(read)...)), want) {
			t.Errorf("%s of %d: what Redis dumps is restored with the answer %s", fill[0], len(fill), got)
		}
	}
}
