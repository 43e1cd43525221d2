package datatype

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// ExpiryOption is an option such as EX or PXAT, which is followed by a number.
type ExpiryOption struct {
	word     string
	Unit     int64 // in milliseconds
	Relative bool  // the number counts from now, not from 1970
}

// The options. ExpireIn is EX, and ExpireInMs is PX.
var (
	ExpireIn   = ExpiryOption{word: "ex", Unit: 1000, Relative: true}
	ExpireInMs = ExpiryOption{word: "px", Unit: 1, Relative: true}

	expiryOptions = [...]*ExpiryOption{&ExpireIn, &ExpireInMs, {word: "exat", Unit: 1000}, {word: "pxat", Unit: 1}}
)

// ExpirySyntax shows the options in the documentation of commands.
const ExpirySyntax = "EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds"

// Expiry is an expiry option with its number, as the client sent it. The zero value means that the key never expires.
type Expiry struct {
	Option *ExpiryOption
	Count  []byte
}

// ExpiryOptionOf returns the option with that name, or nil.
func ExpiryOptionOf(word []byte) *ExpiryOption {
	for _, option := range expiryOptions {
		if syntax.EqualFold(word, option.word) {
			return option
		}
	}
	return nil
}

// Take parses an expiry option such as EX and its number from the start of args. It returns false if there is none, or
// if a different expiry option was parsed before. The same option may be repeated; the last number counts.
func (e *Expiry) Take(args [][]byte) bool {
	option := ExpiryOptionOf(args[0])
	if option == nil || len(args) < 2 || e.Option != nil && e.Option != option {
		return false
	}
	e.Option, e.Count = option, args[1]
	return true
}

// At converts an option such as EX or PXAT into the time at which the key expires, in milliseconds since 1970; zero
// means never. It rejects a number that is not positive or would overflow, with an error that names the command. With a
// nil tx it only validates the number, for checks that run before the command reaches its shard.
func (e *Expiry) At(tx command.Tx, command []byte) (int64, *katakv.Error) {
	if e.Option == nil {
		return 0, nil
	}
	n, ok := syntax.ParseInt(e.Count)
	if !ok {
		return 0, syntax.ErrNotInteger
	}
	now := int64(0)
	if e.Option.Relative && tx != nil {
		now = tx.Present()
	}
	if n <= 0 || n > (math.MaxInt64-now)/e.Option.Unit {
		return 0, syntax.ErrExpireTime(command)
	}
	return now + n*e.Option.Unit, nil
}
