package keyevent

import (
	"fmt"
	"strings"
)

// Classes is a set of classes of events, and of the channels on which they are published.
type Classes uint16

// The classes, in the order of letters.
const (
	Generic Classes = 1 << iota
	String
	List
	Set
	Hash
	SortedSet
	Expired
	Evicted
	Stream
	Module
	Keyspace // a channel for each key
	Keyevent // a channel for each event
	Miss
	New

	// all is what the letter A stands for.
	all = Keyspace - 1
)

// letters has the letter of each class, from Generic on.
const letters = "g$lshzxetdKEmn"

// Parse converts the value of Redis's parameter notify-keyspace-events, such as "KEA", into a set of classes. Each
// letter enables one class or channel, and its position in letters is its bit. As in Redis, A stands for all event
// classes except key misses and new keys.
func Parse(text string) (Classes, error) {
	var c Classes
	for _, letter := range text {
		at := strings.IndexRune(letters, letter)
		switch {
		case letter == 'A':
			c |= all
		case at < 0:
			//nolint:staticcheck // Redis's words
			return 0, fmt.Errorf("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")
		default:
			c |= 1 << at
		}
	}
	return c, nil
}

// String returns the set as the letters of notify-keyspace-events, as CONFIG GET shows them. If it has all classes that
// A stands for, A replaces their letters.
func (c Classes) String() string {
	var b strings.Builder
	if c&all == all {
		b.WriteByte('A')
		c &^= all
	}
	for at := range letters {
		if c&(1<<at) != 0 {
			b.WriteByte(letters[at])
		}
	}
	return b.String()
}

// Wanted returns the classes of events that clients can receive. There are none unless a channel is enabled, too.
func (c Classes) Wanted() Classes {
	if c&(Keyspace|Keyevent) == 0 {
		return 0
	}
	return c &^ (Keyspace | Keyevent)
}

// MarshalText returns the letters.
func (c Classes) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText reads letters.
func (c *Classes) UnmarshalText(text []byte) (err error) {
	*c, err = Parse(string(text))
	return err
}
