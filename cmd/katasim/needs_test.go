package main

import (
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
)

func TestNeedsOfMutantsCanBeMet(t *testing.T) {
	_, all, err := readMutants()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range all {
		changes, _ := parsePlanChanges(m.plan) // readMutants has checked it
		if _, err := m.needs.nextSeed(&changes, 1); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
	}
}

func TestSearchRunsOnlyPlansThatMeetItsNeeds(t *testing.T) {
	require.Integration(t)
	s := search{planChanges: planChanges{safety: time.Second}, seeds: 3, workers: 1, needs: needs{"cuts", "clock"}}
	ran := make(map[uint64]bool)
	report := func(r *seedResult) bool {
		ran[r.Seed] = true
		if !strings.Contains(r.Plan, "; cuts") || !strings.Contains(r.Plan, "clock/") {
			t.Errorf("seed %d ran, with the plan %s", r.Seed, r.Plan)
		}
		return true
	}
	if err := s.runAll(t.Context(), report); err != nil || len(ran) != s.seeds {
		t.Errorf("%d of %d seeds ran: %v", len(ran), s.seeds, err)
	}
	s.without = "clock"
	if err := s.runAll(t.Context(), report); err == nil {
		t.Error("no error, although no plan can meet the needs")
	}
}
