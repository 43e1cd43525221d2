package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

const (
	// minBackupRate is the lowest rate that a client may ask for. A slower backup would keep an old snapshot of the
	// engine for too long.
	minBackupRate = 1 << 20
	// smallFrameBytes is the limit for frames that count as small: those without a large value.
	smallFrameBytes = 1 << 20
)

// backups serves the routes for backup and restore.
type backups struct {
	backend Backend
	pins    *pinning.Service
	permits chan struct{}
	large   sync.Mutex // held while a large frame is restored
}

func newBackups(backend Backend) *backups {
	return &backups{backend: backend, permits: make(chan struct{}, adminapi.MaxRestores)}
}

// send streams the shards in the format of backup.Send.
func (b *backups) send(w http.ResponseWriter, r *http.Request) {
	sendShards(w, r, minBackupRate, func(shards []katakv.ShardID, rate int, out io.Writer) error {
		return b.backend.Backup(r.Context(), shards, rate, out)
	})
}

// sendShards serves a request for a backup or snapshot stream. It parses the query parameters shards and rate (bytes
// per second, at least minRate, by default the node's own limit), and streams what send writes. Once the stream has
// begun, an error can no longer change the HTTP status, so the connection is aborted instead.
func sendShards(
	w http.ResponseWriter, r *http.Request, minRate int,
	send func(shards []katakv.ShardID, rate int, out io.Writer) error,
) {
	var shards []katakv.ShardID
	for text := range strings.SplitSeq(r.URL.Query().Get("shards"), ",") {
		id, err := strconv.ParseUint(text, 10, 64)
		if err != nil || id == 0 {
			writeCode(w, katakv.CodeInvalid, "the parameter shards is missing or invalid: "+
				"give a list such as ?shards=1,5; /v1/cluster lists the shards")
			return
		}
		shards = append(shards, katakv.ShardID(id))
	}
	rate, err := strconv.Atoi(cmp.Or(r.URL.Query().Get("rate"), strconv.Itoa(math.MaxInt)))
	if err != nil || rate < minRate {
		writeCode(w, katakv.CodeInvalid, fmt.Sprintf("rate must be at least %d bytes per second", minRate))
		return
	}
	if r.Method == http.MethodHead {
		return
	}
	clearDeadlines(w)
	out := &chunkWriter{w: w}
	err = send(shards, rate, out)
	switch {
	case err == nil:
	case out.started:
		panic(http.ErrAbortHandler) // the client notices the missing end
	default:
		writeFailure(w, r, err)
	}
}

// clearDeadlines removes the HTTP server's deadlines from a request whose duration depends on the amount of data. The
// read deadline must be removed too: when it expires, net/http treats the client as disconnected and cancels the
// request.
func clearDeadlines(w http.ResponseWriter) {
	controller := http.NewResponseController(w)
	_ = controller.SetReadDeadline(time.Time{}) // if it fails, the server's deadlines stay
	_ = controller.SetWriteDeadline(time.Time{})
}

// chunkWriter sets a write deadline for each chunk instead of one for the whole response.
type chunkWriter struct {
	w       http.ResponseWriter
	started bool
}

// Write sends and flushes one chunk of a streamed response, and sets the headers before the first. Each chunk gets a
// new write deadline, so a stream may last any time, but a client that stops reading is disconnected.
func (p *chunkWriter) Write(data []byte) (int, error) {
	if !p.started {
		p.started = true
		p.w.Header().Set("Content-Type", "application/octet-stream")
		p.w.Header().Set("Cache-Control", "no-store")
	}
	controller := http.NewResponseController(p.w)
	_ = controller.SetWriteDeadline(clock.Wall().Add(adminapi.BackupStall)) // if it fails, the old deadline stays
	n, err := p.w.Write(data)
	if err == nil {
		err = controller.Flush()
	}
	return n, err
}

const restorePath = "/v1/restore"

// maxBody returns the size limit for the body of an admin request, in bytes. Only restores and the requests of standby
// clusters may exceed maxBodyBytes.
func maxBody(r *http.Request) int64 {
	switch r.URL.Path {
	case restorePath:
		return backup.MaxFrameBytes
	case restoreExtrasPath:
		return maxExtrasBytes
	case standby.ChangesPath, standby.CopyPath, standby.PromotePath:
		return standby.MaxRequestBytes
	}
	return maxBodyBytes
}

