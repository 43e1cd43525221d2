package server

import (
	"net"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
)

// warningInterval limits the warnings about commands that a script or a replica may repeat every second.
const warningInterval = time.Minute

// warnRarely logs a warning, unless the port has logged the same one within warningInterval.
func (r *request) warnRarely(message string) {
	now := clock.Monotonic()
	if last, found := r.server.warned.Load(message); !found || now-last.(time.Duration) >= warningInterval {
		r.server.warned.Store(message, now)
		r.server.config.Logger.Warn(message, "client", r.link.net.RemoteAddr().String())
	}
}

// savers returns nil unless the node runs as `katakv redis-server`.
func (s *Server) savers() *bgsave.Cluster {
	if d := s.config.Directives; d != nil {
		return d.Savers
	}
	return nil
}

// noSnapshots ends the error of SAVE and LASTSAVE under `katakv serve`. A success would make a script copy no file, or
// an old one.
const noSnapshots = " is not supported: every acknowledged write is on disk already, and only `katakv redis-server` " +
	"writes Redis's files; for a copy of the data use `katakv backup` or `redis-cli --rdb`"

// save is SAVE. Only this client waits for the snapshots.
func (r *request) save() {
	savers := r.server.savers()
	if savers == nil {
		r.Fail("SAVE" + noSnapshots)
		return
	}
	err := savers.Save(r.server.ctx)
	if err != nil {
		r.Fail("the snapshot failed: " + err.Error())
		return
	}
	r.OK()
}

// lastSave is LASTSAVE.
func (r *request) lastSave() {
	savers := r.server.savers()
	if savers == nil {
		r.Fail("LASTSAVE" + noSnapshots)
		return
	}
	r.W.Int(savers.Status(r.server.ctx).Saved.Unix())
}

// backgroundSave is BGSAVE [SCHEDULE]. It is always scheduled if it cannot begin at once.
func (r *request) backgroundSave() {
	if len(r.Args) > 2 || len(r.Args) == 2 && !control.EqualFold(r.Args[1], "schedule") {
		r.Fail("syntax error")
		return
	}
	r.startSnapshot(false, "Background saving")
}

// rewriteAOF is BGREWRITEAOF.
func (r *request) rewriteAOF() { r.startSnapshot(true, "Background append only file rewriting") }

func (r *request) startSnapshot(rewrite bool, subject string) {
	switch waits, err := r.server.savers().Background(r.server.ctx, rewrite); {
	case err != nil:
		r.Error(err)
	case waits || r.InExec:
		r.W.SimpleString(subject + " scheduled")
	default:
		r.W.SimpleString(subject + " started")
	}
}

// shutdown is SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [ABORT]. As in Redis, the connection stays open without a reply
// until the process exits, so a script can copy the final snapshot when redis-cli returns.
func (r *request) shutdown() {
	how, choices := bgsave.SaveIfEnabled, map[string]bgsave.Shutdown{"save": bgsave.ForceSave, "nosave": bgsave.NoSave}
	for _, arg := range r.Args[1:] {
		option := strings.ToLower(string(arg))
		switch choice, chooses := choices[option]; {
		case chooses && (how == bgsave.SaveIfEnabled || how == choice):
			how = choice
		case option == "now", option == "force":
		case option == "abort":
			r.Fail("No shutdown in progress.")
			return
		default:
			r.Fail("syntax error")
			return
		}
	}
	r.server.config.Directives.Shutdown(how, r.takeSocket())
	r.link.givenAway = true
}

// takeSocket sends the replies so far, and ends the Redis protocol on the connection. The caller may then use its
// socket.
func (r *request) takeSocket() net.Conn {
	r.sendWritten()
	r.link.turn.End() // the caller may keep the socket for ever
	r.sequencer.End()
	r.push.Close(lingerTimeout)
	_ = r.link.net.SetDeadline(time.Time{}) // if it fails, so does the next read or write
	return r.link.net.Conn.Conn
}
