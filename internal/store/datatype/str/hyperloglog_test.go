package str_test

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestHyperLogLogsAsInRedis adds, merges and counts elements, few and many. The strings are the same byte for byte: PFCOUNT is told
// the key twice, or else Redis writes its answer there.
func TestHyperLogLogsAsInRedis(t *testing.T) {
	r := rand.New(rand.NewPCG(require.Seed(t), 0))
	keys := []string{"few", "some", "many", "all"}
	var calls [][][]byte
	for round := range 400 {
		which := r.IntN(3)
		add := []string{"PFADD", keys[which]}
		for range r.IntN([]int{3, 20, 500}[which]) {
			add = append(add, strconv.FormatUint(r.Uint64()>>r.IntN(60), 36))
		}
		calls = append(calls, commandtest.List(add...), commandtest.List("GET", keys[which]), commandtest.List("PFCOUNT", keys[which], keys[which]), commandtest.List(append([]string{"PFCOUNT"}, keys...)...))
		switch {
		case round%40 == 39:
			calls = append(calls, commandtest.List("DEL", "all"), commandtest.List("DEL", keys[r.IntN(3)]))
		case round%8 == 7:
			calls = append(calls, commandtest.List("PFMERGE", "all", keys[r.IntN(3)], keys[r.IntN(3)]), commandtest.List("GET", "all"))
		}
	}
	calls = append(calls, commandtest.List("PFMERGE", "all"), commandtest.List("PFCOUNT", "all"), commandtest.List("PFCOUNT", "none"), commandtest.List("PFCOUNT", "none", "none"),
		commandtest.List("PFADD", "new"), commandtest.List("GET", "new"), commandtest.List("PFADD", "new"), commandtest.List("PFMERGE", "newer", "none"), commandtest.List("GET", "newer"),
		commandtest.List("SET", "text", "HYLL"), commandtest.List("PFADD", "text", "a"), commandtest.List("PFCOUNT", "text"), commandtest.List("PFMERGE", "new", "text"))
	commandtest.CompareWithRedis(t, calls)
}

// TestHyperLogLogsFromElsewhere takes strings that Redis wrote, and damaged ones.
func TestHyperLogLogsFromElsewhere(t *testing.T) {
	const foreign, damaged = "WRONGTYPE Key is not a valid HyperLogLog string value.", "INVALIDOBJ Corrupted HLL object detected"
	estimated := "HYLL\x01\x00\x00\x00\x2a\x00\x00\x00\x00\x00\x00\x00\x7f\xff"
	outdated := "HYLL\x01\x00\x00\x00\x2a\x00\x00\x00\x00\x00\x00\x80\x7f\xff"
	for _, tt := range []struct{ name, value, count, add string }{
		{"with an estimate", estimated, "42", "1"},
		{"with an outdated one", outdated, "0", "1"},
		{"without registers", outdated[:16], damaged, damaged},
		{"with too few", outdated[:16] + "\x40\x00", damaged, damaged},
		{"cut short", outdated[:17], damaged, "1"},
		{"with too many", outdated + "\x00", damaged, "1"},
		{"of an unknown encoding", "HYLL\x02" + outdated[5:], foreign, foreign},
		{"dense, and too short", "HYLL\x00" + outdated[5:], foreign, foreign},
		{"empty", "", foreign, foreign},
	} {
		s := commandtest.NewStore(t)
		s.MaxBytes = 1 << 20
		for _, step := range []struct {
			args [][]byte
			want string
		}{{commandtest.List("SET", "k", tt.value), "OK"}, {commandtest.List("PFCOUNT", "k"), tt.count}, {commandtest.List("PFADD", "k", "a"), tt.add}} {
			op, err := command.Parse(step.args)
			if err != nil {
				t.Fatal(err)
			}
			if reply := s.Run(&op); commandtest.Show(&reply) != step.want {
				t.Errorf("%s, %q: got %s, want %s", tt.name, step.args, commandtest.Show(&reply), step.want)
			}
		}
	}
}
