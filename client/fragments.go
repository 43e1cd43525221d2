package client

import (
	"context"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// fragment is one slot's share of a multi-key command.
type fragment struct {
	call      *call
	positions []int // of its keys among all keys of the command
}

// divide makes one call for each slot, since cluster ports accept only keys of one slot. A plain port accepts all keys
// in one call and divides them itself.
func (c Commands) divide(keys []string, build func(key []byte, keys [][]byte) *call) []fragment {
	if c.client.routes.Load() == nil {
		return divide(keys, func(string) katakv.Slot { return 0 }, build)
	}
	return c.divideBySlot(keys, build)
}

// divideBySlot makes one call for each slot, whatever the kind of port.
func (c Commands) divideBySlot(keys []string, build func(key []byte, keys [][]byte) *call) []fragment {
	return divide(keys, func(key string) katakv.Slot { return slot.In(uint8(c.set.database), []byte(key)) }, build)
}

// divide splits the keys of a multi-key command into one fragment for each slot, as given by slotOf. build makes the
// call of a fragment from its first key, which routes it, and all its keys. A fragment records the original positions
// of its keys, so that replies can be put back into the caller's order.
func divide(keys []string, slotOf func(string) katakv.Slot, build func(key []byte, keys [][]byte) *call) []fragment {
	index := map[katakv.Slot]int{}
	var fragments []fragment
	var list [][][]byte
	for at, key := range keys {
		s := slotOf(key)
		i, known := index[s]
		if !known {
			i = len(fragments)
			index[s] = i
			fragments, list = append(fragments, fragment{}), append(list, nil)
		}
		fragments[i].positions, list[i] = append(fragments[i].positions, at), append(list[i], []byte(key))
	}
	for i := range fragments {
		fragments[i].call = build(list[i][0], list[i])
	}
	return fragments
}

// runFragments executes the fragments of one command and returns one error for all.
func (c Commands) runFragments(ctx context.Context, fragments []fragment) error {
	if len(fragments) == 0 {
		return nil
	}
	calls := make([]*call, len(fragments))
	for i := range fragments {
		calls[i] = fragments[i].call
	}
	c.runAll(ctx, calls)
	return outcomeOfAll(calls)
}

// count executes a multi-key command that returns a number, and adds up the replies to its fragments.
func (c Commands) count(ctx context.Context, writes bool, name string, keys []string) (int64, error) {
	fragments := c.divide(keys, func(key []byte, keys [][]byte) *call {
		return newCall(writes, key, append(text(name), keys...)...)
	})
	if err := c.runFragments(ctx, fragments); err != nil {
		return 0, err
	}
	sum := int64(0)
	for _, p := range fragments {
		o := operation[int64]{p.call, asInt}
		n, err := o.result()
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}
