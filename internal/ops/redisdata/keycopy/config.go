package keycopy

import (
	"context"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// Config configures [Run].
type Config struct {
	Source remote.Server
	Target Target
	// Database is the target's database for the source's only one; [remote.AllDatabases] keeps the numbers.
	Database int
	// Method says how to follow changes.
	Method Method
	// Rate bounds the bytes of values that the source sends in a second for the first copy and for comparisons; 0: no
	// bound. Changes are followed without a bound.
	Rate int64
	// Overwrite allows a first import into databases that have keys. Keys that the source lacks are deleted.
	Overwrite bool
	// ConfirmOverwrite, if set, is called before such an import changes anything. Its error ends the import.
	ConfirmOverwrite func(Overwriting) error
	// GiveUpAfter ends the import after that time without any success.
	GiveUpAfter time.Duration

	// State is where an earlier import ended; the zero value begins a new one. Save keeps the present one: after a
	// crash the import may continue from any state that was saved.
	State State
	Save  func(State) error

	// OnProgress is called several times a second by one goroutine. OnNote is called for what a user should know at
	// once, from any goroutine.
	OnProgress func(Progress)
	OnNote     func(string)

	// Switch, if set, performs the cutover as soon as the target has caught up; see [Run].
	Switch *Switch
}

// Throttle enforces Rate: it sleeps until the bytes that were read since began are within the limit.
func (c *Config) Throttle(ctx context.Context, began time.Time, bytes int64) error {
	if c.Rate == 0 {
		return nil
	}
	due := began.Add(time.Duration(float64(bytes) / float64(c.Rate) * float64(time.Second)))
	return clock.Sleep(ctx, due.Sub(clock.Wall()))
}

// Method is how an import learns of the source's changes.
type Method string

// The methods.
const (
	// MethodReplica follows the source as its replicas do.
	MethodReplica Method = "replica"
	// MethodEvents subscribes to the source's keyspace events, which it must send.
	MethodEvents Method = "events"
	// MethodFeed reads the feed of changes of a KataKV cluster.
	MethodFeed Method = "feed"
	// MethodNone does not follow changes: the run ends once all keys are copied and compared.
	MethodNone Method = "none"
)

// KeyProblem names a key and what is wrong with it.
type KeyProblem struct {
	Database int    `json:"database"`
	Key      string `json:"key"`
	Problem  string `json:"problem"`
}

// Progress says how far an import is.
type Progress struct {
	// Phase is "copying", "comparing" or "following".
	Phase Phase `json:"phase"`
	// Total estimates the keys that the current phase scans, at the source and at the target, and Done counts those
	// that are finished. For a file, both are bytes.
	Total int64 `json:"total"`
	Done  int64 `json:"done"`
	// Keys counts the source's keys that were scanned. A key counts once, however often it is copied or compared.
	Keys int64 `json:"keys"`
	// Bytes counts all values that this run has read from the source, also for comparisons and after changes.
	Bytes int64 `json:"bytes"`
	// Compared counts comparisons. A key that changes is compared again before the cutover.
	Compared int64 `json:"compared"`
	// Refused counts the keys whose latest values the target rejects. Differed counts how often a key differed although
	// no change explained it, and was copied again. Problems names the first keys of both kinds.
	Refused  int64        `json:"refused"`
	Differed int64        `json:"differed"`
	Problems []KeyProblem `json:"problems,omitempty"`
	// LeftOut names the search indexes, or parts of them, that could not be recreated, each with the reason.
	LeftOut []string `json:"leftOut,omitempty"`
	// Lag is the age of the latest state of the source that the target is known to have.
	Lag time.Duration `json:"lagNanoseconds"`
	// Trouble is why nothing succeeds at the moment, or "".
	Trouble string `json:"trouble,omitempty"`
}
