package bench

import "testing"

func TestWorstInterval(t *testing.T) {
	for _, test := range []struct {
		values []float64
		from   int
		mean   float64
	}{
		{[]float64{1, 3}, 0, 2},
		{[]float64{9, 0, 9, 3, 3, 9}, 3, 3}, // not the worst single value
		{[]float64{5, 5, 4, 2}, 2, 3},
	} {
		if from, mean := worstInterval(test.values, 2); from != test.from || mean != test.mean {
			t.Errorf("%v: got %v from %d, want %v from %d", test.values, mean, from, test.mean, test.from)
		}
	}
}
