package importer

import (
	"slices"
	"testing"
)

func TestSlotOrderKeepsTheOrderOfEachKey(t *testing.T) {
	// The slots of b, c and a are 3300, 7365 and 15495.
	got := inSlotOrder([][]any{
		{"DUMP", "a"}, {"DUMP", []byte("c")}, {"PTTL", "a"}, {"XGROUP", "DESTROY", "b", "group"}, {"PTTL", "c"},
	})
	want := []int{3, 1, 4, 0, 2}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
