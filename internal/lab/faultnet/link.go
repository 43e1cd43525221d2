package faultnet

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// Link is what the switch does with frames in one direction between two nodes. The zero value passes them on unchanged.
type Link struct {
	// Delay is added to each frame, and a random duration up to Jitter. Frames keep their order.
	Delay, Jitter time.Duration
	// Loss, Duplicate and Reorder are the probabilities, from 0 to 1, that a frame is lost, is delivered twice, or is
	// delayed by up to ReorderDelay, so that later frames overtake it.
	Loss, Duplicate, Reorder float64
}

// ReorderDelay is the longest additional delay of a reordered frame.
const ReorderDelay = 5 * time.Millisecond

// queueFrames is how many frames a link can hold. More are lost, as in a real switch.
const queueFrames = 2048

// check rejects link faults with a probability outside 0 to 1, including NaN, or with a negative delay.
func (l Link) check() error {
	for _, p := range []float64{l.Loss, l.Duplicate, l.Reorder} {
		if !(p >= 0 && p <= 1) {
			return fmt.Errorf("probability %v: want 0 to 1", p)
		}
	}
	if l.Delay < 0 || l.Jitter < 0 {
		return fmt.Errorf("delay %v and jitter %v: want none below 0", l.Delay, l.Jitter)
	}
	return nil
}

// SetLink sets the delay, loss, duplication and reordering that the test switch injects into frames from one node to
// another. It fails without Options.Switched, since a kernel bridge cannot inject them.
func (n *Network) SetLink(from, to int, link Link) error {
	if err := n.valid(true, from, to); err != nil {
		return err
	}
	if from == to {
		return fmt.Errorf("no link from node %d to itself", from)
	}
	if err := n.switched(link); err != nil {
		return err
	}
	n.crossbar.ports[from].links[to].set(link)
	return nil
}

// SetLinks sets the same injected delay, loss, duplication and reordering for all links between nodes, in both
// directions. With host it includes the links of Host, where the clients run. It fails without Options.Switched.
func (n *Network) SetLinks(link Link, host bool) error {
	if err := n.switched(link); err != nil {
		return err
	}
	for from, p := range n.crossbar.ports {
		for to, l := range p.links {
			if l != nil && (host || from != Host && to != Host) {
				l.set(link)
			}
		}
	}
	return nil
}

func (n *Network) switched(link Link) error {
	if n.crossbar == nil {
		return fmt.Errorf("network %s has a bridge, whose links cannot be set: make it with a switch", n.name)
	}
	return link.check()
}

// Counters count what the switch did with frames. Overflowed are frames that found a full queue.
type Counters struct {
	Forwarded, Lost, Duplicated, Reordered, Overflowed uint64
}

// Counters returns how many frames the test switch has forwarded, lost, duplicated and reordered so far, over all
// links. All are zero with a kernel bridge.
func (n *Network) Counters() Counters {
	var sum Counters
	if n.crossbar == nil {
		return sum
	}
	for _, p := range n.crossbar.ports {
		for _, l := range p.links {
			if l != nil {
				l.addTo(&sum)
			}
		}
	}
	return sum
}

// link carries frames in one direction between two ports. One goroutine calls send, another one runs deliver.
type link struct {
	out     io.Writer
	wake    chan struct{} // has an element if deliver must check the queue again
	stopped <-chan struct{}

	mu struct {
		sync.Mutex
		link     Link
		random   *rand.Rand
		queue    []delayed // by due time, then by arrival
		last     time.Time // when the last frame in order is due
		busy     bool      // deliver is writing a frame that it has taken from the queue
		counters Counters
	}
}

// delayed is a frame that must be sent later. It has its own copy of the bytes.
type delayed struct {
	due   time.Time
	frame []byte
}

func newLink(out io.Writer, random *rand.Rand, stopped <-chan struct{}) *link {
	l := &link{out: out, wake: make(chan struct{}, 1), stopped: stopped}
	l.mu.random = random
	return l
}

