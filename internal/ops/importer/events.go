package importer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/resp"
)

const (
	// eventsPattern is for the channels that have a message for each event of a key, and keyspacePrefix begins them.
	eventsPattern  = keyspacePrefix + "*__:*"
	keyspacePrefix = "__keyspace@"
	// eventClasses are the letters of notify-keyspace-events for all changes, and allEvents stands for them and more.
	eventClasses, allEvents = "g$lshzxet", "A"
)

// events follows the keyspace events of a master. They are not sent again: after each broken connection all keys are
// copied again. There is none for a database that is emptied or swapped, but the master counts these commands.
type events struct {
	run     *run
	master  *master
	begun   chan struct{} // closed once the first subscription holds
	flushes int64         // how often databases were emptied or swapped; belongs to who holds run.settling

	mu struct {
		sync.Mutex
		conn   net.Conn // nil while there is none
		asked  int64    // number of the latest PING
		echoed int64    // number of the latest PING that was answered
		moved  chan struct{}
	}
}

func newEvents(r *run, m *master) *events {
	return &events{run: r, master: m, begun: make(chan struct{}), flushes: -1}
}

func (e *events) started() <-chan struct{} { return e.begun }
func (e *events) position() Position       { return Position{} }
func (e *events) finished(Position)        {}

func (e *events) reach(context.Context, int64) (bool, error) { return false, nil }

