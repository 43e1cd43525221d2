package keycopy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/datatype/stream"
)

const (
	// ackInterval is that of Redis's replicas. A master drops a replica from which it hears nothing for a minute.
	ackInterval = time.Second
	// maxResets is how many times in a row the source may answer PSYNC with a full resync.
	maxResets = 10
)

// Position is a place in the changes of a source.
type Position struct {
	// History names the source's changes, and Offset counts their bytes. History is "" at the beginning.
	History string `json:"history,omitempty"`
	Offset  int64  `json:"offset,omitempty"`
	// Database is the one that is selected there.
	Database int `json:"database,omitempty"`
}

// replica is the [changeSource] that attaches to a Redis master as a replica, by PSYNC. It needs no RDB transfer: as
// soon as the master has announced the offset of a full resync, it reconnects and requests the changes after that
// offset. The first such exchange costs the source a fork, as a new replica does.
type replica struct {
	run     *run
	master  *master
	resets  int
	lookups *remote.Conn // asks for the keys of unknown commands

	abortFailed sync.Once

	mu struct {
		sync.Mutex
		position Position
		acked    int64
		stopping bool          // the master is shutting down
		moved    chan struct{} // closed when the position changes; nil if nobody waits for that
	}
}

func newReplica(r *run, m *master, from Position) *replica {
	f := &replica{run: r, master: m}
	f.mu.position = from
	f.mu.acked = from.Offset
	return f
}

func (f *replica) position() Position {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.position
}

// move sets the replication position, and wakes the goroutines that wait in reach.
func (f *replica) move(to Position) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.position = to
	if f.mu.moved != nil {
		close(f.mu.moved)
		f.mu.moved = nil
	}
}

// follow implements [changeSource]: it receives the source's changes as a replica would, and connects again after each
// error, until the import ends.
func (f *replica) follow(ctx context.Context, started func()) error {
	defer func() {
		if f.lookups != nil {
			_ = f.lookups.Close()
		}
	}()
	for pause := reconnectBackoff.First; ; pause = reconnectBackoff.Next(pause) {
		before := f.position()
		err := f.connect(ctx, started)
		if f.position() != before {
			pause = reconnectBackoff.First
		}
		if err := f.run.awaitRetry(ctx, err, pause); err != nil {
			return err
		}
	}
}

// connect replicates from the source master over one connection, until that fails. It sends PSYNC with the current
// position. On +CONTINUE it calls started, and queues the replicated changes while another goroutine acknowledges
// offsets. On +FULLRESYNC it adopts the announced position and returns nil, so that the caller reconnects from there
// without downloading the RDB file.
func (f *replica) connect(ctx context.Context, started func()) error {
	conn, err := f.master.DialStream(ctx)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	defer func() { _ = conn.Close() }()
	in := bufio.NewReaderSize(conn, 64<<10)
	from := f.position()
	reply, err := f.handshake(conn, in, from)
	if err != nil {
		return err
	}
	words := strings.Fields(reply)
	switch {
	case words[0] == "+CONTINUE" && from.History != "":
		if len(words) > 1 { // the replication id, which is new if the source was promoted meanwhile
			from.History = words[1]
			f.move(from)
		}
	case words[0] == "+FULLRESYNC" && len(words) == 3:
		return f.reset(ctx, words[1], words[2], from)
	case words[0] == "-LOADING", words[0] == "-BUSY", words[0] == "-NOMASTERLINK":
		return fmt.Errorf("replicate from the source: %s", reply)
	default:
		return remote.Permanentf("the source rejected PSYNC (%w): import with --events",
			remote.ParseError(reply))
	}
	f.resets = 0
	f.run.succeeded()
	started()
	ackCtx, stop := context.WithCancel(ctx)
	var group sync.WaitGroup
	defer group.Wait()
	defer stop()
	group.Go(func() { f.acknowledge(ackCtx, conn) })
	return f.read(ctx, &commandReader{in: in, offset: from.Offset})
}

