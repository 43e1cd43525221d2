package node

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/socket"
)

const (
	// cpusPerReplyLoop leaves the other CPUs to the cores, and to the connections that read and parse.
	cpusPerReplyLoop = 2
	// replyRun is how many consecutive submissions use the same loop. The replies of a log entry then wake few
	// goroutines, and those of many clients still spread over all loops.
	replyRun = 16
	// inputPolls is how often a delivery yields to the connections that have received input. With 50 clients, two polls
	// put a fifth more writes into each sync. Further ones find too little to pay for their system calls.
	inputPolls = 2
)

// replyLoops are the goroutines that deliver the replies to submissions.
type replyLoops struct {
	loops []*replyLoop
	count atomic.Uint32
	// input yields to the connections; nil: deliveries do not wait for them. polling is held meanwhile.
	input   *socket.Yielder
	polling sync.Mutex
}

// start starts the goroutines that write the replies of submitted writes to clients, until stop is called. Each calls
// delivered after a round of replies.
func (l *replyLoops) start(delivered func()) {
	l.input, _ = socket.NewYielder() // without it, commit groups are merely smaller
	for range max(runtime.GOMAXPROCS(0)/cpusPerReplyLoop, 1) {
		loop := &replyLoop{wake: newAlarm(), all: l}
		l.loops = append(l.loops, loop)
		go loop.run(delivered)
	}
}

// next returns the loop for a new submission.
func (l *replyLoops) next() *replyLoop { return l.loops[int(l.count.Add(1)/replyRun)%len(l.loops)] }

// latest returns the loop of the last submission.
func (l *replyLoops) latest() *replyLoop { return l.loops[int(l.count.Load()/replyRun)%len(l.loops)] }

// delivering reports whether writes should wait in a [commitGroup] because every loop is sending replies. While one is
// idle, the node has CPUs on which the cores can work during the delivery.
func (l *replyLoops) delivering() bool {
	return !slices.ContainsFunc(l.loops, func(loop *replyLoop) bool { return !loop.busy.Load() })
}

// awaitInput ends a delivery for which writes wait. The clients that were answered first may have sent their next
// commands by now. They are read before the commit group is released, or they would need a sync of their own. A poll
// serves all connections, so only one loop polls at a time. On a saturated node it can take milliseconds.
func (l *replyLoops) awaitInput(began time.Duration) {
	if l.input == nil || !l.polling.TryLock() {
		return
	}
	defer l.polling.Unlock()
	for i := 0; i < inputPolls && l.delivering() && clock.Monotonic()-began < maxGroupDelay; i++ {
		l.input.Yield()
	}
}

// stop ends the loops once they have delivered what is queued.
func (l *replyLoops) stop() {
	for _, loop := range l.loops {
		loop.mu.Lock()
		loop.mu.stopped = true
		loop.mu.Unlock()
		notify(loop.wake.woken)
	}
	if l.input != nil {
		l.input.Close()
	}
}

// replyLoop takes answered submissions from the cores, which must not spend their time on clients' sockets.
type replyLoop struct {
	wake *alarm
	busy atomic.Bool // submissions are queued, or being delivered; changed under mu
	all  *replyLoops

	mu struct {
		sync.Mutex
		answered []*submission
		stopped  bool
		spare    []*submission // empty memory for answered
	}
}

// put queues a submitted batch whose replies are ready, for delivery to its client. It does not block. It wakes the
// loop only for the first queued batch.
func (l *replyLoop) put(s *submission) {
	l.mu.Lock()
	stopped, wakes := l.mu.stopped, len(l.mu.answered) == 0
	if !stopped {
		l.mu.answered = append(l.mu.answered, s)
		l.busy.Store(true)
	}
	l.mu.Unlock()
	if stopped { // like a caller of Run, it gets its answer even while the node stops
		go s.finish(clock.Monotonic())
	} else if wakes {
		l.wake.ring()
	}
}

// run is the goroutine of a reply loop: it delivers the queued replies whenever it is woken, and makes one last round
// after stop. It calls delivered after each round, which releases the writes that were deferred meanwhile.
func (l *replyLoop) run(delivered func()) {
	for stopped := false; !stopped; {
		<-l.wake.woken
		l.mu.Lock()
		stopped = l.mu.stopped // read first: nothing is queued once it is set
		l.mu.Unlock()
		l.deliver()
		delivered()
	}
}

// deliver sends the replies of all queued submissions to their clients.
func (l *replyLoop) deliver() {
	l.mu.Lock()
	answered := l.mu.answered
	l.mu.answered, l.mu.spare = l.mu.spare, nil
	l.mu.Unlock()
	now := clock.Monotonic()
	for _, s := range answered {
		s.finish(now)
	}
	if len(answered) > 1 {
		l.all.awaitInput(now)
	}
	l.mu.Lock()
	// busy has stayed set until here, so the next writes of the clients just answered have joined one commit group. The
	// caller must then release that group, which has no timer.
	l.busy.Store(len(l.mu.answered) > 0)
	clear(answered)
	l.mu.spare = answered[:0]
	l.mu.Unlock()
}
