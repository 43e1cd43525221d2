package activity

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
)

// maxSessionKeys is how many keys of a command a HOTKEYS session counts exactly. Of more it takes a sample.
const maxSessionKeys = 128

// SessionOptions are the arguments of HOTKEYS START.
type SessionOptions struct {
	CPU, Net bool
	Count    int
	Duration time.Duration // zero: until it is stopped
	// Sample says that one in so many commands is counted for its keys.
	Sample int64
	Slots  []katakv.Slot // ascending; empty: all
}

// Cost is the time and network traffic of some commands.
type Cost struct {
	Time  time.Duration
	Bytes int64
}

func (c *Cost) add(other Cost) { c.Time, c.Bytes = c.Time+other.Time, c.Bytes+other.Bytes }

// SessionTotals describes a HOTKEYS session, without its keys.
type SessionTotals struct {
	Options SessionOptions
	Active  bool
	Started time.Time
	Elapsed time.Duration
	// All covers all commands, Selected those in the selected slots, and Sampled the samples among these.
	All, Selected, Sampled Cost
	// KeyBytes is the sum of the bytes that were counted for keys.
	KeyBytes int64
	// UserCPU and SystemCPU are the CPU time of the processes during the session.
	UserCPU, SystemCPU time.Duration
}

// Session is the result of HOTKEYS GET.
type Session struct {
	SessionTotals
	// ByTime has nanoseconds, and ByBytes bytes, in descending order.
	ByTime, ByBytes []KeyAmount
}

// KeyAmount is a key's share of a [Cost].
type KeyAmount struct {
	Key    string
	Amount int64
}

// sessionReport is a node's share of a session.
type sessionReport struct {
	ID              uint64
	Totals          SessionTotals
	ByTime, ByBytes []row[key, bool]
}

// The errors of HOTKEYS, in Redis's words.
var (
	errStartWhileActive = errors.New("hotkey tracking session already in progress")
	errResetWhileActive = errors.New("hotkey tracking session in progress, stop tracking first")
)

// StartSession replaces the stopped HOTKEYS session by a new one.
func (h *Hub) StartSession(ctx context.Context, scope Scope, options SessionOptions) error {
	if h.anyActive(ctx, scope, querySession) {
		return errStartWhileActive
	}
	h.gather(ctx, scope, query{Kind: queryStartSession, ID: h.queries.newID(), Options: options})
	return nil
}

// StopSession stops the session, and reports whether it was running.
func (h *Hub) StopSession(ctx context.Context, scope Scope) bool {
	return h.anyActive(ctx, scope, queryStopSession)
}

// ResetSession discards the stopped session.
func (h *Hub) ResetSession(ctx context.Context, scope Scope) error {
	if h.anyActive(ctx, scope, queryResetSession) {
		return errResetWhileActive
	}
	return nil
}

// anyActive sends a query, and reports whether it has found a running session.
func (h *Hub) anyActive(ctx context.Context, scope Scope, kind QueryKind) bool {
	responses, _ := h.gather(ctx, scope, query{Kind: kind})
	return slices.ContainsFunc(responses, func(r *response) bool { return r.Session != nil && r.Session.Totals.Active })
}

// Session answers HOTKEYS GET: it merges the nodes' shares of the latest HOTKEYS session, and returns the top keys that
// the viewer may see. It returns nil if there is no session. The highest id is the latest session. A node that has
// missed its start may report an older one, which is ignored.
func (h *Hub) Session(ctx context.Context, scope Scope, v Viewer) *Session {
	responses, _ := h.gather(ctx, scope, query{Kind: querySession})
	var all *sessionReport
	for _, r := range responses {
		switch s := r.Session; {
		case s == nil:
		case all == nil || s.ID > all.ID:
			all = s
		case s.ID == all.ID:
			all.merge(s)
		}
	}
	if all == nil {
		return nil
	}
	top := func(rows []row[key, bool]) (list []KeyAmount) {
		for _, r := range merged(len(rows), nil, rows) {
			if len(list) < all.Totals.Options.Count && sees(v, r.Key.Name) {
				list = append(list, KeyAmount{withEllipsis(r.Key.Name), r.Weight})
			}
		}
		return list
	}
	return &Session{SessionTotals: all.Totals, ByTime: top(all.ByTime), ByBytes: top(all.ByBytes)}
}

