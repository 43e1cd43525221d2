package sequencer

// Sequencer is the state of one connection. The zero value waits for input.
type Sequencer struct {
	step  Effect
	turn  turn
	batch batch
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

// turn is what the sequencer knows of the input that it is answering.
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
	pushesUnchecked
	unchecked
	held
)

// Next returns the effect that is due. It changes nothing, so a driver that cannot perform the effect without blocking
// leaves it to one that can.
func (s *Sequencer) Next() Effect {
	obligation := s.Obligation()
	if obligation != None {
		return obligation
	}
	return s.step
}

// Obligation returns the effect that must precede the step, or None. A handler that has asked for something performs
// obligations until none is left.
func (s *Sequencer) Obligation() Effect {
	switch {
	case s.holdsPushes && !s.pushesHeld:
		return HoldPushes
	case !s.holdsPushes && s.pushesHeld:
		return ReleasePushes
	case s.sharing && (s.confirmDue || s.writeDue):
		return Confirm
	case s.writeDue:
		return Write
	case s.admission == pushesUnchecked:
		return CheckPushes
	case s.admission == unchecked:
		return Admit
	case s.admission == held:
		return Wait
	}
	return None
}

// Received begins a turn.
func (s *Sequencer) Received(a Arrival) {
	s.turn = turn{Arrival: a, commandsBefore: s.turn.commands}
	s.step = Collect
}

// Collected begins a batch.
func (s *Sequencer) Collected(b Batch) {
	s.batch = batch{Batch: b, due: Range{To: b.Calls}}
	s.holdsPushes = b.TrackedCalls
	s.turn.batches++
	s.turn.commands += b.Commands
	if b.Commands > 0 {
		s.watch.continued()
	}
	s.step = Encode
	if b.Calls > 0 {
		s.admitFor(Start)
	}
}

// admitFor continues with a step that executes commands, once those have passed CLIENT PAUSE.
func (s *Sequencer) admitFor(step Effect) {
	s.step = step
	s.WantAdmission()
}

// Encoded reports where the encoder has stopped. Before the end, only p.MayHaveGone and p.Postponed matter.
func (s *Sequencer) Encoded(stop Stop, p Progress) {
	switch {
	case stop == AtDueOutput: // the step stays Encode, even if the client has gone: see Written
		s.writeDue = true
	case s.gone:
		s.close()
	case stop == AtPostponedCall:
		s.resume(p)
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
func (s *Sequencer) Handled(p Progress) { s.endBatch(p) }

func (s *Sequencer) endBatch(p Progress) {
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
func (s *Sequencer) probe(next Effect) { s.step, s.afterProbe, s.writeDue = Probe, next, true }

// Probed reports whether the client has reset the connection.
func (s *Sequencer) Probed(reset bool) {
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
func (s *Sequencer) Inspected(in Input) {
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
func (s *Sequencer) closesWithReply(in Input) bool {
	unfinished := in.Partial || in.InTransaction
	if s.turn.Dismissed {
		return in.Overdue || !unfinished
	}
	return in.Dismissed && s.hasOneBatch() && !unfinished && !in.More
}

// Lingered reports that [LingerStep] has passed.
func (s *Sequencer) Lingered() { s.step = Inspect }

func (s *Sequencer) close() {
	s.step, s.writeDue, s.admission = Close, true, admitted
	s.ending, s.holdsPushes = true, false
}

// PushesSwitched reports that HoldPushes or ReleasePushes is done.
func (s *Sequencer) PushesSwitched() { s.pushesHeld = s.holdsPushes }

// PushesChecked reports whether the client's own messages wait for its replies. The end of a shared sync or of tracked
// commands may have caused that. They must leave before the next command runs, which may be UNSUBSCRIBE.
func (s *Sequencer) PushesChecked(messagesDue bool) { s.writeDue, s.admission = messagesDue, unchecked }

// Confirmed ends the shared sync. If it has failed, so have its writes.
func (s *Sequencer) Confirmed(durable bool) {
	s.sharing, s.confirmDue = false, false
	if !durable {
		s.WriteFailed()
		s.batch.afterFailedWrite = s.batch.afterFailedWrite || s.HasRunCalls()
	}
}

// Written reports whether the connection continues after the replies.
func (s *Sequencer) Written(connected bool) {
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
func (s *Sequencer) Admitted(now bool) {
	s.admission = admitted
	if !now {
		s.admission, s.writeDue = held, true
	}
}

// Waited reports that a pause may have ended. If the client has gone meanwhile, its commands must not run.
func (s *Sequencer) Waited(connected bool) {
	s.admission = unchecked
	if !connected {
		s.close()
	}
}

// BeginSharedSync reports that the replies from now on may be provisional.
func (s *Sequencer) BeginSharedSync() { s.sharing = true }

// WantSync asks to end the shared sync, if one is open.
func (s *Sequencer) WantSync() { s.confirmDue = s.sharing }

// WantWrite asks to send the replies so far.
func (s *Sequencer) WantWrite() { s.writeDue = true }

// WantAdmission asks to wait for the end of a pause. The commands may run afterwards unless the sequencer is Closed.
func (s *Sequencer) WantAdmission() {
	s.admission = unchecked
	if s.batch.ReceivesPushes {
		s.admission = pushesUnchecked
	}
}

// End makes the connection close after the replies of the present batch.
func (s *Sequencer) End() { s.ending = true }

// Abort makes the connection close without further replies.
func (s *Sequencer) Abort() { *s = Sequencer{step: Close, ending: true, gone: true} }

// Ending reports whether the connection closes after the present batch.
func (s *Sequencer) Ending() bool { return s.ending }

// Closed reports whether no further command may run.
func (s *Sequencer) Closed() bool { return s.step == Close }

// Gone reports whether replies can no longer reach the client.
func (s *Sequencer) Gone() bool { return s.gone }

// SharesSync reports whether a shared sync is open.
func (s *Sequencer) SharesSync() bool { return s.sharing }

// InLastBatch reports whether the parser has no complete command after the present batch.
func (s *Sequencer) InLastBatch() bool { return s.batch.Last }

// hasOneBatch reports whether the present batch is the whole turn.
func (s *Sequencer) hasOneBatch() bool { return s.turn.batches == 1 && s.batch.Last }
