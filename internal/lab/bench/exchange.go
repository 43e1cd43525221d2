package bench

import (
	"context"
	"errors"
	"sync"
)

// AtOnce calls do for all operations in parallel, for clients without pipelines.
func AtOnce(operations []Operation, do func(*Operation) error) error {
	if len(operations) == 1 {
		return do(&operations[0])
	}
	errs := make([]error, len(operations))
	var group sync.WaitGroup
	for i := range operations {
		group.Go(func() { errs[i] = do(&operations[i]) })
	}
	group.Wait()
	return errors.Join(errs...)
}

// exchange executes a benchmark worker's round on a server that does not speak the Redis protocol, through
// [Config].Exchange. The round has the operations to retry and fresh new ones, and succeeds or fails as a whole. Only
// [Fill] retries a failed one.
func (w *worker) exchange(ctx context.Context, fresh int) {
	round := w.retry
	w.retry, w.succeeded = nil, 0
	for range fresh {
		round = append(round, w.run.next(w))
	}
	operations, reads := make([]Operation, len(round)), 0
	for i, op := range round {
		operations[i] = Operation{Key: append([]byte{}, w.keyOf(op.key)...), Read: op.read}
		if op.read {
			reads++
			continue
		}
		operations[i].Value = w.value()
	}
	if err := w.run.config.Exchange(ctx, w.index, operations); err != nil {
		w.countErrors("EXCHANGE", err.Error(), len(round))
		if w.run.fill {
			w.retry = round
		}
		return
	}
	w.count(reads, len(round)-reads, 0)
}