// merge adds another node's share of the same HOTKEYS session to r. It sums the totals, but only concatenates the rows
// of keys: the caller combines those of the same key.
func (r *sessionReport) merge(other *sessionReport) {
	r.ByTime, r.ByBytes = append(r.ByTime, other.ByTime...), append(r.ByBytes, other.ByBytes...)
	t, o := &r.Totals, &other.Totals
	t.Active, t.UserCPU, t.SystemCPU = t.Active || o.Active, t.UserCPU+o.UserCPU, t.SystemCPU+o.SystemCPU
	t.KeyBytes += o.KeyBytes
	t.All.add(o.All)
	t.Selected.add(o.Selected)
	t.Sampled.add(o.Sampled)
}

// sessions holds this node's part of the latest HOTKEYS session.
type sessions struct {
	listeners *atomic.Int32

	mu      sync.Mutex
	dice    Dice
	current *session // nil: there is none
}

type session struct {
	SessionTotals
	id                         uint64
	userAtStart, systemAtStart time.Duration
	byTime, byBytes            table[key, bool]
}

// handle executes a HOTKEYS subcommand (start, stop, reset or get) on this node's share of the session. It returns the
// session as it was before, from which the requesting node learns whether one was running.
func (s *sessions) handle(now time.Time, q query) (before *sessionReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, active := s.current, s.activeLocked(now)
	if active {
		c.measure(now)
	}
	if c != nil {
		before = &sessionReport{c.id, c.SessionTotals, slices.Clone(c.byTime.rows), slices.Clone(c.byBytes.rows)}
	}
	switch {
	case q.Kind == queryStartSession && (!active || q.ID > c.id): // of concurrent starts, the highest id wins
		if !active {
			s.listeners.Add(1)
		}
		s.current = &session{id: q.ID, SessionTotals: SessionTotals{Options: q.Options, Active: true, Started: now}}
		s.current.userAtStart, s.current.systemAtStart = clock.CPUByMode()
	case q.Kind == queryStopSession && active:
		s.stopLocked(now)
	case q.Kind == queryResetSession && !active:
		s.current = nil
	}
	return before
}

// activeLocked stops a session whose duration is over, and reports whether one is running.
func (s *sessions) activeLocked(now time.Time) bool {
	c := s.current
	if c != nil && c.Active && c.Options.Duration > 0 && now.Sub(c.Started) >= c.Options.Duration {
		s.stopLocked(c.Started.Add(c.Options.Duration))
	}
	return c != nil && c.Active
}

func (s *sessions) stopLocked(at time.Time) {
	s.current.measure(at)
	s.current.Active = false
	s.listeners.Add(-1)
}

func (c *session) measure(now time.Time) {
	user, system := clock.CPUByMode()
	c.Elapsed, c.UserCPU, c.SystemCPU = now.Sub(c.Started), user-c.userAtStart, system-c.systemAtStart
}

// add counts executed commands in this node's HOTKEYS session, if one is running and its duration is not over. s.dice
// supplies the random numbers for sampling.
func (s *sessions) add(now time.Time, commands []Command) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.activeLocked(now) {
		for i := range commands {
			s.current.add(&commands[i], &s.dice)
		}
	}
}

// add counts a command in a HOTKEYS session: in the total of all commands, in that of the selected slots, and for its
// keys if it is sampled. As in Redis, its keys share its cost evenly, and commands without keys do not count.
func (c *session) add(cmd *Command, dice *Dice) {
	op, cost := &cmd.Operation, Cost{cmd.Duration, cmd.bytes()}
	n := int64(op.NumKeys())
	if n == 0 {
		return
	}
	c.All.add(cost)
	if _, selected := slices.BinarySearch(c.Options.Slots, op.Slot()); !selected && len(c.Options.Slots) > 0 {
		return
	}
	c.Selected.add(cost)
	if c.Options.Sample > 1 && int64(dice.roll())%c.Options.Sample != 0 {
		return
	}
	c.Sampled.add(cost)
	for k, keys := range sampledKeys(op, maxSessionKeys, dice) {
		if c.Options.CPU {
			c.byTime.add(k, int64(cost.Time)*keys/n)
		}
		if c.Options.Net {
			c.KeyBytes += cost.Bytes * keys / n
			c.byBytes.add(k, cost.Bytes*keys/n)
		}
	}
}
