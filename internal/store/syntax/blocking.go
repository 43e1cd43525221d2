package syntax

import (
	"math"
	"math/big"
	"strconv"
	"time"

	"github.com/katakv/katakv"
)

// Blocking is what the arguments of a blocking command say about its wait.
type Blocking struct {
	// Timeout is how long the command waits at most; zero means without limit.
	Timeout time.Duration
	// TimeoutAt is the position of the timeout in the arguments.
	TimeoutAt int
	// InMilliseconds is set if that argument is a whole number of milliseconds, not a number of seconds.
	InMilliseconds bool
	// AfterLastID is set if an id of XREAD is $: the command waits for what is added after it begins. Before it waits,
	// the ids at that time must be put in place of $.
	AfterLastID bool
}

// AppendTimeout appends a timeout as the argument of a blocking command, in that command's unit: milliseconds or
// seconds. It is at least one millisecond, since zero would mean without limit.
func (b *Blocking) AppendTimeout(dst []byte, timeout time.Duration) []byte {
	ms := max(Milliseconds(timeout), 1)
	if b.InMilliseconds {
		return strconv.AppendInt(dst, ms, 10)
	}
	return strconv.AppendFloat(dst, float64(ms)/1000, 'f', -1, 64)
}

// maxTimeoutSeconds is how many seconds fit into a time.Duration.
const maxTimeoutSeconds = math.MaxInt64 / 1_000_000_000

// ParseTimeout parses the timeout of a blocking command such as BLPOP, in seconds, with Redis's errors. It rounds up to
// a millisecond, so that a tiny timeout does not become zero, which means without limit.
func ParseTimeout(text []byte) (time.Duration, *katakv.Error) {
	whole, isWhole := ParseInt(text)
	isUsual := isWhole && whole >= 0 && whole < maxTimeoutSeconds
	if isUsual { // it needs no arithmetic on big numbers
		return time.Duration(whole) * time.Second, nil
	}
	seconds, ok := ParseLongDouble(text)
	if !ok {
		return 0, Invalidf("timeout is not a float or out of range")
	}
	if seconds.Sign() < 0 {
		return 0, Invalidf("timeout is negative")
	}
	if seconds.Cmp(big.NewFloat(maxTimeoutSeconds)) >= 0 {
		return 0, Invalidf("timeout is out of range")
	}
	ms, accuracy := seconds.Mul(seconds, big.NewFloat(1000)).Int64()
	if accuracy == big.Below {
		ms++
	}
	return time.Duration(ms) * time.Millisecond, nil
}

// Milliseconds converts d to milliseconds and rounds away from zero, so that a key with less than a millisecond to live
// does not expire at once.
func Milliseconds(d time.Duration) int64 {
	if d > 0 {
		return int64((d-1)/time.Millisecond) + 1
	}
	return int64((d+1)/time.Millisecond) - 1
}
