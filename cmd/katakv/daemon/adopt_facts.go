package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/disk"
)

// stopNote is what `katakv redis-server` adds to the record of a stop.
type stopNote struct {
	// Saved says that the last snapshot has all data.
	Saved bool `json:"saved"`
	// Record repeats the file ADOPTED, which a copy of the running node overwrites when it is unpacked.
	Record redisfiles.Record `json:"record"`
	// RDB is the inode of the RDB file; zero if there is none, and in releases before 0.8.0.
	RDB disk.Inode `json:"rdb,omitzero"`
	// Time is that of the stop, likewise.
	Time time.Time `json:"time,omitzero"`
}

// redisData has Redis's open files, which a start compares with KataKV's data.
type redisData struct {
	// primary are those that Redis would load. beside is the RDB file if that is the AOF, and otherwise empty.
	primary, beside *redisfiles.Set
	// files are those to load, if any: one of the above, or what the operator has chosen.
	files    *redisfiles.Set
	settings redisfiles.Settings
	// dataPath is for messages: the process may change its working directory when it drops its privileges.
	dataPath string
	arrival  datadir.Arrival
}

// openRedisData opens the RDB or AOF files that Redis would load with a configuration.
func openRedisData(settings redisfiles.Settings, dataPath string) (*redisData, error) {
	files, err := redisfiles.Choose(settings)
	if err != nil {
		return nil, fmt.Errorf("open Redis's data: %w. Repair Redis's files, or move them away to start without "+
			"them: KataKV's own data does not need them", err)
	}
	d := &redisData{
		primary: files, beside: &redisfiles.Set{}, files: files, settings: settings, dataPath: dataPath,
		arrival: datadir.ReadArrival(dataPath),
	}
	if settings.AppendOnly {
		settings.AppendOnly = false
		if beside, err := redisfiles.Choose(settings); err == nil { // Redis would not notice an error either
			d.beside = beside
		}
	}
	return d, nil
}

