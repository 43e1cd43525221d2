package keyspace

import (
	"bytes"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// timeFormat says how a command represents a time: in multiples of unit milliseconds, relative to now if fromNow is
// set, and otherwise since 1970.
type timeFormat struct {
	unit    int64
	fromNow bool
}

// expireOptions are the conditions NX, XX, GT and LT of EXPIRE. For GT and LT, a key without expiry counts as one that
// expires after all others.
type expireOptions struct{ nx, xx, gt, lt bool }

// parseExpireOptions parses the conditions NX, XX, GT and LT of EXPIRE and its variants, with Redis's error messages.
func parseExpireOptions(args [][]byte) (o expireOptions, err *katakv.Error) {
	for _, arg := range args {
		switch {
		case syntax.EqualFold(arg, "nx"):
			o.nx = true
		case syntax.EqualFold(arg, "xx"):
			o.xx = true
		case syntax.EqualFold(arg, "gt"):
			o.gt = true
		case syntax.EqualFold(arg, "lt"):
			o.lt = true
		default:
			text, _, _ := bytes.Cut(arg, []byte{0}) // Redis prints it as a C string
			return o, syntax.Invalidf("Unsupported option %s", syntax.Printable(text))
		}
	}
	switch {
	case o.nx && (o.xx || o.gt || o.lt):
		return o, syntax.Invalidf("NX and XX, GT or LT options at the same time are not compatible")
	case o.gt && o.lt:
		return o, syntax.Invalidf("GT and LT options at the same time are not compatible")
	}
	return o, nil
}

// allow reports whether the conditions of EXPIRE allow the expiry time to change from old to next. An old of 0 means no
// expiry, which GT and LT treat as later than any time.
func (o expireOptions) allow(old, next int64) bool {
	switch {
	case o.nx && old != 0, o.xx && old == 0:
		return false
	case o.gt:
		return old != 0 && next > old
	case o.lt:
		return old == 0 || next < old
	}
	return true
}

// checkExpire validates the arguments of EXPIRE and its variants in Redis's order: the conditions, then the time, which
// must not overflow when it is converted to milliseconds.
func checkExpire(args [][]byte, m timeFormat) *katakv.Error {
	if _, err := parseExpireOptions(args[3:]); err != nil {
		return err
	}
	n, ok := syntax.ParseInt(args[2])
	if !ok {
		return syntax.ErrNotInteger
	}
	if n > math.MaxInt64/m.unit || n < math.MinInt64/m.unit {
		return syntax.ErrExpireTime(args[0])
	}
	return nil
}

var _ = Commands.Add(
	expireSpec("expire", "seconds", "1.0.0", "Sets a key's TTL in seconds",
		timeFormat{unit: 1000, fromNow: true}),
	expireSpec("pexpire", "milliseconds", "2.6.0", "Sets a key's TTL in milliseconds",
		timeFormat{unit: 1, fromNow: true}),
	expireSpec("expireat", "unix-time-seconds", "1.2.0", "Sets a key's expiry time in seconds since 1970",
		timeFormat{unit: 1000}).With(command.Spec{Flags: command.SpecReplicatesExpiry}),
	expireSpec("pexpireat", "unix-time-milliseconds", "2.6.0",
		"Sets a key's expiry time in milliseconds since 1970", timeFormat{unit: 1}).
		With(command.Spec{Flags: command.SpecReplicatesExpiry}),
)

// expireSpec returns the row of a command that sets when a key expires.
func expireSpec(name, argument, since, summary string, m timeFormat) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key " + argument + " [NX | XX | GT | LT]", Arity: -3,
		Flags: command.SpecWrite | command.SpecFast, Since: since, Complexity: "O(1)", Access: "RW update",
		Evidence: command.EvidencePositive,
		Exec:     func(tx command.Tx, args [][]byte) command.Reply { return expire(tx, args, m) },
		Options:  func(args [][]byte) *katakv.Error { return checkExpire(args, m) },
		Summary: summary + ", optionally only if it has no expiry (NX), has one (XX), or the new one is later (GT) " +
			"or earlier (LT)",
	}
}

