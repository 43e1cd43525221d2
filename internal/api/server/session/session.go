package session

// Session is the state of one connection. The zero value waits for input.
type Session struct {
	step  Effect
	turn  turn
	batch Batch
	// afterProbe is the step that follows Probe if the client is still there.
	afterProbe Effect

	// sharing is set while a shared sync is open: replies are provisional until Confirm.
	sharing bool
	// confirmDue, writeDue and admission are the obligations.
	confirmDue, writeDue bool
	admission            admission
	// pushesHeld is what the driver was told last, and holdsPushes what it should be.
	pushesHeld, holdsPushes bool

	interruption interruption
	watch        watchGuard
	// ending is set if the connection closes after the present batch, and gone once a Write has failed.
	ending, gone bool
}

// turn is what the session knows of the input that it is answering.
type turn struct {
	Arrival
	batches int
	// commands counts those of this turn, and commandsBefore those of the previous one.
	commands, commandsBefore int
}

// admission is how far the next commands have passed CLIENT PAUSE and suspension.
type admission uint8

const (
	admitted admission = iota
	unchecked
	held
)

// Next returns the effect that is due. It changes nothing, so a driver that cannot perform the effect without blocking
// leaves it to one that can.
func (s *Session) Next() Effect {
	obligation := s.Obligation()
	if obligation != None {
		return obligation
	}
	return s.step
}

// Obligation returns the effect that must precede the step, or None. A handler that has asked for something performs
// obligations until none is left.
func (s *Session) Obligation() Effect {
	switch {
	case s.holdsPushes && !s.pushesHeld:
		return HoldPushes
	case !s.holdsPushes && s.pushesHeld:
		return ReleasePushes
	case s.sharing && (s.confirmDue || s.writeDue):
		return Confirm
	case s.writeDue:
		return Write
	case s.admission == unchecked:
		return Admit
	case s.admission == held:
		return Wait
	}
	return None
}

// Received begins a turn.
func (s *Session) Received(a Arrival) {
	s.turn = turn{Arrival: a, commandsBefore: s.turn.commands}
	s.step = Collect
}

// Collected begins a batch.
func (s *Session) Collected(b Batch) {
	s.batch, s.holdsPushes = b, b.TrackedCalls
	s.turn.batches++
	s.turn.commands += b.Commands
	if b.Commands > 0 {
		s.watch.continued()
	}
	s.step = Encode
	if b.HasCalls {
		s.admitFor(Start)
	}
}

// admitFor continues with a step that executes commands, once those have passed CLIENT PAUSE.
func (s *Session) admitFor(step Effect) { s.step, s.admission = step, unchecked }

// Started reports that calls are running.
func (s *Session) Started() { s.step = Await }

// Completed reports that the started calls have their replies. [Session.WriteFailed] must precede it if that applies.
func (s *Session) Completed(c Completion) {
	s.step = Reserve
	if c.CallsLeft {
		s.step = Start
	}
	if c.NeedsSync {
		s.WantSync()
	}
}

// Reserved reports that the budget covers the replies. again says that they were dropped during the wait for it.
func (s *Session) Reserved(again bool) {
	s.step = Encode
	if again {
		s.step = Start
	}
}

// Encoded reports where the encoder has stopped. Before the end, only p.MayHaveGone matters.
func (s *Session) Encoded(stop Stop, p Progress) {
	switch {
	case stop == AtDueOutput: // the step stays Encode, even if the client has gone: see Written
		s.writeDue = true
	case s.gone:
		s.close()
	case stop == AtPostponedCall && p.MayHaveGone:
		s.probe(Start)
	case stop == AtPostponedCall:
		s.writeDue = true // the earlier replies must free their memory, and a pause may begin while they are sent
		s.admitFor(Start)
	case s.batch.HasControl:
		s.writeDue = p.OutputDue
		s.admitFor(Handle)
		s.holdsPushes = s.batch.TrackedControl
		if p.ControlNeedsSync {
			s.WantSync()
		}
	default:
		s.endBatch(p)
	}
}

// Handled reports that the control command has its reply.
func (s *Session) Handled(p Progress) { s.endBatch(p) }