// reset handles +FULLRESYNC: it adopts the replication id and offset that the master announces. If there was a position
// before (from), changes were missed, and all keys are copied again. The position is set last: a state that is saved
// meanwhile must not have the new position without the jobs for the new copy.
func (f *replica) reset(ctx context.Context, history, offset string, from Position) error {
	if f.resets++; f.resets > maxResets {
		return remote.Permanentf("the source overwrites its replication backlog before replication can start: " +
			"increase repl-backlog-size")
	}
	var at int64
	if _, err := fmt.Sscan(offset, &at); err != nil {
		return fmt.Errorf("invalid offset in the source's reply to PSYNC: %q", offset)
	}
	if from.History != "" {
		f.run.recopyAll("the source's replication backlog no longer has the changes to resume from")
		if err := f.run.rereadReplayed(ctx, f.run.config.Source.Databases()...); err != nil {
			return err
		}
	}
	f.move(Position{History: history, Offset: at})
	// The master gets acknowledgements only for the old position for now, or for 0 under a new replication id.
	f.finished(from)
	return nil
}

// handshake performs the replication handshake with a Redis master: AUTH, REPLCONF and PSYNC. It requests the changes
// after from, or a full resync if from is empty. It returns the first line of the reply to PSYNC.
func (f *replica) handshake(conn io.Writer, in *bufio.Reader, from Position) (string, error) {
	ask := func(words ...string) (string, error) {
		if _, err := conn.Write(resp.AppendCommandStrings(nil, words...)); err != nil {
			return "", err
		}
		for { // empty lines keep the connection alive
			line, err := in.ReadString('\n')
			if line = strings.TrimSpace(line); err != nil || line != "" {
				return line, err
			}
		}
	}
	source := &f.master.Server
	if source.Password != "" {
		reply, err := ask(source.AuthCommand()...)
		if err == nil && !strings.HasPrefix(reply, "+") {
			err = remote.ParseError(reply)
		}
		if err != nil {
			return "", fmt.Errorf("authenticate to the source for replication: %w", err)
		}
	}
	// The replies are ignored, since old versions do not know these options. Port 0 distinguishes the import from real
	// replicas in the master's INFO.
	for _, words := range [][]string{{"listening-port", "0"}, {"capa", "eof", "capa", "psync2"}} {
		if _, err := ask(append([]string{"REPLCONF"}, words...)...); err != nil {
			return "", err
		}
	}
	history, offset := "?", "-1"
	if from.History != "" {
		history, offset = from.History, fmt.Sprint(from.Offset+1) // PSYNC names the first byte that is missing
	}
	return ask("PSYNC", history, offset)
}

// acknowledge sends REPLCONF ACK to the source master regularly, with the offset up to which the target has all
// changes. So a client's WAIT at the source counts the import as a replica only for writes that the target has.
//
// It reports one byte less, because FAILOVER elects any replica whose offset equals the master's. WAIT still succeeds:
// its request for acknowledgements advances the offset. Only a master that is shutting down, and waits for equal
// offsets, gets the exact one.
func (f *replica) acknowledge(ctx context.Context, conn io.Writer) {
	for {
		f.mu.Lock()
		acked := f.mu.acked
		if !f.mu.stopping {
			acked = max(acked-1, 0)
		}
		f.mu.Unlock()
		if _, err := conn.Write(resp.AppendCommandStrings(nil, "REPLCONF", "ACK", fmt.Sprint(acked))); err != nil {
			return // the reader fails as well
		}
		if clock.Sleep(ctx, ackInterval) != nil {
			return
		}
	}
}

// read consumes a Redis replication stream until it fails. For each command it queues the changed keys, with the
// command itself if that can be replayed, or schedules a new copy of flushed databases. It advances the position only
// after that, so that a resumed import misses no change.
func (f *replica) read(ctx context.Context, commands *commandReader) error {
	at := f.position()
	for {
		args, err := commands.next()
		if err != nil {
			return fmt.Errorf("replicate from the source: %w", err)
		}
		if len(args) > 0 {
			e := effectOf(at.Database, args)
			if e.script {
				return errScript
			}
			if e.unknown {
				if e.keys, err = f.lookUp(ctx, at.Database, args); err != nil {
					return err // the position has not advanced, so the next connection receives the command again
				}
			}
			var kept *change
			if e.executable {
				kept = &change{commands: stream.Replayed(args), history: at.History, offset: commands.offset}
			}
			for _, key := range e.keys {
				if !f.run.config.Source.Includes(key.Database) {
					continue
				}
				if err := f.run.queue.addChange(ctx, key, kept); err != nil {
					return err
				}
			}
			if len(e.databases) > 0 {
				if err := f.run.recopyDatabases(ctx, e.databases); err != nil {
					return err
				}
			}
			at.Database = e.selected
		}
		at.Offset = commands.offset
		f.move(at)
	}
}

