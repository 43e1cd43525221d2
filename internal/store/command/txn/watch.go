package txn

import (
	"bytes"
	"fmt"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// WatchRenewal is how often a connection renews [Watched.AbsentSince], because replicas only remember their latest
	// writes.
	WatchRenewal = 500 * time.Millisecond
)

// Watched is a watched key and the state in which the client has seen it.
type Watched struct {
	Key []byte
	// Revision is zero if the key was absent.
	Revision katakv.Revision
	// AbsentSince is the index of the shard at which WATCH has found the key absent. The key then counts as changed if
	// a later entry has written it, even if it is absent again. With zero it only has to be absent.
	AbsentSince katakv.Index
	// From and Until limit the shard's time, in milliseconds since 1970; zero means no limit. The key counts as changed
	// before From, and from Until on: fields of a hash expire without a new revision.
	From, Until int64
	// OnlyTime leaves out the comparison of the key, which then only names the shard.
	OnlyTime bool
	// Ordinal is the position, from 1, among the conditions of a transaction that rolls back. Such a key is checked by
	// [Watched.Require], and has only a Revision or else a Predicate.
	Ordinal   uint32
	Predicate Predicate
}

// Invalidated reports whether a watched key must count as changed although its revision still matches. That is so if
// the key was absent and may have been created and deleted since, or if the shard's time is outside From and Until.
func (w *Watched) Invalidated(tx command.Tx) bool {
	return w.AbsentSince != 0 && tx.WrittenAfter(w.Key, w.AbsentSince) ||
		w.From != 0 && !tx.TimeReached(w.From) || w.HasExpired(tx)
}

// HasExpired reports whether the time of tx has reached Until.
func (w *Watched) HasExpired(tx command.Tx) bool { return w.Until != 0 && tx.TimeReached(w.Until) }

// state returns the state as an element of a reply: the revision, or the negative index of AbsentSince.
func (w *Watched) state() int64 {
	if w.AbsentSince != 0 {
		return -int64(w.AbsentSince)
	}
	return int64(w.Revision)
}

const (
	// absentMark begins the argument for a key with an AbsentSince.
	absentMark = "@"
	// onlyTimeMark stands in place of the revision for OnlyTime.
	onlyTimeMark = "*"
	// timeMark precedes From and Until in the argument for a key that has either.
	timeMark = "/"
)

// stateArgument encodes the state in which the client has seen a watched key, as one argument of an operation. It is
// the revision, or "@index" for a key that is absent since that log index, or "*" if only the time is checked. Time
// limits follow as "/from/until". A predicate stands as it is. parseState is the inverse.
func (w *Watched) stateArgument() []byte {
	if w.Predicate != "" {
		return []byte(w.Predicate)
	}
	state := syntax.Number(uint64(w.Revision))
	if w.AbsentSince != 0 {
		state = strconv.AppendUint([]byte(absentMark), uint64(w.AbsentSince), 10)
	}
	if w.OnlyTime {
		state = []byte(onlyTimeMark)
	}
	if w.From == 0 && w.Until == 0 {
		return state
	}
	return fmt.Appendf(nil, "%s%s%d%s%d", state, timeMark, w.From, timeMark, w.Until)
}

// parseState decodes the argument that [Watched.stateArgument] has built for a watched key: a revision, "@index" for a
// key that is absent since that log index, or "*" if only the time is checked. Time limits may follow as "/from/until",
// and "*" is valid only with them. Any other valid argument is a predicate.
func parseState(key, state []byte) (w Watched, ok bool) {
	w.Key = key
	predicate, err := ParsePredicate(state)
	if predicate != "" || err != nil {
		w.Predicate = predicate
		return w, err == nil
	}
	state, times, timed := bytes.Cut(state, []byte(timeMark))
	if timed {
		from, until, _ := bytes.Cut(times, []byte(timeMark))
		if w.From, ok = syntax.ParseInt(from); !ok {
			return w, false
		}
		if w.Until, ok = syntax.ParseInt(until); !ok {
			return w, false
		}
	}
	if w.OnlyTime = string(state) == onlyTimeMark; w.OnlyTime {
		return w, timed
	}
	digits, absent := bytes.CutPrefix(state, []byte(absentMark))
	n, ok := syntax.ParseInt(digits)
	if absent {
		w.AbsentSince = katakv.Index(n)
		return w, ok && n > 0
	}
	w.Revision = katakv.Revision(n)
	return w, ok && n >= 0
}

