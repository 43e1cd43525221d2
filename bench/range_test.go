package bench

import "testing"

func TestRange(t *testing.T) {
	for _, test := range []struct {
		values []float64
		want   Range
	}{
		{[]float64{2}, Range{2, 2, 2}},
		{[]float64{3, 1, 2}, Range{2, 1, 3}},
		{[]float64{4, 1, 2, 3}, Range{2.5, 1, 4}},
	} {
		if got := newRange(test.values); *got != test.want {
			t.Errorf("%v: got %v, want %v", test.values, *got, test.want)
		}
	}
	if newRange(nil) != nil {
		t.Error("no values have no range")
	}
}
