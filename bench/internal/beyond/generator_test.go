package beyond

import "testing"

func TestOperationsDoNotAllocate(t *testing.T) {
	g := newGenerator(&keySpace{keys: 1000, ttlSeconds: 60}, 1, 1)
	g.Write("SET", 1).Hex(1 << 20) // grows the buffer
	for _, set := range dataSets {
		for _, w := range append([]workload{set.load}, set.workloads...) {
			if w.operation == nil {
				continue
			}
			g.Reset()
			if allocations := testing.AllocsPerRun(10, func() { w.operation(g) }); allocations > 0 {
				t.Errorf("%s: %s: got %v allocations, want none", set.name, w.name, allocations)
			}
		}
	}
}
