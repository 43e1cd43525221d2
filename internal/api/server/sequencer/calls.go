package sequencer

// Range is the calls of a batch from position From up to, but not including, To.
type Range struct{ From, To int }

// Attempt says why the due calls start.
type Attempt uint8

const (
	// First means that they have not been started before.
	First Attempt = iota
	// AfterPostponement means that the node has postponed them, and the replies before them are sent by now.
	AfterPostponement
	// AfterDrop means that their replies were dropped, and the connection has a share of the budget for them by now.
	AfterDrop
)

// batch is what the sequencer knows of the commands that it is answering.
type batch struct {
	Batch
	// due has the calls that are still to be started in this attempt.
	due     Range
	attempt Attempt
	// answered counts the calls whose replies were encoded before this attempt.
	answered int
	// afterFailedWrite is set if a write before the encoder's position has failed.
	afterFailedWrite bool
}

// Due returns the calls for Start and Postpone. Start may take fewer of them, but must begin with the first.
func (s *Sequencer) Due() Range { return s.batch.due }

// Attempt returns why the due calls start, or why the completed ones have started.
func (s *Sequencer) Attempt() Attempt { return s.batch.attempt }

// HasRunCalls reports whether some calls of the batch have been executed, and their replies were not dropped.
func (s *Sequencer) HasRunCalls() bool { return s.batch.due.From > 0 }

// StartsWholeTurn reports whether the due calls are all commands of the turn, and start for the first time.
func (s *Sequencer) StartsWholeTurn() bool {
	return s.hasOneBatch() && s.batch.attempt == First && !s.HasRunCalls()
}

// Started reports that calls are running.
func (s *Sequencer) Started() { s.step = Await }

// Completed reports that the started calls have their replies. [Sequencer.WriteFailed] must precede it if that applies.
func (s *Sequencer) Completed(c Completion) {
	due := &s.batch.due
	due.From += c.Calls
	switch {
	case due.From == due.To:
		s.step = Reserve
	case c.AnyPostponed: // the rest must not overtake it
		s.step = Postpone
	default:
		s.step = Start
	}
}

// Postponed reports that the due calls are marked as postponed.
func (s *Sequencer) Postponed() {
	s.batch.due.From = s.batch.due.To
	s.step = Reserve
}

// Reserved reports the result of Reserve.
func (s *Sequencer) Reserved(r Reservation) {
	b := &s.batch
	switch r {
	case Covered:
		s.step = Encode
	case Dropped:
		b.due, b.attempt = Range{b.answered, b.Calls}, AfterDrop
		s.step = Start
	case NeedsSync: // the step stays Reserve
		s.WantSync()
	}
}

// resume starts the postponed calls that the encoder has reached.
func (s *Sequencer) resume(p Progress) {
	b := &s.batch
	b.due, b.attempt, b.answered = p.Postponed, AfterPostponement, p.Postponed.From
	if p.MayHaveGone {
		s.probe(Start)
		return
	}
	s.writeDue = true // the earlier replies must free their memory, and a pause may begin while they are sent
	s.admitFor(Start)
}
