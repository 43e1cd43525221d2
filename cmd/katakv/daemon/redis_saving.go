package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/disk"
)

// farewellTimeout is how long the client of a SHUTDOWN may take to accept an error.
const farewellTimeout = time.Second

// shutdownRequests collects the SHUTDOWN commands of clients.
type shutdownRequests struct {
	stop func()

	mu      sync.Mutex
	how     bgsave.Shutdown
	clients []net.Conn
}

// add implements [server.Directives.Shutdown]. If clients disagree, the first one decides.
func (s *shutdownRequests) add(how bgsave.Shutdown, client net.Conn) {
	s.mu.Lock()
	if s.clients = append(s.clients, client); len(s.clients) == 1 {
		s.how = how
	}
	s.mu.Unlock()
	s.stop()
}

func (s *shutdownRequests) read() (bgsave.Shutdown, []net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.how, s.clients
}

// rdbWriter implements [mode].
func (r *redisServer) rdbWriter(n *node.Node) rdbWriter {
	return rdbWriter{node: n, cfg: r.cfg, valkey: r.found.record.Valkey || r.cfg.AsValkey, saver: r.saver}
}

// answerPeers implements [mode].
func (r *redisServer) answerPeers(n *node.Node) {
	r.members.node = n
	answerSavingQueries(n, r.directives.Savers.Answer)
}

// beginServing starts the snapshots.
func (r *redisServer) beginServing(ctx context.Context, n *node.Node) {
	mode := fs.FileMode(0o666)
	if r.cfg.InRedisImage {
		mode = 0o600 // the umask of the official images
	}
	r.host = &snapshotHost{rdbWriter: r.rdbWriter(n), logger: r.logger, Publisher: &redisfiles.Publisher{
		Settings: r.cfg.Redis.Files(), Record: r.found.record, Replaceable: r.found.replaceable, Mode: mode,
		SaveRecord: func(record redisfiles.Record) error {
			if err := datadir.SetAdoptionRecord(r.cfg.Data, record.String()); err != nil {
				return err
			}
			return datadir.MarkRun(r.cfg.Data)
		},
		OnKept:      func(kept redisfiles.Kept) { r.logKept(kept, n.Topology().Map) },
		HasNeighbor: r.cfg.DataOwner.IsFurther(),
	}}
	r.host.written, r.host.savers = new(atomic.Int64), r.directives.Savers
	r.host.Discard(nil)
	err := r.host.Guard()
	if err != nil {
		r.logger.Warn("after a crash, nothing keeps Redis from starting here without the latest writes", "error", err)
	}
	// The writes that the node replays from its log are no changes, so they must be counted before the saver starts.
	current, saved := r.found.current, clock.Wall()
	trusted := (current.RDB || current.AOF) && len(n.Topology().Map.Nodes) == 1
	if trusted {
		_, err = n.Backups.HasKeys(ctx)
		trusted = err == nil
	}
	if !trusted {
		current = redisfiles.Selection{}
	}
	if written := r.found.written; !current.RDB && !written.IsZero() && written.Before(saved) {
		saved = written
	}
	r.saver.Start(r.host, n.Doze, saved, current)
}

// logKept says where files were kept before a snapshot replaced them, and how to load them.
func (r *redisServer) logKept(kept redisfiles.Kept, m *placement.Map) {
	details := []any{"keptAs", kept.Location(r.cfg.Redis.Dir)}
	if len(m.Nodes) == 1 && kept.Files != nil {
		details = append(details, "toLoadIt", assignment(replaceChoice(fmt.Sprint(m.Cluster), kept.Files)))
	}
	if kept.Expendable {
		r.logger.Info("a snapshot replaces an older one that may be wanted, so that is kept for a while", details...)
		return
	}
	r.logger.Warn("a snapshot replaces a file that this node did not put there, so that is kept: delete it when you "+
		"no longer need it", details...)
}

// endServing takes the final snapshot, unless the node has failed, and returns the note for the record of the stop.
func (r *redisServer) endServing(n *node.Node, failed bool) string {
	saver := r.saver
	if failed {
		r.logger.Warn("the node has failed, so Redis's files may be outdated", "saved", saver.Status().Saved)
		return ""
	}
	how, clients := r.shutdown.read()
	var current bool
	var err error
	if len(n.Topology().Map.Nodes) > 1 {
		err = r.saveAsMember(n, how)
	} else {
		current, err = saver.Stop(how)
	}
	for _, client := range clients {
		if err != nil { // the script that has asked must not copy the files
			_ = client.SetWriteDeadline(clock.Wall().Add(farewellTimeout))
			_, _ = fmt.Fprintf(client, "-ERR the server stops, but its final snapshot failed: %s\r\n",
				strings.Join(strings.Fields(err.Error()), " "))
		}
	}
	// A standby goes on receiving writes, and would stop being one by a restore.
	current = current && n.Topology().Map.Settings.Follow == ""
	rdb, _ := disk.ReadInode(r.host.Settings.RDBPath()) // there may be none
	// Strings, numbers and times always encode.
	note, _ := json.Marshal(stopNote{Saved: current, Record: r.host.Record, RDB: rdb, Time: clock.Wall()})
	return string(note)
}