// expire executes EXPIRE and its variants: it sets when a key expires, or deletes the key if that time has passed. It
// returns 0 if the key is absent or a condition fails. checkExpire has accepted the arguments.
func expire(tx command.Tx, args [][]byte, m timeFormat) command.Reply {
	at, _ := syntax.ParseInt(args[2])
	at *= m.unit
	if m.fromNow {
		if at > math.MaxInt64-tx.Present() {
			return command.ErrorReply(syntax.ErrExpireTime(args[0]))
		}
		at += tx.Present()
	}
	o, _ := parseExpireOptions(args[3:])
	over := at <= tx.Now()
	// An unconditional deletion uses Exists, which unlike Find also works on a corrupt record.
	if over && o == (expireOptions{}) {
		if !tx.Exists(args[1]) {
			return command.IntReply(0)
		}
	} else if v := tx.Find(args[1]); !v.Found() || !o.allow(v.ExpireAt, at) {
		return command.IntReply(0)
	}
	if over {
		tx.Delete(args[1])
		command.NotifyDeleted(tx, args[1])
	} else {
		tx.Expire(args[1], at)
		tx.Event(keyevent.Generic, "expire", args[1])
	}
	return command.IntReply(1)
}

var _ = Commands.Add(
	ttlSpec("ttl", "1.0.0", "Returns in how many seconds a key expires; -1: never, -2: there is no such key",
		timeFormat{unit: 1000, fromNow: true}).With(command.Spec{Tips: "nondeterministic_output"}),
	ttlSpec("pttl", "2.6.0", "Returns in how many milliseconds a key expires; -1: never, -2: there is no such key",
		timeFormat{unit: 1, fromNow: true}).With(command.Spec{Tips: "nondeterministic_output"}),
	ttlSpec("expiretime", "7.0.0",
		"Returns when a key expires, in seconds since 1970; -1: never, -2: there is no such key",
		timeFormat{unit: 1000}),
	ttlSpec("pexpiretime", "7.0.0",
		"Returns when a key expires, in milliseconds since 1970; -1: never, -2: there is no such key",
		timeFormat{unit: 1}),
)

// ttlSpec returns the row of a command that returns when a key expires.
func ttlSpec(name, since, summary string, m timeFormat) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key", Arity: 2, Flags: command.SpecReadOnly | command.SpecFast | command.SpecNoTouch,
		Since: since, Complexity: "O(1)",
		Exec:    func(tx command.Tx, args [][]byte) command.Reply { return ttl(tx, args[1], m) },
		Summary: summary,
	}
}

// ttl executes TTL, PTTL, EXPIRETIME and PEXPIRETIME. As in Redis, it returns -2 for an absent key and -1 for a key
// without expiry.
func ttl(tx command.Tx, key []byte, m timeFormat) command.Reply {
	v := tx.Find(key)
	switch {
	case !v.Found():
		return command.IntReply(-2)
	case v.ExpireAt == 0:
		return command.IntReply(-1)
	}
	at := v.ExpireAt
	if m.fromNow {
		at = max(at-tx.Present(), 0)
	}
	if m.unit > 1 { // round to the nearest second, as Redis does; adding half a unit first could overflow
		return command.IntReply(at/m.unit + at%m.unit*2/m.unit)
	}
	return command.IntReply(at)
}

var _ = Commands.Add(&command.Spec{
	Name: "persist", Syntax: "key", Arity: 2,
	Flags: command.SpecWrite | command.SpecFast | command.SpecReplicatesExpiry, Since: "2.2.0", Complexity: "O(1)",
	Access: "RW update", Evidence: command.EvidencePositive, Exec: persist,
	Summary: "Removes a key's TTL",
})

// persist executes PERSIST: it removes a key's TTL and returns 1, or returns 0 if the key is absent or has none.
func persist(tx command.Tx, args [][]byte) command.Reply {
	if tx.Find(args[1]).ExpireAt == 0 {
		return command.IntReply(0)
	}
	tx.Expire(args[1], 0)
	tx.Event(keyevent.Generic, "persist", args[1])
	return command.IntReply(1)
}
