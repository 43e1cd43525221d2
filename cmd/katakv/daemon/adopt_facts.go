package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/ops/redisfiles"
	"github.com/katakv/katakv/internal/store/datadir"
)

// stopNote is what `katakv redis-server` adds to the record of a stop.
type stopNote struct {
	// Saved says that Redis's files have all data.
	Saved bool `json:"saved"`
	// Record repeats the file ADOPTED, which a copy of the running node overwrites when it is unpacked.
	Record redisfiles.Record `json:"record"`
}

// redisData has Redis's open files, which a start compares with KataKV's data.
type redisData struct {
	// files are those to load. beside is the RDB file if Redis would load the AOF instead, and otherwise empty.
	files, beside *redisfiles.Set
	settings      redisfiles.Settings
	// dataPath is for messages: the process may change its working directory when it drops its privileges.
	dataPath string
}

// openRedisData opens the RDB or AOF files that Redis would load with a configuration.
func openRedisData(settings redisfiles.Settings, dataPath string) (*redisData, error) {
	files, err := redisfiles.Choose(settings)
	if err != nil {
		return nil, fmt.Errorf("open Redis's data: %w. Repair Redis's files, or move them away to start without "+
			"them: KataKV's own data does not need them", err)
	}
	d := &redisData{files: files, beside: &redisfiles.Set{}, settings: settings, dataPath: dataPath}
	if settings.AppendOnly {
		settings.AppendOnly = false
		if beside, err := redisfiles.Choose(settings); err == nil { // Redis would not notice an error either
			d.beside = beside
		}
	}
	return d, nil
}

func (d *redisData) close() {
	d.files.Close()
	d.beside.Close()
}

// paths returns [redisfiles.Record.Watched] for this start.
func (d *redisData) paths() []string {
	paths := []string{d.relative(d.settings.RDBPath())}
	if d.settings.AppendOnly {
		paths = append(paths, d.relative(d.settings.ManifestPath()))
	}
	return paths
}

func (d *redisData) relative(path string) string {
	data, _ := filepath.Abs(d.dataPath) // after an error the path matches nothing, and the start asks
	relative, _ := filepath.Rel(data, path)
	return relative
}

// gather collects the facts that decide whether Redis's data files are loaded: the state of the data directory, the
// files that earlier starts have loaded, declined or written, the operator's choice, and the hashes of the current
// files. It writes nothing.
func (d *redisData) gather(ctx context.Context, cfg *Config, logger *slog.Logger) (f *adoptionFacts, err error) {
	data := cfg.Data
	f = &adoptionFacts{
		files: make([]redisfiles.Fingerprint, len(d.files.Files)), incomplete: d.files.Missing != nil,
		choice: os.Getenv(config.EnvName(AdoptVariable)), dir: d.settings.Dir, data: d.dataPath,
	}
	if f.state, err = datadir.PeekAdoption(data); err != nil {
		return nil, err
	}
	if f.record, err = redisfiles.ParseRecord(f.state.Record); err != nil {
		logger.Warn("the file ADOPTED is damaged, so all files of Redis count as new", "error", err)
		f.record = redisfiles.Record{}
	}
	// A note from before the last snapshot came with a part of a copy, and says nothing about the present data.
	var note stopNote
	if json.Unmarshal([]byte(f.state.StopNote), &note) == nil && note.Record.Sequence >= f.record.Sequence {
		f.unpacked = f.state.Unpacked && note.Record.String() == f.record.String()
		f.saved, f.record = note.Saved, note.Record
	}
	id, m, _ := datadir.Peek(data) // the node reports errors
	f.clustered, f.generation = m != nil && len(m.Others(id.Node)) > 0, fmt.Sprint(id.Cluster)
	if f.unidentified = id.Cluster == 0; f.unidentified {
		f.generation = datadir.Refusal(data)
	}
	paths := d.paths()
	f.watched = slices.Contains(f.record.Watched, paths[len(paths)-1])
	if cfg.Listed() && !f.state.HasData {
		// Redis would ignore an RDB file for the missing AOF, and so an empty cluster would form beside its backup.
		if len(d.files.Files) == 0 && !f.incomplete && len(d.beside.Files) > 0 {
			d.files, d.beside, f.files = d.beside, d.files, make([]redisfiles.Fingerprint, 1)
		}
		f.snapshotOf = d.files.SnapshotOf()
	}
	if f.needsHashes() {
		if f.files, err = d.files.Fingerprints(ctx, f.record.All()); err != nil {
			return nil, err
		}
	}
	beside, err := d.beside.Fingerprints(ctx, f.record.All())
	if err != nil {
		return nil, err
	}
	beside = f.record.Unknown(beside)
	if f.restoresRDB(beside, slices.Contains(f.record.Watched, paths[0])) {
		d.files, d.beside, f.files, f.incomplete, f.watched = d.beside, d.files, beside, false, true
	} else {
		f.beside = beside
	}
	return f, nil
}

// restoresRDB reports whether the user has put an RDB file beside an AOF that has not changed. Redis would ignore that
// file, and silently restore nothing. A Redis that has run here writes one too, but it adds an empty file to the AOF.
func (f *adoptionFacts) restoresRDB(unknown []redisfiles.Fingerprint, watched bool) bool {
	changed := len(f.record.Unknown(f.files)) > 0 ||
		slices.ContainsFunc(f.files, func(file redisfiles.Fingerprint) bool { return file.Size == 0 })
	return f.state.HasData && watched && !changed && len(redisfiles.Except(unknown, f.record.Ignored)) > 0
}

// warnOfIgnored warns of data files that Redis would skip, because the operator may expect their data.
func (d *redisData) warnOfIgnored(f *adoptionFacts, logger *slog.Logger) {
	if d.beside.AOF { // the RDB file is restored
		return
	}
	for _, ignored := range d.files.Ignored {
		if ignored.Path != d.settings.RDBPath() || len(redisfiles.Except(f.beside, f.files)) > 0 {
			logger.Warn("Redis would not load this file, so KataKV ignores it too", "path", ignored.Path,
				"reason", ignored.Reason)
		}
	}
	if len(f.beside) > 0 && len(f.files) == 0 {
		logger.Warn("there is an RDB file but no AOF: to load that file, start once with appendonly no")
	}
}
