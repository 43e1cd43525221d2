package simcheck_test

import (
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/testbed/checktest"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func ids(all ...katakv.ReplicaID) []katakv.ReplicaID { return all }

func TestConfigurations(t *testing.T) {
	simple := simcheck.Configuration{Voters: ids(1, 2, 3)}
	joint := simcheck.Configuration{Voters: ids(4, 2, 3), Outgoing: ids(3, 2, 1)}
	// The shard begins with simple at index 5; steps are applied by m1 at indexes 10, 20, and so on.
	tests := []struct {
		name  string
		steps []simcheck.Configuration
		want  []string // of the last step
	}{
		{"one voter more", []simcheck.Configuration{{Voters: ids(4, 1, 2, 3)}}, nil},
		{"one voter less", []simcheck.Configuration{{Voters: ids(1, 2)}}, nil},
		{"learner, then voter", []simcheck.Configuration{{Voters: ids(1, 2, 3), Learners: ids(4)}, {Voters: ids(1, 2, 3, 4)}}, nil},
		{"swap", []simcheck.Configuration{joint, {Voters: ids(2, 3, 4)}}, nil},
		{"joint, all new", []simcheck.Configuration{{Voters: ids(4, 5, 6), Outgoing: ids(1, 2, 3)}, {Voters: ids(4, 5, 6)}}, nil},

		{"two voters more", []simcheck.Configuration{{Voters: ids(1, 2)}, {Voters: ids(1, 2, 4, 5)}}, []string{"s1/r11", "index 10", "index 20", "more than one voter"}},
		{"two voters more than three", []simcheck.Configuration{{Voters: ids(1, 2, 3, 4, 5)}}, []string{"without a common member"}},
		{"swap at once", []simcheck.Configuration{{Voters: ids(2, 3, 4)}}, []string{"index 5", "without a common member", "[r2 r3 r4]"}},
		{"joint with others outgoing", []simcheck.Configuration{{Voters: ids(4, 2, 3), Outgoing: ids(1, 2)}}, []string{"not those before"}},
		{"joint after joint", []simcheck.Configuration{joint, {Voters: ids(2, 3, 4), Outgoing: ids(2, 3, 4)}}, []string{"follows a joint one", "index 20"}},
		{"other voters after joint", []simcheck.Configuration{joint, {Voters: ids(2, 3)}}, []string{"on leaving"}},
		{"joint forgotten", []simcheck.Configuration{joint, {Voters: ids(1, 2, 3)}}, []string{"on leaving"}},
		{"removed one returns", []simcheck.Configuration{{Voters: ids(1, 2)}, {Voters: ids(1, 2), Learners: ids(3)}}, []string{"r3 was removed at index 10"}},
		{"no voters", []simcheck.Configuration{{Learners: ids(1)}}, []string{"no voters"}},
		{"learner and voter", []simcheck.Configuration{{Voters: ids(1, 2, 3), Learners: ids(3)}}, []string{"r3 is a learner and a voter"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var c simcheck.Configurations
			checktest.WantError(t, c.Begin(1, 5, simple))
			for i, step := range test.steps {
				err := c.Applied(m1, katakv.Index(10*i+10), step)
				if i < len(test.steps)-1 {
					checktest.WantError(t, err)
				} else {
					checktest.WantError(t, err, test.want...)
				}
			}
		})
	}
}

func TestConfigurationsAtTheSameIndex(t *testing.T) {
	var c simcheck.Configurations
	checktest.WantError(t, c.Begin(1, 5, simcheck.Configuration{Voters: ids(1, 2, 3)}))
	checktest.WantError(t, c.Applied(m1, 10, simcheck.Configuration{Voters: ids(1, 2)}))
	checktest.WantError(t, c.Applied(m1, 20, simcheck.Configuration{Voters: ids(1, 2, 4)}))
	checktest.WantError(t, c.Applied(m2, 10, simcheck.Configuration{Voters: ids(2, 1)}))
	checktest.WantError(t, c.Applied(m2, 20, simcheck.Configuration{Voters: ids(1, 2, 5)}), "s1/r12", "index 20", "r5", "s1/r11", "r4")
	checktest.WantError(t, c.Applied(m2, 15, simcheck.Configuration{Voters: ids(1)}), "s1/r12", "index 15", "no other member")
	checktest.WantError(t, c.Installed(m3, 15, simcheck.Configuration{Voters: ids(1, 2)}))
	checktest.WantError(t, c.Installed(m3, 25, simcheck.Configuration{Voters: ids(1, 2, 4)}))
	checktest.WantError(t, c.Installed(m3, 7, simcheck.Configuration{Voters: ids(1, 2, 3)}))
	checktest.WantError(t, c.Installed(m3, 15, simcheck.Configuration{Voters: ids(1, 2, 3)}), "s1/r13", "index 15", "since index 10")
	checktest.WantError(t, c.Begin(2, 0, simcheck.Configuration{}), "no voters")
}

func TestConfigurationsAroundAnIndex(t *testing.T) {
	var c simcheck.Configurations
	checktest.WantError(t, c.Begin(1, 5, simcheck.Configuration{Voters: ids(1, 2, 3)}))
	checktest.WantError(t, c.Applied(m1, 10, simcheck.Configuration{Voters: ids(2, 3, 4), Outgoing: ids(1, 2, 3)}))
	checktest.WantError(t, c.Applied(m1, 12, simcheck.Configuration{Voters: ids(2, 3, 4)}))
	for _, test := range []struct {
		index    katakv.Index
		outgoing []int // how many voters go, of each
	}{{5, []int{0}}, {9, []int{0}}, {10, []int{3, 0}}, {11, []int{3, 0}}, {12, []int{0, 3}}, {99, []int{0, 3}}} {
		around := c.Around(1, test.index)
		var got []int
		for _, config := range around {
			got = append(got, len(config.Outgoing))
		}
		if !slices.Equal(got, test.outgoing) {
			t.Errorf("index %d: got %v", test.index, around)
		}
	}
	if !c.Removed(simcheck.Member{Shard: 1, Replica: 1}) || c.Removed(simcheck.Member{Shard: 1, Replica: 2}) {
		t.Error("r1 is gone, and r2 is not")
	}
}
