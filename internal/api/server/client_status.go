package server

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/store/command"
)

// clientStatus is what CLIENT LIST, CLIENT KILL and the logs know of a connection. The connection's goroutine updates
// it, and any goroutine may read it.
type clientStatus struct {
	id     uint64
	opened time.Time
	net    clientSocket
	push   *pubsub.Client

	lastActive   atomic.Int64 // when bytes last arrived, in Unix nanoseconds
	lastCommand  atomic.Pointer[command.Spec]
	blockingCall atomic.Pointer[blockingCall] // nil: none waits
	blocked      atomic.Bool
	allBlocked   *atomic.Int64 // counts the blocked clients of the port
	held         held
	mu           struct {
		sync.Mutex
		info connInfo
	}
}

// connInfo is what the client has set with commands such as HELLO and SELECT.
type connInfo struct {
	name, libName, libVersion string
	user                      string
	protocol                  int
	database                  uint8
	readOnly, noTouch         bool // as in routing
	noEvict                   bool
}

// held is what CLIENT LIST shows of a connection's memory and transaction. The connection's goroutine writes it with
// each batch, but only what has changed.
type held struct {
	// queued is one more than the number of commands since MULTI; zero: no transaction is open.
	queued, watched, transactionBytes atomic.Int64
	// watchDirty is [transaction.dirty].
	watchDirty atomic.Bool
	// buffer is the memory for input, pending the part of it that an unfinished command uses.
	buffer, pending atomic.Int64
	// unsent are the bytes of large replies that are being sent.
	unsent atomic.Int64
}

const (
	// shownReplyBytes is the size from which replies on their way are shown. Smaller ones hardly wait.
	shownReplyBytes = 16 << 10
	// connectionBytes is about what an idle connection takes: its structure and the stack of a goroutine.
	connectionBytes = 10 << 10
)

func (c *clientStatus) init(s *Server, client clientSocket, push *pubsub.Client) {
	c.opened, c.net, c.push, c.allBlocked = s.config.Now(), client, push, &s.blocked
	c.mu.info.protocol, c.mu.info.user = resp.Protocol2, katakv.DefaultUser
	c.lastActive.Store(c.opened.UnixNano())
}

func setIfChanged(at *atomic.Int64, n int) {
	if at.Load() != int64(n) {
		at.Store(int64(n))
	}
}

// showInput records the memory for input.
func (c *clientStatus) showInput(parser *resp.Parser) {
	setIfChanged(&c.held.buffer, parser.HeldBytes())
	setIfChanged(&c.held.pending, parser.PendingBytes())
}

// showTransaction publishes the size of the connection's MULTI queue and watched keys for CLIENT LIST, which runs on
// other goroutines. queued is one more than the number of commands, so that zero means no transaction.
func (c *clientStatus) showTransaction(t *transaction) {
	queued := 0
	if t.open {
		queued = 1 + len(t.commands)
	}
	setIfChanged(&c.held.queued, queued)
	setIfChanged(&c.held.watched, len(t.watched))
	setIfChanged(&c.held.transactionBytes, t.heldBytes())
	if c.held.watchDirty.Load() != t.dirty {
		c.held.watchDirty.Store(t.dirty)
	}
}

// Describe returns the connection's line of CLIENT LIST, with the fields of Redis 7.2 and watch, which is newer.
func (c *clientStatus) Describe(now time.Time) string {
	s := c.profile()
	name := "NULL"
	if last := c.lastCommand.Load(); last != nil {
		name = last.FullName()
	}
	age := int64(now.Sub(c.opened).Seconds())
	idle := (now.UnixNano() - c.lastActive.Load()) / int64(time.Second)
	h := &c.held
	waiting, output := c.output()
	events := "r"
	if output > 0 {
		events = "rw"
	}
	redirect, subscriptions := c.push.Tracking().Redirect(), c.push.Subscriptions
	pending := h.pending.Load()
	buffer := max(h.buffer.Load(), pending)
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d "+
		"multi=%d watch=%d qbuf=%d qbuf-free=%d argv-mem=0 multi-mem=%d rbs=0 rbp=0 obl=0 oll=%d omem=%d tot-mem=%d "+
		"events=%s cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s",
		c.id, c.net.RemoteAddr(), c.net.LocalAddr(), c.net.descriptor(), s.name, age, max(idle, 0),
		c.flags(&s), s.database,
		subscriptions(channels.Channel), subscriptions(channels.Pattern), subscriptions(channels.ShardChannel),
		h.queued.Load()-1, h.watched.Load(), pending, buffer-pending, h.transactionBytes.Load(), waiting, output,
		h.memory()+output, events, name, s.user, redirect, s.protocol, s.libName, s.libVersion)
}

// output returns how many messages and large replies the client has not read, and their bytes.
func (c *clientStatus) output() (number int, bytes int64) {
	number, bytes = c.push.Queued()
	if unsent := c.held.unsent.Load(); unsent > 0 {
		number, bytes = number+1, bytes+unsent
	}
	return number, bytes
}

// memory returns about how much memory the connection takes.
func (c *clientStatus) memory() int64 {
	_, output := c.output()
	return c.held.memory() + output
}

// memory returns about how much memory the connection takes without its unread output.
func (h *held) memory() int64 {
	return connectionBytes + max(h.buffer.Load(), h.pending.Load()) + h.transactionBytes.Load()
}

// flags returns the field "flags" of CLIENT LIST: Redis's letter for each state of the connection, or "N" for none.
func (c *clientStatus) flags(s *connInfo) (flags string) {
	for _, f := range []struct {
		set    bool
		letter string
	}{
		{c.push.Monitoring(), "O"},
		{c.push.Subscribed(), "P"},
		{c.held.queued.Load() > 0, "x"},
		{c.blocked.Load(), "b"},
		{c.push.Tracking().On(), "t"},
		{c.push.Tracking().Broken(), "R"},
		{c.push.Tracking().Broadcast(), "B"},
		{c.held.watchDirty.Load(), "d"},
		{s.readOnly, "r"},
		{isUnix(c.net.Conn.Conn), "U"},
		{s.noEvict, "e"},
		{s.noTouch, "T"},
	} {
		if f.set {
			flags += f.letter
		}
	}
	return cmp.Or(flags, "N")
}

// profile returns a copy of the connection's connInfo.
func (c *clientStatus) profile() connInfo {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.info
}

// Identify implements [monitoring.Client].
func (c *clientStatus) Identify() (address, name string) {
	return c.net.RemoteAddr().String(), c.profile().name
}

// withInfo calls change with the connection's connInfo, under its lock, to read or change it.
func (c *clientStatus) withInfo(change func(*connInfo)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.mu.info)
}

// kind returns the connection's type.
func (c *clientStatus) kind() string {
	if c.push.Subscribed() {
		return "pubsub"
	}
	return "normal"
}

// block marks the client as blocked or no longer blocked, for CLIENT LIST and INFO. Clients block on CLIENT PAUSE, in
// blocking commands, and while the reply budget is exhausted.
func (c *clientStatus) block(begins bool) {
	c.blocked.Store(begins)
	if begins {
		c.allBlocked.Add(1)
	} else {
		c.allBlocked.Add(-1)
	}
}
