package bench

import "context"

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
