package node

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// cpusPerReplyLoop leaves the other CPUs to the cores, and to the connections that read and parse.
	cpusPerReplyLoop = 2
	// replyRun is how many consecutive submissions use the same loop. The replies of a log entry then wake few
	// goroutines, and those of many clients still spread over all loops.
	replyRun = 16
)

// replyLoops are the goroutines that deliver the replies to submissions.
type replyLoops struct {
	loops []*replyLoop
	count atomic.Uint32
}

// start starts the loops, which run until stop is called. Each calls delivered after a round of replies.
func (l *replyLoops) start(delivered func()) {
	for range max(runtime.GOMAXPROCS(0)/cpusPerReplyLoop, 1) {
		loop := &replyLoop{wake: make(chan struct{}, 1)}
		l.loops = append(l.loops, loop)
		go loop.run(delivered)
	}
}

// next returns the loop for a new submission.
func (l *replyLoops) next() *replyLoop { return l.loops[int(l.count.Add(1)/replyRun)%len(l.loops)] }

// delivering reports whether the node has a single loop, which is busy. With more CPUs the cores work meanwhile.
func (l *replyLoops) delivering() bool { return len(l.loops) == 1 && l.loops[0].busy.Load() }

// stop ends the loops once they have delivered what is queued.
func (l *replyLoops) stop() {
	for _, loop := range l.loops {
		loop.mu.Lock()
		loop.mu.stopped = true
		loop.mu.Unlock()
		notify(loop.wake)
	}
}

// replyLoop takes answered submissions from the cores, which must not spend their time on clients' sockets.
type replyLoop struct {
	wake chan struct{} // holds a token when the queue may be non-empty
	busy atomic.Bool   // submissions are queued, or being delivered; changed under mu

	mu struct {
		sync.Mutex
		answered []*submission
		stopped  bool
		// claimed is set while an [inlineRunner] is about to deliver, so that put need not wake the loop.
		claimed bool
	}
}

// put queues a submission that the router has answered. It does not block.
func (l *replyLoop) put(s *submission) {
	l.mu.Lock()
	stopped, wakes := l.mu.stopped, len(l.mu.answered) == 0 && !l.mu.claimed
	if !stopped {
		l.mu.answered = append(l.mu.answered, s)
		l.busy.Store(true)
	}
	l.mu.Unlock()
	if stopped { // like a caller of Run, it gets its answer even while the node stops
		go s.finish(clock.Monotonic())
	} else if wakes {
		notify(l.wake)
	}
}

// claim keeps the loop asleep until unclaim.
func (l *replyLoop) claim() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.claimed = true
}

// unclaim wakes the loop if submissions are left.
func (l *replyLoop) unclaim() {
	l.mu.Lock()
	left := len(l.mu.answered) > 0
	l.mu.claimed = false
	l.mu.Unlock()
	if left {
		notify(l.wake)
	}
}

func (l *replyLoop) run(delivered func()) {
	var spare []*submission
	for stopped := false; !stopped; {
		<-l.wake
		l.mu.Lock()
		stopped = l.mu.stopped // read first: nothing is queued once it is set
		l.mu.Unlock()
		spare = l.deliver(spare)
		delivered()
	}
}

// deliver finishes the queued submissions. spare is empty memory for the next ones, and so is the result.
func (l *replyLoop) deliver(spare []*submission) []*submission {
	l.mu.Lock()
	answered := l.mu.answered
	l.mu.answered = spare
	l.mu.Unlock()
	now := clock.Monotonic()
	for _, s := range answered {
		s.finish(now)
	}
	if len(answered) > 1 {
		runtime.Gosched() // connections whose next commands have arrived submit them first
	}
	l.mu.Lock()
	// busy has stayed set until here, so the next writes of the clients just answered have joined one commit group. The
	// caller must then release that group, which has no timer.
	l.busy.Store(len(l.mu.answered) > 0)
	l.mu.Unlock()
	clear(answered)
	return answered[:0]
}
