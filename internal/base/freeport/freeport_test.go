package freeport

import "testing"

func TestFreePortsAreDistinctAndFree(t *testing.T) {
	ports, err := Reserve(100)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[int]bool{}
	for _, p := range ports {
		if seen[p] {
			t.Errorf("port %d was given twice", p)
		}
		seen[p] = true
		if claim(p) {
			t.Errorf("another cluster may choose port %d while its node is down", p)
		}
		if start := ephemeralStart(); start > firstPort+1000 && p >= start {
			t.Errorf("port %d can be taken by an outgoing connection: those begin at %d", p, start)
		}
	}
}
