package client

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Option sets one option of calls; see [Commands.With].
type Option func(*settings)

// settings are the options of a call.
type settings struct {
	read       katakv.Consistency
	readChosen bool // read was set by an option; otherwise the cluster's default applies
	session    *Session
	id         string
	noID       bool
	served     *[]katakv.Served
	// expiry are the arguments of SET that say when the key expires, "" for none. They are one string, not a slice, so
	// that Commands can be compared with ==.
	expiry string
	// database applies if databaseChosen is set.
	database       int
	databaseChosen bool
}

// At sets the consistency of reads. Writes are always strong. Without it the cluster's default applies, which is strong
// unless its operator changed it; in a [Session] the default is the session level.
func At(read katakv.Consistency) Option {
	return func(s *settings) { s.read, s.readChosen = read, true }
}

// Strong makes reads reflect every write acknowledged before. The leader answers.
func Strong() Option { return At(katakv.Consistency{}) }

// StrongReplica makes reads strong and lets any replica answer, after it has asked the leader for its commit index.
func StrongReplica() Option { return At(katakv.Consistency{Replica: true}) }

// Bounded makes reads reflect every write that was acknowledged longer ago than age, which is 1 ms to 1 h. Any replica
// that is up to date enough answers.
func Bounded(age time.Duration) Option {
	return At(katakv.Consistency{Level: katakv.LevelBounded, Bound: age})
}

// Eventual makes reads reflect some past state. Any replica answers at once.
func Eventual() Option { return At(katakv.Consistency{Level: katakv.LevelEventual}) }

// WithoutRequestID sends writes without a request id. That is a little cheaper for the cluster, but the client does not
// retry a write that may have taken effect and returns [ErrUnknown] instead. It also allows [Commands.GetSet] to return
// an old value of more than 64 KiB.
func WithoutRequestID() Option {
	return func(s *settings) { s.id, s.noID = "", true }
}

// RequestID sets the request id of one write, so that the caller can send the same write again later, even from another
// process: for four minutes, a command with that id takes effect once and each attempt gets the same reply. An
// id has 1 to 128 bytes, and each write needs its own.
func RequestID(id string) Option {
	return func(s *settings) { s.id, s.noID = id, false }
}

// Tell makes each call replace *dst with a report of how it was answered: for each shard involved the index, node,
// level and age. Rows are in the order of replies; after an error they cover the replies that arrived. [Commands] with
// this option must not be used by several goroutines at a time.
func Tell(dst *[]katakv.Served) Option {
	return func(s *settings) { s.served = dst }
}

// ExpireIn makes keys expire a duration after they are set, by the cluster's clock. Like [ExpireAt] and [KeepExpiry] it
// applies to [Commands.Set], [Commands.SetIf], [Commands.GetSet] and [Commands.MSet]; without any of them a key that is
// set never expires. Other commands change a value and keep its expiry. So do [Commands.JSONSet],
// [Commands.JSONSetIf] and [Commands.JSONMerge], unless one of these options sets an expiry.
func ExpireIn(d time.Duration) Option {
	return func(s *settings) { s.expiry = "PX " + strconv.FormatInt(syntax.Milliseconds(d), 10) }
}

// ExpireAt makes keys that are set expire at a time, by the cluster's clock. The zero time means never, as in a
// [Record].
func ExpireAt(at time.Time) Option {
	return func(s *settings) {
		if s.expiry = ""; !at.IsZero() {
			s.expiry = "PXAT " + strconv.FormatInt(at.UnixMilli(), 10)
		}
	}
}

// KeepExpiry makes keys that are set keep the expiry that they had.
func KeepExpiry() Option {
	return func(s *settings) { s.expiry = "KEEPTTL" }
}

// Database selects one of the databases 0 to 15; each has keys of its own. Number 0, the default, is sharded over all
// nodes. Every other database lives on one shard, which limits its size and speed, and a transaction may use any of its
// keys.
func Database(number int) Option {
	return func(s *settings) { s.database, s.databaseChosen = number, true }
}

// withExpiry appends the expiry to the arguments of a command that sets a key.
func (s *settings) withExpiry(args [][]byte) [][]byte {
	return slices.Concat(args, text(strings.Fields(s.expiry)...))
}

// needsWith reports whether a command on keys needs the prefix KATA WITH: to carry a session token or a read level, or
// to get the report for [Tell].
func (s *settings) needsWith(writes bool) bool {
	return s.session != nil || s.served != nil || s.readChosen && !writes
}

// anyReplica reports whether followers may answer reads.
func (s *settings) anyReplica() bool { return s.readChosen && s.read.Anywhere() }