// restore serves POST /v1/restore: it writes the keys in one frame of a backup, the request's body, to the cluster. To
// bound memory, only a few frames are restored at a time, and only one large one. All operations are checked against
// the cluster's limits before the first is written.
func (b *backups) restore(w http.ResponseWriter, r *http.Request) (any, error) {
	choice, err := parseChoice(r)
	if err != nil {
		return nil, katakv.Errorf(katakv.CodeInvalid, "%v", err)
	}
	t := b.backend.Topology()
	if t.Map == nil {
		return nil, router.ErrNoCluster
	}
	if r.ContentLength < 0 || r.ContentLength > backup.MaxFrameBytes {
		return nil, katakv.Errorf(katakv.CodeTooLarge, "the body has no Content-Length or is too large: "+
			"send one backup frame per request")
	}
	select {
	case b.permits <- struct{}{}:
		defer func() { <-b.permits }()
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	if r.ContentLength > smallFrameBytes {
		b.large.Lock()
		defer b.large.Unlock()
	}
	// The read deadline starts only now, so that the time spent queued does not count against the client.
	_ = http.NewResponseController(w).SetReadDeadline(clock.Wall().Add(adminapi.BackupStall))
	began := clock.Monotonic()
	frame, err := backup.ReadFrame(r.Body, nil)
	if err != nil {
		return nil, katakv.Errorf(katakv.CodeInvalid, "read a frame of a backup: %v", err)
	}
	clearDeadlines(w)
	operations, written, err := frame.Writes(choice, clock.Wall().UnixMilli())
	if err != nil {
		return nil, katakv.Errorf(katakv.CodeInvalid, "%v", err)
	}
	limits := command.DefaultLimits()
	limits.MaxValueBytes = t.Map.Settings.MaxValueBytes
	user := auth.UserOf(r.Context())
	for i := range operations {
		if err := user.CheckDatabase(operations[i].DB); err != nil {
			return nil, err
		}
		if err := limits.Check(&operations[i]); err != nil {
			return nil, err
		}
	}
	for _, batch := range backup.Batches(operations) {
		// A client that has disconnected may have finished the restore elsewhere. This frame could overwrite newer
		// writes.
		if len(batch) > 0 && abandoned(r.Context(), began) {
			panic(http.ErrAbortHandler)
		}
		if _, err := b.run(r.Context(), batch...); err != nil {
			return nil, err
		}
	}
	return written, nil
}

// abandoned reports whether the client of a restore has disconnected. If this process was paused, the restore may have
// finished through other nodes, and the frame would overwrite newer writes. So a request that has taken long first
// gives net/http time to notice a closed connection.
func abandoned(ctx context.Context, began time.Duration) bool {
	if clock.Monotonic()-began > adminapi.ProbeInterval {
		clock.SleepUnless(ctx.Done(), adminapi.ProbeInterval/4)
	}
	return ctx.Err() != nil
}

// parseChoice parses the query parameters of a restore. With ?from=3&into=5, only the keys of database 3 are restored,
// into database 5. With neither parameter, all databases are restored. slot.Single is the highest database number.
func parseChoice(r *http.Request) (backup.Choice, error) {
	q := r.URL.Query()
	if !q.Has("from") && !q.Has("into") {
		return backup.Choice{}, nil
	}
	from, err1 := strconv.ParseUint(q.Get("from"), 10, 8)
	into, err2 := strconv.ParseUint(q.Get("into"), 10, 8)
	if err1 != nil || err2 != nil || from > slot.Single || into > slot.Single {
		return backup.Choice{}, fmt.Errorf("from and into must be database numbers from 0 to %d", slot.Single)
	}
	return backup.Choice{One: true, From: uint8(from), Into: uint8(into)}, nil
}

// databases serves /v1/databases: it lists the databases that have keys, with their key counts. That includes the plain
// port's separate database 0, whose number is slot.Single.
func (b *backups) databases(w http.ResponseWriter, r *http.Request) (any, error) {
	t := b.backend.Topology()
	if t.Map == nil {
		return nil, router.ErrNoCluster
	}
	clearDeadlines(w)
	var answer adminapi.Databases
	user := auth.UserOf(r.Context())
	seesAll := user.MayRun("info") // INFO keyspace has the same counts
	scope := pinning.Scope{Counted: 1<<(slot.Single+1) - 1}
	err := b.pins.Read(r.Context(), scope, func(s *pinning.Snapshot) *katakv.Error {
		answer.Databases = []adminapi.Database{}
		for database := range uint8(slot.Single + 1) {
			if !seesAll && !user.MayUseDatabase(database) {
				continue
			}
			keys, err := b.count(r.Context(), s.Topology(t), s, database)
			if err != nil {
				return err
			}
			if keys > 0 {
				answer.Databases = append(answer.Databases, adminapi.Database{Number: database, Keys: keys})
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return answer, nil
}

// count returns the number of keys in a database. Database 0 is sharded, so each shard counts its slots; any other
// database lies in a single slot. A shard that was split meanwhile counts only the slots that it still has, so the
// remaining slots are requested again.
func (b *backups) count(
	ctx context.Context, t *router.Topology, snapshot *pinning.Snapshot, database uint8,
) (keys int64, _ *katakv.Error) {
	var ranges []slot.Range
	if database == 0 {
		for i := range t.Map.Shards {
			if slots := t.Map.Shards[i].Slots; slots != nil {
				ranges = append(ranges, *slots)
			}
		}
	} else {
		home := slot.In(database, nil)
		ranges = []slot.Range{{First: home, Last: home}}
	}
	for len(ranges) > 0 {
		calls := make([]router.Call, len(ranges))
		for i := range ranges {
			op := keyspace.CountRange(ranges[i])
			op.DB = database
			calls[i].Operation = snapshot.Reading(op)
		}
		b.backend.Run(ctx, router.Batch{Mode: router.Forward, Calls: calls})
		var left []slot.Range
		for i := range calls {
			if err := calls[i].Reply.Err; err != nil {
				return 0, err
			}
			page, err := keyspace.DecodeKeyPage(&calls[i].Reply)
			if err != nil {
				return 0, katakv.Errorf(katakv.CodeInternal, "%v", err)
			}
			keys += page.Count
			if page.Next <= uint64(ranges[i].Last) {
				left = append(left, slot.Range{First: katakv.Slot(page.Next), Last: ranges[i].Last})
			}
		}
		ranges = left
	}
	return keys, nil
}