func (l *link) set(link Link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.link = link
}

func (l *link) addTo(sum *Counters) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &l.mu.counters
	sum.Forwarded += c.Forwarded
	sum.Lost += c.Lost
	sum.Duplicated += c.Duplicated
	sum.Reordered += c.Reordered
	sum.Overflowed += c.Overflowed
}

// send passes a frame on, delays it or drops it. The frame stays the caller's. If nothing delays it and the queue is
// empty, it is written at once.
func (l *link) send(frame []byte) {
	if l.applyFaults(frame, time.Now()) {
		_, _ = l.out.Write(frame) // a frame is lost if the buffer is full or the link is down
	}
}

// applyFaults applies the link's injected faults to a frame that arrives at now: it drops the frame, or queues it with
// a delay, and perhaps twice. It returns true if the frame needs none of that, and the caller must write it at once.
func (l *link) applyFaults(frame []byte, now time.Time) (pass bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c, r := &l.mu.counters, l.mu.random
	// Each frame draws five random numbers whatever the settings are, so that a seed gives later frames the same ones.
	lost, twice, late := r.Float64() < l.mu.link.Loss, r.Float64() < l.mu.link.Duplicate,
		r.Float64() < l.mu.link.Reorder
	jitter, hold := time.Duration(r.Float64()*float64(l.mu.link.Jitter)),
		time.Duration(r.Float64()*float64(ReorderDelay))
	if lost {
		c.Lost++
		return false
	}
	c.Forwarded++
	due := now.Add(l.mu.link.Delay + jitter)
	switch {
	case late:
		c.Reordered++
		due = due.Add(hold)
	case due.Before(l.mu.last):
		// Jitter alone must not reorder frames, so this one waits for its predecessor.
		due = l.mu.last
	default:
		l.mu.last = due
	}
	// The caller may write only while deliver has nothing queued or in progress, or this frame could overtake others.
	pass = !due.After(now) && len(l.mu.queue) == 0 && !l.mu.busy && !twice
	if !pass {
		l.queueLocked(frame, due)
	}
	if twice {
		c.Duplicated++
		l.queueLocked(frame, due)
	}
	return pass
}

// queueLocked inserts a copy of a delayed frame into the link's queue, which is sorted by due time and then by arrival.
// If the queue is full, the frame is lost, as in a real switch.
func (l *link) queueLocked(frame []byte, due time.Time) {
	if len(l.mu.queue) >= queueFrames {
		l.mu.counters.Overflowed++
		return
	}
	at := len(l.mu.queue)
	for at > 0 && l.mu.queue[at-1].due.After(due) {
		at--
	}
	l.mu.queue = slices.Insert(l.mu.queue, at, delayed{due: due, frame: slices.Clone(frame)})
	// deliver sleeps until the first frame is due, so only a new first frame must wake it.
	if at == 0 {
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

// deliver is the goroutine of one link of the test switch. It writes each delayed frame to the destination port when it
// is due, until the switch stops. A write error is ignored: the frame is lost, as on a real network.
func (l *link) deliver() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		frame, wait := l.next()
		if frame != nil {
			_, _ = l.out.Write(frame)
			continue
		}
		var due <-chan time.Time
		if wait > 0 {
			timer.Reset(wait)
			due = timer.C
		}
		select {
		case <-l.wake:
		case <-due:
		case <-l.stopped:
			return
		}
	}
}

// next removes and returns the link's first delayed frame if it is due. Otherwise it returns the time until then, or
// zero if the queue is empty. The link counts as busy until the following call, so that a new frame cannot overtake the
// one that deliver is still writing.
func (l *link) next() (frame []byte, wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.busy = false
	if len(l.mu.queue) == 0 {
		return nil, 0
	}
	first := l.mu.queue[0]
	if wait := time.Until(first.due); wait > 0 {
		return nil, wait
	}
	l.mu.queue = slices.Delete(l.mu.queue, 0, 1)
	l.mu.busy = true
	return first.frame, 0
}