// lookUp finds the keys of a replicated command that KataKV does not know, such as a module's, by COMMAND GETKEYS at
// the source. It uses a separate connection, because the replication stream carries no replies.
func (f *replica) lookUp(ctx context.Context, database int, args [][]byte) ([]Key, error) {
	if f.lookups == nil || f.lookups.Err() != nil {
		conn, err := f.master.Dial(ctx)
		if err != nil {
			return nil, err
		}
		f.lookups = conn
	}
	reply, err := f.lookups.Do(ctx, dump.AppendWords([]any{"COMMAND", "GETKEYS"}, args)...)
	if remote.IsReply(err) { // most likely the command has no keys
		return nil, nil
	}
	var keys []Key
	for _, key := range reply.Elems {
		keys = append(keys, Key{database, string(key.Bytes)})
	}
	return keys, err
}

// catchUp implements [changeSource]: it reads the master's current replication offset, and waits until all changes up
// to it are queued. If the replication id changes meanwhile, that offset is meaningless, and it starts over.
func (f *replica) catchUp(ctx context.Context) error {
	conn, err := f.master.Dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	for {
		info, err := conn.ReadInfo(ctx)
		if err != nil {
			return err
		}
		if err := checkMaster(info); err != nil {
			return err
		}
		f.unblockMaster(ctx, conn, info)
		reached, err := f.reach(ctx, info.Number("master_repl_offset"))
		if reached || err != nil {
			return err
		}
	}
}

// unblockMaster keeps a Redis master from pausing its writers indefinitely because of this import, which acknowledges
// one byte less than it has so that FAILOVER never elects it. info is the master's INFO. A master that is shutting down
// gets exact acknowledgements from now on. A FAILOVER that has no real replica to wait for is aborted.
func (f *replica) unblockMaster(ctx context.Context, conn *remote.Conn, info remote.Info) {
	f.mu.Lock()
	f.mu.stopping = info["shutdown_in_milliseconds"] != ""
	f.mu.Unlock()
	// No offset below 0 can be acknowledged. A WAIT that times out after 1 ms advances the master's offset, by its
	// request for acknowledgements.
	if info["master_repl_offset"] == "0" {
		_, _ = conn.Do(ctx, "WAIT", absentReplicas, 1)
	}
	if info["master_failover_state"] != "waiting-for-sync" || len(info.Replicas()) > 0 {
		return
	}
	// Without the import, Redis would have rejected this FAILOVER. Now it would wait for ever.
	if _, err := conn.Do(ctx, "FAILOVER", "ABORT"); err != nil {
		f.abortFailed.Do(func() {
			f.run.config.OnNote("the source pauses writes for a FAILOVER, and has no replica: send it FAILOVER ABORT")
		})
		return
	}
	f.run.config.OnNote("a FAILOVER of the source was aborted, since it has no replica besides this import")
}

// reach waits until the master's changes up to a replication offset are queued. It returns false if the replication id
// changes meanwhile, since offsets under another id are not comparable.
func (f *replica) reach(ctx context.Context, offset int64) (bool, error) {
	history := f.position().History
	for {
		f.mu.Lock()
		if f.mu.moved == nil {
			f.mu.moved = make(chan struct{})
		}
		at, moved := f.mu.position, f.mu.moved
		f.mu.Unlock()
		if at.History != history || at.Offset >= offset {
			return at.History == history, nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return false, context.Cause(ctx)
		}
	}
}

// finished implements [changeSource]: it records that the target has all changes up to a position, as the offset to
// acknowledge to the master.
func (f *replica) finished(at Position) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.acked = at.Offset
	if at.History != f.mu.position.History { // an offset under an earlier replication id means nothing now
		f.mu.acked = 0
	}
}
