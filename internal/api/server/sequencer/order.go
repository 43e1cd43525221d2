package sequencer

import "time"

// A client sends a pipeline without waiting for replies, and relies on its order. So if a write fails, the later ones
// must fail too, while the client's retry must succeed. The two look the same. But a retry can only arrive after the
// error was sent, so the sequencer refuses writes until it sends its last replies with no input waiting.
//
// The rest of a pipeline may be delayed by the network or the client. So the sequencer lingers before those last
// replies: what arrives meanwhile is no retry either.

const (
	// LingerStep is how often a lingering connection looks for input.
	LingerStep = 10 * time.Millisecond
	// MaxLinger limits the lingering for one failure. It covers a retransmission by TCP, which takes 200 ms. A longer
	// time would also refuse more writes on a connection that many threads share.
	MaxLinger = 250 * time.Millisecond

	// Such a connection may always have input waiting. Its writes are accepted again once the node has kept up with the
	// input for maxInterruption, since the client has its error by then.
	maxInterruption = time.Second
	// maxCatchUpTurns limits the turns for catching up. At up to 64 KiB each, they exceed the buffers of both sockets.
	maxCatchUpTurns = 1024
)

// interruption is the state after a failed write or WATCH.
type interruption struct {
	refusesWrites bool
	lingered      time.Duration
	// turns counts those that have ended with more input waiting.
	turns int
	// until is from when new input may write again. It is zero while the node is behind the input.
	until time.Time
}

// watchGuard says whether a WATCH has failed. A client that has waited for the error may give the connection to an
// unrelated transaction without UNWATCH, as redis-py does. One that has not waited may never look at the error.
type watchGuard uint8

const (
	guarded      watchGuard = iota
	failedUnsent            // the error is not sent yet
	unguarded               // the client has continued without it
)

// continued follows input that the client has sent before it could get the latest replies.
func (g *watchGuard) continued() {
	if *g == failedUnsent {
		*g = unguarded
	}
}

// WriteFailed reports a write that the client will retry, or that may still take effect.
func (s *Sequencer) WriteFailed() { s.interruption = interruption{refusesWrites: true} }

// RefusesWrites reports whether writes and messages would overtake a failed write.
func (s *Sequencer) RefusesWrites() bool { return s.interruption.refusesWrites }

// EncodedFailedWrite reports that the encoder has reached the reply to such a write.
func (s *Sequencer) EncodedFailedWrite() { s.batch.afterFailedWrite = true }

// RefusesDeferred reports whether a deferred write or message would overtake a failed write. Deferred commands run
// when the encoder reaches them, so only the writes before its position count.
func (s *Sequencer) RefusesDeferred() bool { return s.batch.afterFailedWrite }

// WatchFailed reports a WATCH that has failed for a reason that Redis does not have.
func (s *Sequencer) WatchFailed() { s.watch = max(s.watch, failedUnsent) }

// RefusesExec reports whether EXEC must abort, because the client relies on a WATCH that has failed.
func (s *Sequencer) RefusesExec() bool { return s.watch != guarded }

// TransactionEnded reports that no key is watched any more.
func (s *Sequencer) TransactionEnded() { s.watch = guarded }

// MayLinger reports whether there is a failure of which the client may not know yet.
func (s *Sequencer) MayLinger() bool { return s.RefusesWrites() || s.watch == failedUnsent }

// KeepsLastReply reports whether the last reply of a batch must stay in the writer, however large it is. A client that
// has all replies may retry, so after a failure that reply waits for Inspect.
func (s *Sequencer) KeepsLastReply() bool { return s.MayLinger() }

// lingers reports whether the last replies of a turn wait for the possible rest of a pipeline, and counts that time. A
// client that sends one command at a time gets its error at once.
func (s *Sequencer) lingers(in Input) bool {
	if !s.MayLinger() || in.More || !in.Unsent {
		return false
	}
	pipelines := s.turn.commands > 1 || s.turn.commandsBefore > 1
	silence := in.Now.Sub(s.turn.At)
	if !pipelines || silence >= MaxLinger || s.interruption.lingered >= MaxLinger {
		return false
	}
	s.interruption.lingered += LingerStep
	return true
}

// settleFailures precedes the last replies of a turn. If no input is waiting, whatever comes next may be a retry.
func (s *Sequencer) settleFailures(in Input) {
	if !s.MayLinger() {
		return
	}
	if in.More {
		s.watch.continued()
		// The node has kept up if this turn's read took all input, and that did not end in the middle of a command.
		s.interruption.endBusyTurn(s.turn.At, in.Now, s.turn.Drained && !in.Partial)
		return
	}
	s.interruption = interruption{}
	if s.watch == failedUnsent {
		s.watch = guarded
	}
}

// endBusyTurn follows a turn after which more input is waiting, as it always may on a connection that many threads
// share. While the node is behind the input, that input may still be the rest of the failed pipeline, and writes stay
// refused. Once the node has kept up for maxInterruption, they are accepted again. After maxCatchUpTurns it counts as
// keeping up. began is the start of the turn.
func (i *interruption) endBusyTurn(began, now time.Time, keptUp bool) {
	i.turns++
	isBehind := !keptUp && i.turns < maxCatchUpTurns
	hasJustCaughtUp := i.until.IsZero()
	// The start of the turn counts, not its end: a slow read may have made it long, and the waiting input may have
	// arrived right after it began.
	hasExpired := !began.Before(i.until)
	switch {
	case isBehind:
		i.until = time.Time{}
	case hasJustCaughtUp:
		i.until = now.Add(maxInterruption)
	case hasExpired:
		*i = interruption{}
	}
}