// WatchedAs builds a watched key from its integer in the reply to [Watch] or [Revisions]. The integer is the revision
// or, if negative, the negated log index since which the key is absent.
func WatchedAs(key []byte, state int64) Watched {
	if state < 0 {
		return Watched{Key: key, AbsentSince: katakv.Index(-state)}
	}
	return Watched{Key: key, Revision: katakv.Revision(state)}
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "beginwatch", Arity: -2, Flags: command.SpecReadOnly, FirstKey: 1, LastKey: -1, Step: 1,
	Exec: beginWatch,
}, &command.Spec{
	Name: "watchkeys", Arity: -3, Flags: command.SpecReadOnly, FirstKey: 1, LastKey: -2, Step: 2,
	Exec: watchKeys,
	Options: func(args [][]byte) *katakv.Error {
		for i := 1; i < len(args); i += 2 {
			if i+1 == len(args) {
				return syntax.ErrSyntax
			}
			if _, ok := parseState(args[i], args[i+1]); !ok {
				return syntax.ErrNotInteger
			}
		}
		return nil
	},
})

// Watch returns the operation that reads the current state of keys, to check or renew a WATCH. Its reply has an integer
// for each key, which [WatchedAs] decodes. The element is nil instead if the key has an AbsentSince and may have
// existed since that index.
func Watch(keys []Watched) command.Operation {
	args := make([][]byte, 0, 2*len(keys))
	for i := range keys {
		args = append(args, keys[i].Key, keys[i].stateArgument())
	}
	return command.New("watchkeys", args...)
}

// watchKeys executes [Watch] on a shard. Its arguments are pairs of a key and the key's earlier state. For each key it
// returns the current revision or, for an absent key, the negated log index from which later writes are detected.
func watchKeys(tx command.Tx, args [][]byte) command.Reply {
	states := make([]command.Reply, len(args)/2)
	for i := range states {
		key := args[1+2*i]
		// The element stays nil: a renewed state would hide that the key may have changed since the earlier one.
		if earlier, _ := parseState(key, args[2+2*i]); earlier.Invalidated(tx) {
			continue
		}
		states[i] = stateReply(tx, key, tx.Find(key).Revision)
	}
	return command.Reply{Kind: command.ReplyArray, Array: states}
}

// stateReply returns the integer that [WatchedAs] decodes, for a key with a revision, or with zero for an absent one.
func stateReply(tx command.Tx, key []byte, revision katakv.Revision) command.Reply {
	now := Watched{Revision: revision}
	if revision == 0 {
		now.AbsentSince = tx.AbsentSince(key)
	}
	return command.IntReply(now.state())
}

// BeginWatch returns the operation that begins a client's WATCH. [Began] decodes the elements of its reply.
func BeginWatch(keys [][]byte) command.Operation { return command.New("beginwatch", keys...) }

// beginWatch returns the state of each key, as watchKeys does. For a hash with fields that will expire, it returns a
// pair instead: the state, and when the next field expires.
func beginWatch(tx command.Tx, args [][]byte) command.Reply {
	states := make([]command.Reply, len(args)-1)
	for i, key := range args[1:] {
		info := tx.Find(key)
		states[i] = stateReply(tx, key, info.Revision)
		if info.Type != command.TypeHash {
			continue
		}
		until := collection.OpenMap(tx.Collection(key, command.TypeHash)).NextLiveExpiry()
		if until != 0 {
			pair := []command.Reply{states[i], command.IntReply(until)}
			states[i] = command.Reply{Kind: command.ReplyArray, Array: pair}
		}
	}
	return command.Reply{Kind: command.ReplyArray, Array: states}
}

// Began builds a watched key from its element in the reply to [BeginWatch].
func Began(key []byte, element *command.Reply) Watched {
	if len(element.Array) != 2 {
		return WatchedAs(key, element.Int)
	}
	w := WatchedAs(key, element.Array[0].Int)
	w.Until = element.Array[1].Int
	return w
}