// follow implements [follower]: it subscribes to the source's keyspace events, again after each error, until the import
// ends.
func (e *events) follow(ctx context.Context) error {
	if err := e.run.insist(ctx, func() error { return e.checkSetting(ctx) }); err != nil {
		return err
	}
	for {
		err := e.subscribe(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := e.run.failed(err); err != nil {
			return err
		}
		if err := sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// checkSetting returns an error if the source does not send what is needed.
func (e *events) checkSetting(ctx context.Context) error {
	conn, err := e.master.dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	reply, err := conn.Do(ctx, "CONFIG", "GET", "notify-keyspace-events")
	var refused *client.ReplyError
	if errors.As(err, &refused) || err == nil && len(reply.Elems) < 2 {
		e.run.config.OnNote(
			"whether the source sends keyspace events cannot be seen: notify-keyspace-events must have KA")
		return nil
	}
	if err != nil {
		return err
	}
	if now := reply.Elems[1].Text(); !sendsAll(now) {
		return lasting("%s does not send the events by which changes are followed: set notify-keyspace-events to "+
			"KA%s, for example by CONFIG SET", e.master.Addr, strings.Trim(now, "KA"+eventClasses))
	}
	return nil
}

// sendsAll reports whether a value of notify-keyspace-events covers all changes of keys.
func sendsAll(setting string) bool {
	if !strings.Contains(setting, "K") {
		return false
	}
	for _, class := range eventClasses {
		if !strings.ContainsRune(setting, class) && !strings.Contains(setting, allEvents) {
			return false
		}
	}
	return true
}

// subscribe receives events until the connection breaks.
func (e *events) subscribe(ctx context.Context) error {
	defer e.use(nil)
	return e.master.listen(ctx, "PSUBSCRIBE", eventsPattern, func(conn net.Conn, reply resp.Value) error {
		return e.receive(ctx, conn, reply)
	})
}

// listen subscribes, and calls receive with each reply and message until that or the connection fails.
func (s *Source) listen(ctx context.Context, command, channel string, receive func(net.Conn, resp.Value) error) error {
	conn, err := s.dialPlain(ctx)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	defer func() { _ = conn.Close() }()
	var words []byte
	if s.Password != "" {
		words = resp.AppendCommandStrings(nil, s.signIn()...)
	}
	words = resp.AppendCommandStrings(words, command, channel)
	if _, err := conn.Write(words); err != nil {
		return err
	}
	parser := resp.NewReplyParser(resp.DefaultReplyLimits())
	for {
		reply, err := parser.Next()
		if errors.Is(err, resp.ErrIncomplete) {
			if err := conn.SetReadDeadline(clock.Wall().Add(silence)); err != nil {
				return err
			}
			n, err := conn.Read(parser.Space(1 << 10))
			parser.Commit(n)
			if err != nil {
				return fmt.Errorf("receive events of the source: %w", err)
			}
			continue
		}
		if err != nil {
			return err
		}
		if reply.Kind == resp.KindError {
			return replyError(string(reply.Bytes))
		}
		if err := receive(conn, reply); err != nil {
			return err
		}
	}
}

// receive handles a message, or the reply to a command.
func (e *events) receive(ctx context.Context, conn net.Conn, reply resp.Value) error {
	if len(reply.Elems) == 0 {
		return nil
	}
	switch string(reply.Elems[0].Bytes) {
	case "psubscribe":
		e.use(conn)
		select {
		case <-e.begun:
			e.run.beginAnew("events of the source were missed")
		default:
			close(e.begun)
		}
	case "pong":
		n, _ := strconv.ParseInt(string(reply.Elems[1].Bytes), 10, 64)
		e.mu.Lock()
		defer e.mu.Unlock()
		e.mu.echoed = n
		e.wake()
	case "pmessage":
		channel := strings.TrimPrefix(string(reply.Elems[2].Bytes), keyspacePrefix)
		digits, key, _ := strings.Cut(channel, "__:")
		database, err := strconv.Atoi(digits)
		if err != nil || !e.run.config.Source.takes(database) {
			return nil
		}
		return e.run.queue.add(ctx, Key{database, key}, taskChanged)
	}
	return nil
}

// use sets the connection for PING.
func (e *events) use(conn net.Conn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.conn = conn
	e.wake()
}

// wake needs the lock. It wakes catchUp.
func (e *events) wake() {
	if e.mu.moved != nil {
		close(e.mu.moved)
		e.mu.moved = nil
	}
}

// catchUp implements [follower]. The answer to a PING comes behind all events that the source had sent before.
func (e *events) catchUp(ctx context.Context) error {
	if err := e.look(ctx); err != nil {
		return err
	}
	e.mu.Lock()
	e.mu.asked++
	conn, asked := e.mu.conn, e.mu.asked
	e.mu.Unlock()
	if conn == nil {
		return errUnsubscribed
	}
	if _, err := conn.Write(resp.AppendCommandStrings(nil, "PING", strconv.FormatInt(asked, 10))); err != nil {
		return err
	}
	for {
		moved, err := e.waitFor(conn, asked)
		if moved == nil {
			return err
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

var errUnsubscribed = errors.New("the subscription to the source's events is broken")

// waitFor returns nil once the PING with a number was answered. Until then it returns a channel that closes when it is
// to be called again.
func (e *events) waitFor(conn net.Conn, asked int64) (<-chan struct{}, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.mu.echoed >= asked:
		return nil, nil
	case e.mu.conn != conn:
		return nil, errUnsubscribed
	}
	if e.mu.moved == nil {
		e.mu.moved = make(chan struct{})
	}
	return e.mu.moved, nil
}

// look checks that the master is one still, and lets everything be copied again after a command that empties or swaps
// databases.
func (e *events) look(ctx context.Context) error {
	conn, err := e.master.dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	reply, err := conn.Do(ctx, "INFO", "replication")
	if err != nil {
		return err
	}
	if err := parseInfo(reply.Text()).checkMaster(); err != nil {
		return err
	}
	if reply, err = conn.Do(ctx, "INFO", "commandstats"); err != nil {
		return err
	}
	calls := int64(0)
	stats := parseInfo(reply.Text())
	for _, name := range []string{"flushall", "flushdb", "swapdb"} {
		count, _, _ := strings.Cut(strings.TrimPrefix(stats["cmdstat_"+name], "calls="), ",")
		n, _ := strconv.ParseInt(count, 10, 64)
		calls += n
	}
	if e.flushes >= 0 && calls != e.flushes {
		if err := e.run.changedWhole(ctx, []int{AllDatabases}); err != nil {
			return err
		}
	}
	e.flushes = calls
	return nil
}
