package executor_test

import (
	"log/slog"
	"testing"

	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/executor"
	"github.com/katakv/katakv/internal/store/engine"
)

// faultyHost panics in its first computation.
type faultyHost struct{ executor.Host }

func (h faultyHost) Compute(run func(engine.Reader)) {
	if h.Host.Compute(run); panics.Count() == 0 {
		panic("planted")
	}
}

func TestLaneSurvivesAPanic(t *testing.T) {
	defer panics.Contain(slog.New(slog.DiscardHandler))()
	f := newFixture(t)
	f.executor = executor.New(executor.Config{Host: faultyHost{&f.Host}})
	f.submit(script(incrementBoth, "a", "b"), script(incrementBoth, "a", "b"))
	f.expect("INTERNAL INTERNAL", 0)
	f.submit(script(incrementBoth, "a", "b"))
	f.expect("1", 1)
}
