package command

import "github.com/katakv/katakv"

// KeyGroup has the positions of those keys of an operation that belong together.
type KeyGroup[T comparable] struct {
	Of   T
	Keys []int
}

// GroupKeys groups the keys of a multi-key operation, so that it can be divided into fragments. The function of maps a
// key's slot to its group, such as the shard. Groups are in the order of their first keys, and hold positions among the
// operation's keys.
func GroupKeys[T comparable](op *Operation, of func(katakv.Slot) T) []KeyGroup[T] {
	var groups []KeyGroup[T]
	position := make(map[T]int)
	for k := range op.NumKeys() {
		id := of(op.KeySlot(k))
		at, known := position[id]
		if !known {
			at = len(groups)
			position[id] = at
			groups = append(groups, KeyGroup[T]{Of: id})
		}
		groups[at].Keys = append(groups[at].Keys, k)
	}
	return groups
}

// KeysBySlot divides the keys of an operation by their slots.
func (op *Operation) KeysBySlot() []KeyGroup[katakv.Slot] {
	return GroupKeys(op, func(s katakv.Slot) katakv.Slot { return s })
}
