package backpressure

import (
	"math"
	"time"

	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// The permitted rate of arguments falls from fastestRate, which no node reaches, to slowestRate at the highest
	// pressure, which any disk sustains. Both are in bytes per second.
	fastestRate, slowestRate = 256 << 20, 128 << 10

	// shortestWait is about the resolution of timers. Batches pass without a wait until together they owe more.
	shortestWait = time.Millisecond
	// longestStep is after how long a waiting batch checks whether the rate or its share has risen.
	longestStep = 100 * time.Millisecond
	// LongestWait ends a wait before clients time out, which some do after three seconds.
	LongestWait = 2 * time.Second
)

// Pacer divides the permitted rate among batches. The zero value is ready for use.
type Pacer struct {
	// rate has applied since updatedAt.
	rate      float64
	updatedAt time.Duration
	// owed is how many bytes of all batches the rate has not covered yet.
	owed    float64
	waiting int
	// share grows by the bytes that each waiting batch gets.
	share float64
}

// Ticket belongs to a waiting batch.
type Ticket struct {
	share    float64 // at which it may go on
	deadline time.Duration
}

func rateAt(pressure engine.Pressure) float64 {
	return fastestRate * math.Pow(float64(slowestRate)/fastestRate, float64(pressure)/float64(engine.MaxPressure))
}

// TryPass reports whether a batch may start at once, and then counts its bytes.
func (p *Pacer) TryPass(now time.Duration, pressure engine.Pressure, bytes int) bool {
	p.advance(now, pressure)
	if p.timeFor(p.owed+float64(bytes)) > shortestWait {
		return false
	}
	p.owed += float64(bytes)
	return true
}

// Enter begins the wait of a batch that TryPass has refused. The caller sleeps as long as [Pacer.Remaining] says, until
// that returns zero. It sleeps at least once, so that many small batches count as waiting.
func (p *Pacer) Enter(now time.Duration, bytes int) (Ticket, time.Duration) {
	p.waiting++
	p.owed += float64(bytes)
	t := Ticket{share: p.share + float64(bytes), deadline: now + LongestWait}
	return t, p.step(t)
}

// Remaining returns for how long a batch sleeps before it asks again. Zero ends its wait.
func (p *Pacer) Remaining(now time.Duration, pressure engine.Pressure, t Ticket) time.Duration {
	p.advance(now, pressure)
	paid := p.share >= t.share || p.owed == 0
	if paid || pressure == 0 || now >= t.deadline {
		p.Leave(t)
		return 0
	}
	return p.step(t)
}

// Leave ends a wait early. The other batches do not pay for what this one still owes.
func (p *Pacer) Leave(t Ticket) {
	p.waiting--
	p.owed = max(p.owed-max(t.share-p.share, 0), 0)
}

func (p *Pacer) step(t Ticket) time.Duration {
	bytes := min((t.share-p.share)*float64(p.waiting), p.owed)
	return min(max(p.timeFor(bytes), shortestWait), longestStep)
}

func (p *Pacer) advance(now time.Duration, pressure engine.Pressure) {
	covered := p.rate * max(now-p.updatedAt, 0).Seconds()
	p.owed = max(p.owed-covered, 0)
	if p.waiting > 0 {
		p.share += covered / float64(p.waiting)
	} else {
		p.share = 0 // so that it keeps its precision
	}
	p.rate, p.updatedAt = rateAt(pressure), max(now, p.updatedAt)
}

func (p *Pacer) timeFor(bytes float64) time.Duration {
	return time.Duration(bytes / p.rate * float64(time.Second))
}
