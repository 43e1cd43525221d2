package account_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/testbed/require"
)

const limit, patience = 1 << 20, time.Minute

func reserve(t *testing.T, b *account.Budget, bytes int) *account.Reservation {
	t.Helper()
	r := b.Reserve()
	err := r.Resize(t.Context(), bytes, patience)
	if err != nil {
		t.Fatalf("reserve %d bytes: %v", bytes, err)
	}
	return &r
}

func fits(b *account.Budget, bytes int) bool {
	r := b.Reserve()
	defer r.Release()
	return r.TryResize(bytes)
}

func TestWaitingIsFirstComeFirstServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &account.New(account.Limits{Replies: limit}).Replies
		holder := reserve(t, b, limit/2)
		served := make(chan int, 3)
		for i, bytes := range []int{limit, limit / 4, limit} {
			go func() {
				r := reserve(t, b, bytes)
				served <- i
				r.Release()
			}()
			synctest.Wait()
		}
		if len(served) > 0 || fits(b, limit/4) {
			t.Error("a later reservation has overtaken the first one")
		}
		if !fits(b, 100) || !holder.DelaysOthers() {
			t.Error("a small reservation waits, or the holder does not know of the others")
		}
		holder.Release()
		if order := []int{<-served, <-served, <-served}; !slices.IsSorted(order) {
			t.Errorf("got the order %v", order)
		}
	})
}

func TestBudgetsShareTheTotal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := account.New(account.Limits{Total: limit})
		connections, backlog := reserve(t, &a.Connections, limit/4), reserve(t, &a.Backlogs, limit/2)
		if a.Attainable() != limit/4*3 || a.Free() != limit/4 || fits(&a.Input, limit/2) {
			t.Errorf("got %d attainable and %d free bytes", a.Attainable(), a.Free())
		}
		time.AfterFunc(time.Second, backlog.Release)
		reserve(t, &a.Input, limit/2).Release()
		connections.Release()
		if a.Used() != 0 {
			t.Errorf("%d bytes have leaked", a.Used())
		}
	})
}

func TestOneReservationMayExceedTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &account.New(account.Limits{Input: limit}).Input
		first, second := reserve(t, b, 3*limit), b.Reserve()
		if !fits(b, limit) || !first.TryResize(4*limit) {
			t.Error("the oversize reservation takes from the limit, or cannot grow")
		}
		err := second.Resize(t.Context(), 2*limit, patience)
		if !errors.Is(err, account.ErrStalled) || second.Bytes() != 0 {
			t.Errorf("a second one: got %v and %d bytes", err, second.Bytes())
		}
		first.TryResize(100)
		reserve(t, b, 2*limit)
	})
}

func TestPatienceLastsWhileTheQueueAdvances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &account.New(account.Limits{Replies: limit}).Replies
		var group sync.WaitGroup
		for range 10 {
			group.Go(func() {
				r := reserve(t, b, limit)
				time.Sleep(patience / 3)
				r.Release()
			})
		}
		group.Wait()
	})
}

func TestForcedMemoryMakesOthersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &account.New(account.Limits{Replies: limit}).Replies
		r := b.Reserve()
		r.Force(2 * limit)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := b.AwaitCapacity(ctx, patience)
		if !b.Exceeded() || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		time.AfterFunc(time.Second, r.Release)
		err = b.AwaitCapacity(t.Context(), patience)
		if err != nil || b.Used() != 0 {
			t.Errorf("got %v, and %d used bytes", err, b.Used())
		}
	})
}

func TestDeniedLoanIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &account.New(account.Limits{Reads: limit}).Reads
		holder, loan := reserve(t, b, limit), b.NewLoan()
		if loan.Lend(limit) != 0 || loan.AwaitDenied(t.Context()) {
			t.Error("a loan that can never be given is given or awaited")
		}
		time.AfterFunc(time.Millisecond, holder.Release)
		if loan.Lend(limit/8) != 0 || !loan.AwaitDenied(t.Context()) || loan.Lend(1) != limit/8 {
			t.Error("the loan is not given once memory is free")
		}
	})
}

func TestLargeOperationRunsAfterConnectionsHaveCome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := account.New(account.Limits{Total: 16 * limit, Operations: limit})
		first := reserve(t, &a.Operations, 2*limit)
		time.AfterFunc(time.Second, func() {
			reserve(t, &a.Connections, 8*limit)
			first.Release()
		})
		got := reserve(t, &a.Operations, 12*limit).Bytes()
		if got != 6*limit {
			t.Errorf("got %d bytes, want three quarters of what is left", got)
		}
	})
}

