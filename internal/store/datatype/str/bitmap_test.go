package str_test

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestBitsAsInRedis sets, counts and finds bits at random, in strings that are there and in such that are not.
func TestBitsAsInRedis(t *testing.T) {
	r := rand.New(rand.NewPCG(require.Seed(t), 0))
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	number := func(n int) string { return strconv.Itoa(r.IntN(2*n) - n) }
	var calls [][][]byte
	for range 6000 {
		key, bit := pick("a", "b", "c"), pick("0", "1")
		switch r.IntN(12) {
		case 0:
			calls = append(calls, commandtest.List("SETRANGE", key, strconv.Itoa(r.IntN(40)), pick("", "\x00\x00\x00", "\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff", "text")))
		case 1:
			calls = append(calls, commandtest.List("DEL", key))
		case 2, 3:
			calls = append(calls, commandtest.List("SETBIT", key, strconv.Itoa(r.IntN(400)), bit))
		case 4:
			calls = append(calls, commandtest.List("GETBIT", key, strconv.Itoa(r.IntN(400))))
		case 5:
			if key != "c" { // of absent keys Redis 7.0 says something else, whatever the arguments
				calls = append(calls, commandtest.List("BITCOUNT", key))
			}
		case 6:
			calls = append(calls, commandtest.List("BITCOUNT", key, number(60), number(60)), commandtest.List("BITCOUNT", key, number(400), number(400), pick("BIT", "byte")))
		case 7:
			calls = append(calls, commandtest.List("BITPOS", key, bit), commandtest.List("BITPOS", key, bit, number(60)))
		case 8:
			calls = append(calls, commandtest.List("BITPOS", key, bit, number(60), number(60)), commandtest.List("BITPOS", key, bit, number(400), number(400), pick("bit", "BYTE")))
		case 9:
			calls = append(calls, commandtest.List("BITOP", pick("and", "OR", "Xor"), key, "a", "b", "c"), commandtest.List("BITOP", "NOT", key, pick("a", "b", "c")))
		default:
			encoding, offset := pick("i", "u")+strconv.Itoa(1+r.IntN(64)), pick("", "#")+strconv.Itoa(r.IntN(100))
			value := pick(number(3), number(300), "9223372036854775807", "-9223372036854775808", "4611686018427387904", strconv.FormatUint(r.Uint64()>>1, 10))
			calls = append(calls, commandtest.List("BITFIELD", key, "GET", encoding, offset, "OVERFLOW", pick("wrap", "SAT", "FAIL"),
				pick("SET", "INCRBY"), encoding, offset, value, "GET", encoding, offset),
				commandtest.List("BITFIELD_RO", key, "GET", encoding, offset))
		}
		calls = append(calls, commandtest.List("GET", key))
	}
	commandtest.CompareWithRedis(t, calls)
}

// TestLongBits works on a string that is read in several chunks.
func TestLongBits(t *testing.T) {
	s := commandtest.NewStore(t)
	s.MaxBytes = 1 << 20
	for _, tt := range []struct{ line, want string }{
		{"SETBIT k 8000000 1", "0"},
		{"SETBIT k 3 1", "0"},
		{"SETBIT k 5000000 1", "0"},
		{"STRLEN k", "1000001"},
		{"BITCOUNT k", "3"},
		{"BITCOUNT k 4 7999999 BIT", "1"},
		{"BITPOS k 1 1", "5000000"},
		{"BITPOS k 1 5000001 -1 BIT", "8000000"},
		{"BITOP NOT l k", "1000001"},
		{"BITCOUNT l", "8000005"},
		{"BITPOS l 0 1", "5000000"},
		{"BITPOS l 0 1000001", "-1"},
		{"BITOP OR k k l", "1000001"},
		{"BITPOS k 0", "8000008"},
		{"BITPOS k 0 0 -1", "-1"},
		{"SETBIT short 7 1", "0"},
		{"BITOP AND m k short l", "1000001"},
		{"BITCOUNT m", "1"},
		{"BITFIELD k SET u8 0 1 SET u8 40000 2 SET u8 4000000 3 GET u8 4000000", "[255 255 255 3]"},
		{"BITFIELD_RO k GET u16 0 GET u16 40000 GET u16 3999992", "[511 767 65283]"},
		{"SETBIT k 8388608 1", "ERR string exceeds maximum allowed size"},
		{"BITFIELD k SET u2 8388607 1", "ERR string exceeds maximum allowed size"},
		{"BITFIELD k GET u2 8388607", "[0]"},
	} {
		op, err := command.Parse(commandtest.Split(tt.line))
		if err != nil {
			t.Fatalf("%q: %v", tt.line, err)
		}
		if reply := s.Run(&op); commandtest.Show(&reply) != tt.want {
			t.Errorf("%q: got %s, want %s", tt.line, commandtest.Show(&reply), tt.want)
		}
	}
}

// TestEventsOfFields compares what BITFIELD tells with Redis, where a string that only grows tells nothing but that it is new.
func TestEventsOfFields(t *testing.T) {
	s := commandtest.NewStore(t)
	for _, tt := range [][2]string{
		{"BITFIELD b OVERFLOW FAIL SET u8 0 256", ""},
		{"BITFIELD b SET u8 0 0", ""},
		{"BITFIELD b SET u8 8 0", "setbit"},
		{"BITFIELD b SET u8 8 1 SET u8 8 0", "setbit"},
		{"BITFIELD b OVERFLOW FAIL SET u8 16 256 INCRBY u8 0 1", "setbit"},
		{"BITFIELD b GET u8 0", ""},
	} {
		s.ExpectEvents(tt[0], tt[1])
	}
}
