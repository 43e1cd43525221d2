package keycopy

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/ops/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
)

const (
	// eventsPattern is for the channels that have a message for each event of a key, and keyspacePrefix begins them.
	eventsPattern  = keyspacePrefix + "*__:*"
	keyspacePrefix = "__keyspace@"
	// eventClasses are the letters of notify-keyspace-events for all changes, and allEvents stands for them and more.
	eventClasses, allEvents = "g$lshzxet", "A"
	// moduleEvents is the letter for changes of JSON documents.
	moduleEvents = "d"
)

// events follows the keyspace events of a master. They are not sent again: after each broken connection all keys are
// copied again. There is none for a database that is emptied or swapped, but the master counts these commands.
type events struct {
	noChanges  // events have no positions
	run        *run
	master     *master
	subscribed bool          // there was a subscription before; belongs to follow
	moved      chan struct{} // wakes catchUp, which only the holder of run.settling calls
	flushes    int64         // how often databases were emptied or swapped; belongs to who holds run.settling

	mu struct {
		sync.Mutex
		conn   net.Conn // nil while there is none
		asked  int64    // number of the latest PING
		echoed int64    // number of the latest PING that was answered
	}
}

func newEvents(r *run, m *master) *events {
	return &events{run: r, master: m, moved: make(chan struct{}, 1), flushes: -1}
}

// follow implements [follower]: it subscribes to the source's keyspace events, again after each error, until the import
// ends.
func (e *events) follow(ctx context.Context, started func()) error {
	if err := e.run.insist(ctx, func() error { return e.checkSetting(ctx) }); err != nil {
		return err
	}
	for {
		err := e.master.Listen(ctx, "PSUBSCRIBE", eventsPattern, func(conn net.Conn, reply resp.Value) error {
			return e.receive(ctx, conn, reply, started)
		})
		e.use(nil)
		if err := e.run.awaitRetry(ctx, err, time.Second); err != nil {
			return err
		}
	}
}

// checkSetting returns an error if the source does not send what is needed.
func (e *events) checkSetting(ctx context.Context) error {
	conn, err := e.master.Dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	reply, err := conn.Do(ctx, "CONFIG", "GET", "notify-keyspace-events")
	if remote.IsReply(err) || err == nil && len(reply.Elems) < 2 {
		e.run.config.OnNote(
			"cannot read the source's notify-keyspace-events: make sure that it includes KA")
		return nil
	}
	if err != nil {
		return err
	}
	if now := reply.Elems[1].Text(); !sendsAll(now) {
		return remote.Permanentf("%s does not send the required keyspace notifications: set notify-keyspace-events "+
			"to KA%s, for example with CONFIG SET", e.master.Addr, strings.Trim(now, "KA"+eventClasses))
	}
	if strings.ContainsAny(reply.Elems[1].Text(), allEvents+moduleEvents) {
		return nil
	}
	e.run.lacksModuleEvents.Store(true)
	if probe, _ := conn.Do(ctx, dump.DocumentProbe...); !dump.LacksDocuments(probe) {
		e.run.config.OnNote(errNoModuleEvents.Error())
	}
	return nil
}

// errNoModuleEvents is only a warning as long as no document is found.
var errNoModuleEvents = remote.Permanentf("the source sends no keyspace notifications for JSON documents, so their " +
	"changes would be lost: add A to its notify-keyspace-events")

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

// receive handles a message, or the reply to a command.
func (e *events) receive(ctx context.Context, conn net.Conn, reply resp.Value, started func()) error {
	if len(reply.Elems) == 0 {
		return nil
	}
	switch string(reply.Elems[0].Bytes) {
	case "psubscribe":
		e.use(conn)
		if e.subscribed {
			e.run.beginAnew("events of the source were missed")
		}
		e.subscribed = true
		started()
	case "pong":
		n, _ := strconv.ParseInt(string(reply.Elems[1].Bytes), 10, 64)
		e.mu.Lock()
		defer e.mu.Unlock()
		e.mu.echoed = n
		signal(e.moved)
	case "pmessage":
		channel := strings.TrimPrefix(string(reply.Elems[2].Bytes), keyspacePrefix)
		digits, key, _ := strings.Cut(channel, "__:")
		database, err := strconv.Atoi(digits)
		if err != nil || !e.run.config.Source.Includes(database) {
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
	signal(e.moved)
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
		e.mu.Lock()
		answered, broken := e.mu.echoed >= asked, e.mu.conn != conn
		e.mu.Unlock()
		switch {
		case answered:
			return nil
		case broken:
			return errUnsubscribed
		}
		select {
		case <-e.moved:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

var errUnsubscribed = errors.New("the subscription to the source's events is broken")

// look checks that the master is one still, and lets everything be copied again after a command that empties or swaps
// databases.
func (e *events) look(ctx context.Context) error {
	conn, err := e.master.Dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	reply, err := conn.Do(ctx, "INFO", "replication")
	if err != nil {
		return err
	}
	if err := checkMaster(remote.ParseInfo(reply.Text())); err != nil {
		return err
	}
	if reply, err = conn.Do(ctx, "INFO", "commandstats"); err != nil {
		return err
	}
	stats := remote.ParseInfo(reply.Text())
	calls := stats.Calls("flushall") + stats.Calls("flushdb") + stats.Calls("swapdb")
	if e.flushes >= 0 && calls != e.flushes {
		if err := e.run.changedWhole(ctx, []int{remote.AllDatabases}); err != nil {
			return err
		}
	}
	e.flushes = calls
	return nil
}
