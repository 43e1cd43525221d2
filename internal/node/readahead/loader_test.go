package readahead

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

const testBytes = 4 << 20

func newTestLoader() *Loader { return New(testBytes * cacheShare) }

func TestOnlyTheFirstPartOutlastsTheAllowance(t *testing.T) {
	a := newTestLoader().NewAllowance()
	first, second, third := a.Loan(0), a.Loan(1), a.Loan(2)
	if !second.Charge(testBytes/spanWeight, false) || third.Charge(1, true) {
		t.Error("the later parts do not get exactly the allowance")
	}
	second.Repay()
	if !first.Charge(testBytes, true) || first.Charge(1, true) {
		t.Error("the first part does not get exactly an allowance of its own")
	}
}

func TestReservationsFavorEarlyParts(t *testing.T) {
	const fitting = 4
	a := newTestLoader().NewAllowance()
	for position := 2 * fitting; position >= 0; position-- {
		loan := a.Loan(position)
		got, want := loan.Reserve(testBytes/fitting), position < fitting
		if got != want {
			t.Errorf("part %d: got %t, want %t", position, got, want)
		}
		loan.Repay()
	}
}

// Each warm-up holds a little, and then needs more than the others have left.
func TestLargeLoadsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const warmUps = 8
		l := newTestLoader()
		var granted atomic.Int32
		grow, end := make(chan struct{}), make(chan struct{})
		for range warmUps {
			l.Go(func() {
				loan := l.NewAllowance().Loan(0)
				defer loan.Repay()
				loan.Charge(testBytes/warmUps, true)
				<-grow
				if loan.Reserve(testBytes / 2) {
					granted.Add(1)
				}
				<-end
			})
		}
		synctest.Wait()
		close(grow)
		synctest.Wait()
		if granted.Load() != 1 {
			t.Errorf("%d loans exceed the limit, want 1", granted.Load())
		}
		if !l.NewAllowance().Loan(0).Charge(1000, false) { // it must not wait either
			t.Error("a small load was refused")
		}
		close(end)
		l.Close()
		if granted.Load() != warmUps || l.lent != 0 {
			t.Errorf("%d of %d loans were granted, and %d bytes are still lent", granted.Load(), warmUps, l.lent)
		}
	})
}
