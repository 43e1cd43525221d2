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

// SetLink sets what the switch does with frames from one node to another. It fails without Options.Switched.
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

// SetLinks is SetLink for all directions between nodes, including Host if host is set.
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

// Counters returns the counts so far; all are zero with a bridge.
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
	if l.take(frame, time.Now()) {
		_, _ = l.out.Write(frame) // a frame is lost if the buffer is full or the link is down
	}
}

// take decides what happens to a frame that arrives now, and reports whether the caller must write it.
func (l *link) take(frame []byte, now time.Time) (pass bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c, r := &l.mu.counters, l.mu.random
	// Always the same number of random numbers for each frame, so that later frames do not depend on the settings.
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
		due = l.mu.last
	default:
		l.mu.last = due
	}
	// Only one of the two goroutines may write at a time: this one only while the other has nothing to write.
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

// queueLocked adds a copy of a frame to the queue.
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
	if at == 0 {
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

// deliver writes each frame when it is due, until the switch stops.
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

// next returns a frame that is due, or the time until the next one, zero if there is none.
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