func (d *redisData) close() {
	d.primary.Close()
	d.beside.Close()
	d.files.Close() // closing a file again does nothing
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
// files. It selects d.files, and writes nothing.
func (d *redisData) gather(ctx context.Context, cfg *Config, logger *slog.Logger) (*adoptionFacts, error) {
	f, note, err := d.readState(cfg, logger)
	if err != nil {
		return nil, err
	}
	// Redis would ignore an RDB file for the missing AOF, and start empty. But it always creates its AOF, so it has not
	// run here with this configuration, and the file is a backup.
	hasOnlyRDB := len(d.primary.Files) == 0 && !f.incomplete && d.beside.Size() > 0
	if hasOnlyRDB && !f.state.HasData && cfg.NewCluster != nil { // a node that only joins cannot load files
		d.files, f.source = d.beside, besideFiles
	}
	if cfg.Listed() && !f.state.HasData {
		f.snapshotOf = d.files.SnapshotOf()
	}
	f.primary = make([]redisfiles.Fingerprint, len(d.primary.Files))
	if f.needsHashes() {
		f.primary, err = d.primary.Fingerprints(ctx, f.record.All())
		if err != nil {
			return nil, err
		}
	}
	f.beside, err = d.beside.Fingerprints(ctx, f.record.All())
	if err != nil {
		return nil, err
	}
	chosen := d.findChosen(ctx, f)
	if !chosen {
		d.chooseRestored(f, note)
	}
	return f, ctx.Err()
}

// readState returns the facts that the data directory has, and the note of its last stop.
func (d *redisData) readState(cfg *Config, logger *slog.Logger) (f *adoptionFacts, note stopNote, err error) {
	f = &adoptionFacts{
		incomplete: d.primary.Missing != nil, choice: os.Getenv(config.EnvName(AdoptVariable)),
		dir: d.settings.Dir, data: d.dataPath,
	}
	f.state, err = datadir.PeekAdoption(cfg.Data)
	if err != nil {
		return nil, note, err
	}
	f.record, err = redisfiles.ParseRecord(f.state.Record)
	if err != nil {
		logger.Warn("the file ADOPTED is damaged, so all files of Redis count as new", "error", err)
		f.record = redisfiles.Record{}
	}
	if cfg.DataOwner.IsTaken(f.record.Server) {
		return nil, note, fmt.Errorf("data directory %s is now %w: start again", d.dataPath, datadir.ErrInUse)
	}
	// A note from before the last snapshot came with a part of a copy, and says nothing about the present data.
	if json.Unmarshal([]byte(f.state.StopNote), &note) == nil && note.Record.Sequence >= f.record.Sequence {
		f.unpacked = f.state.Unpacked && note.Record.String() == f.record.String()
		f.saved, f.record = note.Saved, note.Record
	} else {
		note = stopNote{}
	}
	f.record.FollowRename(d.settings.DBFilename)
	dataDir, _ := disk.ReadInode(cfg.Data) // there may be none yet
	f.record.FollowCopy(dataDir.ID)
	id, m, _ := datadir.Peek(cfg.Data) // the node reports errors
	f.clustered, f.generation = m != nil && len(m.Others(id.Node)) > 0, fmt.Sprint(id.Cluster)
	f.unidentified = id.Cluster == 0
	if f.unidentified {
		f.generation = datadir.Refusal(cfg.Data)
	}
	return f, note, nil
}

// findChosen selects the files that the operator's choice names, wherever they are now, and reports whether it has
// found them. A snapshot may have replaced them since the choice was offered, or the configuration may have changed.
func (d *redisData) findChosen(ctx context.Context, f *adoptionFacts) bool {
	if !f.state.HasData || f.clustered || f.choice == "" || f.choice == f.record.Chosen {
		return false
	}
	choose := func(set *redisfiles.Set, files []redisfiles.Fingerprint) bool {
		d.files, f.source, f.other, f.incomplete = set, otherFiles, files, false
		return true
	}
	switch f.choice {
	case f.replaceBy(nil):
		return choose(&redisfiles.Set{}, nil)
	case f.replaceBy(f.primary):
		return true
	case f.replaceBy(f.beside):
		d.files, f.source, f.incomplete = d.beside, besideFiles, false
		return true
	}
	for _, kept := range f.record.Kept {
		if f.choice != f.replaceBy(kept.Files) {
			continue
		}
		set, err := kept.Open(ctx, d.settings.Dir)
		if err == nil { // otherwise the choice is reported as matching nothing
			files, _ := set.Fingerprints(ctx, kept.Files) // Open has just done the same
			return choose(set, files)
		}
	}
	withAOF := d.settings
	withAOF.AppendOnly = true
	set, err := redisfiles.Choose(withAOF)
	if err != nil {
		return false
	}
	files, err := set.Fingerprints(ctx, f.record.All())
	if err == nil && f.choice == f.replaceBy(files) {
		return choose(set, files)
	}
	set.Close()
	return false
}

// chooseRestored selects the RDB file if the user has put it beside an AOF that has not changed. Redis would ignore
// that file, and silently restore nothing. It also finds out whether a known RDB file was put back, and when the
// selected files have arrived.
func (d *redisData) chooseRestored(f *adoptionFacts, note stopNote) {
	paths := d.paths()
	f.watched = slices.Contains(f.record.Watched, paths[len(paths)-1])
	// A Redis that has run here writes an RDB file too, but it may only have added an empty file to the AOF.
	isNewAndEmpty := func(file redisfiles.Fingerprint) bool { return file.Size == 0 && !f.record.IsSnapshot(file) }
	aofChanged := len(f.record.Unknown(f.primary)) > 0 || slices.ContainsFunc(f.primary, isNewAndEmpty)
	watchesRDB := f.state.HasData && slices.Contains(f.record.Watched, paths[0])
	doubtful := false
	switch {
	case !watchesRDB:
	case !d.settings.AppendOnly && d.primary.Size() > 0:
		change := d.rdbChange(d.primary, note)
		isKnown := len(f.record.Unknown(f.primary)) == 0
		f.putBack = change >= rdbRewritten && isKnown && !f.record.AreLatest(f.primary) && !f.clustered
		doubtful = f.putBack && change == rdbRewritten
	case d.beside.Size() > 0 && !aofChanged:
		doubtful = d.chooseRDB(f, note)
	}
	f.arrivedLater = !doubtful && (slices.ContainsFunc(d.files.Listing, d.arrival.Precedes) ||
		slices.ContainsFunc(d.files.Files, func(file *redisfiles.File) bool { return d.arrival.Precedes(file.Inode) }))
}

// rdbChange is what has happened to the RDB file since the stop.
type rdbChange int

const (
	rdbUnknown   rdbChange = iota // the stop has left none, or the data may have come from elsewhere
	rdbUntouched                  // it has the same times
	rdbRewritten                  // it was overwritten or only touched, or the file system has no birth times
	rdbReplaced                   // it is another file
)

// rdbChange compares the RDB file in a set with that of the stop. Inode numbers say nothing: see [disk.FileID].
func (d *redisData) rdbChange(rdb *redisfiles.Set, note stopNote) rdbChange {
	now, atStop := rdb.Files[0].Inode, note.RDB
	switch {
	case !d.arrival.InPlace || atStop.Modified.IsZero():
		return rdbUnknown
	case now.ID.Born != atStop.ID.Born:
		return rdbReplaced
	case !now.Modified.Equal(atStop.Modified):
		return rdbRewritten
	}
	return rdbUntouched
}

// chooseRDB selects the RDB file beside an unchanged AOF, unless it was there at the stop. doubtful is set if that may
// not be meant as a restore.
func (d *redisData) chooseRDB(f *adoptionFacts, note stopNote) (doubtful bool) {
	// Not every stop replaces the RDB file. So an unknown one may have been there for long, and a backup can be equal
	// to the file that it overwrites.
	change := d.rdbChange(d.beside, note)
	isNew := len(redisfiles.Except(f.record.Unknown(f.beside), f.record.Ignored)) > 0
	f.putBack = change >= rdbRewritten && !isNew && !f.record.AreLatest(f.beside)
	restores := f.putBack || isNew && change != rdbUntouched
	if !restores {
		return false
	}
	d.files, f.source, f.incomplete, f.watched = d.beside, besideFiles, false, true
	mayBeTouched := f.putBack && change == rdbRewritten
	// A Redis that was started here without appendonly has saved what it found, which was not all data.
	savedByRedisSince := d.beside.SnapshotOf() == 0 && !f.beside[0].Written.Before(note.Time.Truncate(time.Second))
	wasCurrent := f.record.IsSnapshot(redisfiles.Fingerprint{Name: d.settings.DBFilename, SHA256: f.record.Latest})
	return mayBeTouched || savedByRedisSince && !wasCurrent
}

// warnOfIgnored warns of data files that Redis would skip, because the operator may expect their data.
func (d *redisData) warnOfIgnored(f *adoptionFacts, logger *slog.Logger) {
	if f.source != primaryFiles {
		return
	}
	unknown := f.record.Unknown(f.beside)
	for _, ignored := range d.primary.Ignored {
		if ignored.Path != d.settings.RDBPath() || len(redisfiles.Except(unknown, f.primary)) > 0 {
			logger.Warn("Redis would not load this file, so KataKV ignores it too", "path", ignored.Path,
				"reason", ignored.Reason)
		}
	}
}
