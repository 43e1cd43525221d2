package ft

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/base/account"
)

// Large queries run one at a time, and small ones do not wait for them.
func TestQueriesShareTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := &account.New(account.Limits{Total: 80 << 20, LongReads: 8 << 20}).Searches
		large, waiting := newQueryMemory(budget), make(chan error)
		err := large.await(t.Context(), minLargeBytes, time.Second)
		if err != nil {
			t.Fatal(err)
		}
		go func() { waiting <- newQueryMemory(budget).await(t.Context(), minLargeBytes, time.Hour) }()
		synctest.Wait()
		for i := range 16 {
			m := newQueryMemory(budget)
			err = m.await(t.Context(), m.firstLimit(), 0)
			if err != nil {
				t.Fatalf("small query %d: %v", i, err)
			}
		}
		err = newQueryMemory(budget).await(t.Context(), minLargeBytes, time.Second)
		if !errors.Is(err, errLargeQueries) {
			t.Errorf("a third large query: got %v, want a timeout", err)
		}
		large.Release()
		err = <-waiting
		if err != nil {
			t.Errorf("the second large query: %v", err)
		}
	})
}
