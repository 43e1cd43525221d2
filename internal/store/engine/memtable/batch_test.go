package memtable

import "testing"

func TestResetReleasesLargeBatch(t *testing.T) {
	var b Batch
	for _, changes := range []int{100, 2 * maxKeptChanges} {
		for range changes {
			b.Delete([]byte("key"))
		}
		b.Reset()
		isKept := cap(b.changes) > 0
		if !b.Empty() || isKept != (changes <= maxKeptChanges) {
			t.Errorf("after %d changes: got a capacity of %d", changes, cap(b.changes))
		}
	}
}