func TestCreditWaitsForLargeOperation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := account.New(account.Limits{Total: 8 * limit, Operations: limit, LongReads: limit})
		write, credit := reserve(t, &a.Operations, 5*limit), a.LongReads.NewCredit(t.Context())
		lent := credit.Lend(limit)
		if lent < limit || credit.Lend(4*limit) != lent || !credit.Denied() {
			t.Errorf("got %d bytes, or more than the total has", lent)
		}
		credit.Repay()
		time.AfterFunc(time.Second, write.Release)
		if credit.Lend(4*limit) < 4*limit || a.Used() != 6*limit {
			t.Errorf("the credit is denied, or holds %d bytes", a.Used())
		}
		credit.Repay()
		if a.Used() != 0 {
			t.Errorf("%d bytes have leaked", a.Used())
		}
	})
}

// TestGrowingReservationsNeverDeadlock has each reservation grow in steps while it holds memory, as a command does.
func TestGrowingReservationsNeverDeadlock(t *testing.T) {
	const largest = 3 * limit
	for _, seed := range require.Seeds(t, 20) {
		synctest.Test(t, func(t *testing.T) {
			a := account.New(account.Limits{Input: limit})
			var group sync.WaitGroup
			for client := range uint64(50) {
				group.Go(func() {
					rng, r := rand.New(rand.NewPCG(seed, client)), a.Input.Reserve()
					for range 10 {
						for bytes, size := 1<<10, rng.IntN(largest>>rng.IntN(10)); bytes < size; bytes *= 2 {
							err := r.Resize(t.Context(), bytes, patience)
							if err != nil || a.Used() > limit+limit/8+largest {
								t.Errorf("seed %d: got %v, and %d used bytes", seed, err, a.Used())
							}
							time.Sleep(time.Duration(rng.IntN(3)) * time.Millisecond)
						}
						r.Release()
					}
				})
			}
			group.Wait()
			if a.Used() != 0 || a.Input.Used() != 0 {
				t.Errorf("seed %d: %d bytes have leaked", seed, a.Used())
			}
		})
	}
}

func TestUnreservedMemoryLimitsLargeReservations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := account.New(account.Limits{Total: 8 * limit, Backlogs: 8 * limit})
		a.Observe(8 * limit)
		first := reserve(t, &a.Backlogs, limit)
		if !first.TryResize(2*limit) || !fits(&a.Backlogs, 100) || !fits(&a.Connections, limit) {
			t.Error("the only large reservation, a small one or a connection must wait")
		}
		if fits(&a.Backlogs, limit) {
			t.Error("a second large reservation fits into memory that is in use")
		}
		a.Observe(6 * limit) // of which the first reservation explains two
		if fits(&a.Backlogs, limit) {
			t.Error("a second large reservation leaves no margin")
		}
		time.AfterFunc(time.Second, func() { a.Observe(5 * limit) })
		reserve(t, &a.Backlogs, limit)
	})
}

func TestRequestsFinishInAFullAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := account.New(account.Limits{Total: 8 * limit, Operations: limit, Reads: 4 * limit})
		reserve(t, &a.Input, 8*limit)
		got := reserve(t, &a.Operations, 3*limit).Bytes()
		if got != limit || !fits(&a.Operations, 100) {
			t.Errorf("a large operation has %d bytes, or a small one must wait", got)
		}
		reserve(t, &a.Reads, 2*limit)
		if fits(&a.Operations, limit/2) || fits(&a.Reads, limit) || fits(&a.Input, 100) {
			t.Error("further reservations exceed the total")
		}
		a.Observe(limit)
		if !fits(&a.Reads, limit) || fits(&a.Input, limit) {
			t.Error("memory that is reserved but unused must serve only to finish requests")
		}
	})
}

func TestTurnsShareWhatConnectionsLeave(t *testing.T) {
	a := account.New(account.Limits{Total: 12 * limit})
	turns := make([]account.Turn, 1000)
	for i := range turns {
		turns[i] = a.NewTurn()
	}
	connections := reserve(t, &a.Connections, limit)
	if turns[0].Needed() {
		t.Error("few connections take turns")
	}
	connections.TryResize(9 * limit)
	begun := 0
	for turns[begun].Needed() && turns[begun].TryBegin(false) {
		begun++
	}
	if a.Used() != 10*limit || !turns[begun+1].TryBegin(true) {
		t.Errorf("%d turns have begun, or a brief one must wait", begun)
	}
	if !turns[0].Yield() || !turns[1].Yield() || !turns[begun].TryBegin(false) {
		t.Error("yielded turns make no room")
	}
	for i := range turns {
		turns[i].End()
	}
	if a.Used() != connections.Bytes() {
		t.Errorf("%d bytes have leaked", a.Used()-connections.Bytes())
	}
}

func TestGrowingReservationKeepsItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &account.New(account.Limits{Replies: limit}).Replies
		holder := reserve(t, b, limit)
		time.AfterFunc(time.Second, holder.Release)
		growing, later := reserve(t, b, limit/8), b.Reserve()
		var group sync.WaitGroup
		group.Go(func() { _ = later.Resize(t.Context(), limit, 3*patience) })
		synctest.Wait()
		err := growing.Resize(t.Context(), limit/2, patience)
		if err != nil {
			t.Errorf("it waits behind a later one: %v", err)
		}
		growing.Renew(limit / 8)
		err = growing.Resize(t.Context(), limit/2, patience)
		if !errors.Is(err, account.ErrStalled) {
			t.Errorf("its next request overtakes the later one: %v", err)
		}
		growing.Release()
		group.Wait()
	})
}

func TestSmallLaneIsPatientWhileItsHoldersQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const smallBytes, ahead = limit / 128, 10
		b := &account.New(account.Limits{Replies: limit}).Replies
		var group sync.WaitGroup
		for i := range ahead + 16 {
			group.Go(func() {
				r := b.Reserve()
				if i >= ahead {
					r.TryResize(smallBytes)
				}
				_ = r.Resize(t.Context(), limit, patience)
				time.Sleep(patience / 3)
				r.Release()
			})
			synctest.Wait()
		}
		reserve(t, b, smallBytes).Release()
		group.Wait()
	})
}

func TestLargeOperationRunsBeforeTheBacklogsBehindIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := account.New(account.Limits{Total: 16 * limit, Operations: limit})
		reserve(t, &a.Backlogs, 6*limit)
		got := reserve(t, &a.Operations, 16*limit).Bytes()
		if got != 9*limit {
			t.Errorf("got %d bytes", got)
		}
	})
}

func TestInputOfEachMagnitudeGetsAnEqualShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &account.New(account.Limits{Input: limit}).Input
		holder := reserve(t, b, 2*limit)
		served := make(chan byte, 100)
		for _, size := range []byte("LLLLLssssssssss") {
			go func() {
				r, weight := b.Reserve(), map[byte]int{'L': 8 * limit, 's': 2 * limit}[size]
				_ = r.ResizeWeighted(t.Context(), 2*limit, weight, patience) // one at a time
				served <- size
				r.Release()
			}()
			synctest.Wait()
		}
		holder.Release()
		const want = "LsssLssssLsssLL"
		var order []byte
		for range want {
			order = append(order, <-served)
		}
		if string(order) != want {
			t.Errorf("got the order %s, want %s", order, want)
		}
	})
}

func TestRequestsThatOutgrowTheirWeightDoNotStarveADeclaredOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &account.New(account.Limits{Input: limit}).Input
		holder := reserve(t, b, 2*limit)
		var transactions atomic.Int64
		var declaredWasServed atomic.Bool
		var clients sync.WaitGroup
		for range 3 {
			clients.Go(func() {
				for !declaredWasServed.Load() {
					r := b.Reserve()
					_ = r.ResizeWeighted(t.Context(), 2*limit, limit/100, patience) // one at a time
					transactions.Add(1)
					synctest.Sleep(time.Millisecond)
					r.Release()
				}
			})
		}
		synctest.Wait()
		holder.Release()
		synctest.Wait()
		declared := b.Reserve()
		_ = declared.ResizeWeighted(t.Context(), 2*limit, 8*limit, patience)
		declaredWasServed.Store(true)
		declared.Release()
		if got := transactions.Load(); got > 10 {
			t.Errorf("it has waited for %d requests of a quarter of its size", got)
		}
		clients.Wait()
	})
}

func TestSlowRequestsDoNotStarveALargeOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &account.New(account.Limits{Input: limit}).Input
		var slowRequests atomic.Int64
		var largeWasServed atomic.Bool
		var clients sync.WaitGroup
		for range 20 {
			clients.Go(func() {
				for !largeWasServed.Load() {
					r := reserve(t, b, limit/4)
					slowRequests.Add(1)
					<-time.After(time.Second)
					r.Release()
				}
			})
		}
		synctest.Wait()
		reserve(t, b, 1000*limit).Release()
		largeWasServed.Store(true)
		if got := slowRequests.Load(); got > 50 {
			t.Errorf("it has waited for %d requests, of which five run each second", got)
		}
		clients.Wait()
	})
}
