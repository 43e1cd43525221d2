package daemon

import (
	"log/slog"
	"strings"
	"testing"
)

func TestMemberSaysWhyItIgnoresAChoice(t *testing.T) {
	f := &adoptionFacts{generation: "1", clustered: true}
	f.choice = f.replace()
	var log strings.Builder
	warnOfUnmatchedChoice(f, f.generation, slog.New(slog.NewTextHandler(&log, nil)))
	if !strings.Contains(log.String(), "a member of a cluster cannot replace its data") {
		t.Errorf("got the log %q, want the cause", log.String())
	}
}