func (s *Session) endBatch(p Progress) {
	s.holdsPushes = false
	switch {
	case s.ending:
		s.close()
	case p.MayHaveGone && p.InputLeft:
		s.probe(Collect)
	case p.MayHaveGone: // the socket may have further commands
		s.probe(Inspect)
	case !p.InputLeft:
		s.step = Inspect
		s.WantSync() // first, because its failure interrupts the pipeline
	default:
		s.step, s.writeDue = Collect, p.OutputDue
	}
}

// probe distinguishes a client that has gone from one that has closed only its sending side: the first one answers
// replies with a reset.
func (s *Session) probe(next Effect) { s.step, s.afterProbe, s.writeDue = Probe, next, true }

// Probed reports whether the client has reset the connection.
func (s *Session) Probed(reset bool) {
	switch {
	case reset:
		s.close()
	case s.afterProbe == Start:
		s.admitFor(Start)
	default:
		s.step = s.afterProbe
	}
}

// Inspected ends the turn with the rest of its replies, unless it lingers first.
func (s *Session) Inspected(in Input) {
	if s.lingers(in) {
		s.step = Linger
		return
	}
	s.settleFailures(in)
	s.step, s.writeDue = Read, true
	if s.closesWithReply(in) {
		s.close()
	}
}

// closesWithReply reports whether a dismissed connection closes now, when its client is waiting and sends nothing. A
// long pipeline during which it was dismissed may have more on its way, and so gets one more turn.
func (s *Session) closesWithReply(in Input) bool {
	unfinished := in.Partial || in.InTransaction
	if s.turn.Dismissed {
		return in.Overdue || !unfinished
	}
	return in.Dismissed && s.HasOneBatch() && !unfinished && !in.More
}

// Lingered reports that [LingerStep] has passed.
func (s *Session) Lingered() { s.step = Inspect }

func (s *Session) close() {
	s.step, s.writeDue, s.admission = Close, true, admitted
	s.ending, s.holdsPushes = true, false
}

// PushesSwitched reports that HoldPushes or ReleasePushes is done.
func (s *Session) PushesSwitched() { s.pushesHeld = s.holdsPushes }

// Confirmed ends the shared sync. If it has failed, so have its writes.
func (s *Session) Confirmed(durable bool) {
	s.sharing, s.confirmDue = false, false
	if !durable {
		s.WriteFailed()
	}
}

// Written reports whether the connection continues after the replies.
func (s *Session) Written(connected bool) {
	s.writeDue = false
	if connected {
		return
	}
	s.gone, s.ending = true, true
	// The encoder continues, because it publishes the messages that belong to applied writes.
	if s.step != Encode {
		s.step, s.admission, s.holdsPushes = Close, admitted, false
	}
}

// Admitted reports whether the next commands may run now.
func (s *Session) Admitted(now bool) {
	s.admission = admitted
	if !now {
		s.admission, s.writeDue = held, true
	}
}

// Waited reports that a pause may have ended. If the client has gone meanwhile, its commands must not run.
func (s *Session) Waited(connected bool) {
	s.admission = unchecked
	if !connected {
		s.close()
	}
}

// BeginSharedSync reports that the replies from now on may be provisional.
func (s *Session) BeginSharedSync() { s.sharing = true }

// WantSync asks to end the shared sync, if one is open.
func (s *Session) WantSync() { s.confirmDue = s.sharing }

// WantWrite asks to send the replies so far.
func (s *Session) WantWrite() { s.writeDue = true }

// WantAdmission asks to wait for the end of a pause. The commands may run afterwards unless the session is Closed.
func (s *Session) WantAdmission() { s.admission = unchecked }

// End makes the connection close after the replies of the present batch.
func (s *Session) End() { s.ending = true }

// Abort makes the connection close without further replies.
func (s *Session) Abort() { *s = Session{step: Close, ending: true, gone: true} }

// Ending reports whether the connection closes after the present batch.
func (s *Session) Ending() bool { return s.ending }

// Closed reports whether no further command may run.
func (s *Session) Closed() bool { return s.step == Close }

// Gone reports whether replies can no longer reach the client.
func (s *Session) Gone() bool { return s.gone }

// InLastBatch reports whether the parser has no complete command after the present batch.
func (s *Session) InLastBatch() bool { return s.batch.Last }

// HasOneBatch reports whether the present batch is the whole turn.
func (s *Session) HasOneBatch() bool { return s.turn.batches == 1 && s.batch.Last }
