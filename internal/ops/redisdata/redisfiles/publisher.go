package redisfiles

import (
	"context"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// temporaryPrefix begins as Redis's does, which backup scripts exclude. No operator gives a backup the whole prefix.
const temporaryPrefix = "temp-katakv-"

// Selection says which of Redis's files a snapshot replaces.
type Selection struct{ RDB, AOF bool }

// Publisher puts snapshots where Redis has its files. After a crash at any step, the RDB file and the AOF each hold the
// new snapshot or what they held before, and the record knows both.
//
// Whatever a snapshot replaces may be a backup that someone wants restored, even if this node has written it. So it is
// kept below [OriginalsName], unless it is in Replaceable.
type Publisher struct {
	Settings Settings
	Record   Record
	// Replaceable are the node's snapshots that had the data with which this run began, and those that it has written.
	// One that is moved, overwritten or replaced, even by the same contents, no longer counts.
	Replaceable []Fingerprint
	// SaveRecord stores the record durably.
	SaveRecord func(Record) error
	// Mode is that of the first RDB file. Later ones inherit the mode of their predecessor.
	Mode fs.FileMode
	// OnKept is called for each RDB file or AOF that was kept.
	OnKept func(Kept)
	// HasNeighbor is set if another KataKV server has come to the directory first.
	HasNeighbor bool

	// guard ends each manifest. See [Publisher.Guard].
	guard string
}

// Create returns an empty temporary file for a snapshot. The caller passes it to Publish or to Discard.
func (p *Publisher) Create() (*os.File, error) {
	p.Discard(nil)
	// O_EXCL follows no link that another user of a shared directory has planted.
	file, err := os.OpenFile(temporaryPath(p.Settings.RDBPath()), os.O_RDWR|os.O_CREATE|os.O_EXCL, p.Mode)
	if err != nil {
		return nil, err
	}
	// Backup scripts could read the previous file. Some file systems have no modes, so errors are ignored.
	if before, err := os.Stat(p.Settings.RDBPath()); err == nil {
		_ = file.Chmod(before.Mode().Perm())
	}
	p.handOver(file.Name())
	return file, nil
}

// Discard closes file unless it is nil, and removes the temporary files, also those of a killed process.
func (p *Publisher) Discard(file *os.File) {
	if file != nil {
		_ = file.Close() // it is not kept
	}
	_ = os.Remove(temporaryPath(p.Settings.RDBPath())) // usually there is none
	if p.Settings.AppendOnly {                         // otherwise it may be that of another server in this directory
		_ = os.Remove(p.temporaryBase())
	}
}

// InPlace reports whether the selected files still hold the latest snapshot.
func (p *Publisher) InPlace(selected Selection) bool {
	if p.Record.Latest == "" {
		return false
	}
	all, err := p.inspect(context.Background(), selected)
	isOutdated := func(old found) bool {
		// Release 0.7.0 lists no increment, and its base is a hard link to the RDB file.
		isLegacy := old.aof && len(old.paths) == 1 && !p.hasSingleAOF()
		return isLegacy || !p.Record.AreLatest(old.files)
	}
	return err == nil && !slices.ContainsFunc(all, isOutdated)
}

// Publish makes the complete snapshot in a file from Create the selected files. If they are both, it needs a copy, and
// calls beforeWrite with the length of each part. An error of that function ends it.
func (p *Publisher) Publish(ctx context.Context, file *os.File, to Selection, beforeWrite func(bytes int) error) error {
	err := file.Sync()
	if err != nil {
		return err
	}
	pinModTime(file.Name())
	snapshot, err := fingerprintAt(ctx, file.Name())
	if err != nil {
		return err
	}
	p.Record.Sequence++
	var written []Fingerprint
	if to.RDB {
		snapshot.Name = p.Settings.DBFilename
		written = append(written, snapshot)
	}
	var aof stagedAOF
	if to.AOF {
		aof, err = p.stageAOF(file.Name(), snapshot, to.RDB, beforeWrite)
		defer func() { _ = os.Remove(aof.temporary) }() // it is left only after an error
		if err != nil {
			return err
		}
		written = append(written, aof.files...)
	}
	replaced, err := p.prepare(ctx, to, written)
	if err != nil {
		return err
	}
	for _, old := range replaced {
		if old.aof {
			err = p.commitAOF(aof, old.paths)
		} else {
			err = renameDurably(file.Name(), p.Settings.RDBPath())
		}
		if err != nil {
			return err
		}
	}
	p.finish(to, written, snapshot.SHA256)
	return p.SaveRecord(p.Record)
}

// prepare keeps the selected files if necessary, and returns them. It records the written ones beside them, since a
// start may find either from now on.
func (p *Publisher) prepare(ctx context.Context, to Selection, written []Fingerprint) ([]found, error) {
	replaced, err := p.inspect(ctx, to)
	if err != nil {
		return nil, err
	}
	originals := p.newOriginals()
	var present []Fingerprint
	for _, old := range replaced {
		err = p.keep(ctx, old, originals)
		if err != nil {
			return nil, err
		}
		present = append(present, old.files...)
	}
	// Each failed attempt would otherwise leave its files in the record.
	isGone := func(f Fingerprint) bool {
		return p.Settings.selects(to, f) && !slices.ContainsFunc(present, f.isSameSnapshot)
	}
	p.Record.Snapshots = append(slices.DeleteFunc(p.Record.Snapshots, isGone), written...)
	return replaced, p.SaveRecord(p.Record)
}

// finish forgets the files that were replaced, so that putting them back is a restore.
func (p *Publisher) finish(to Selection, written []Fingerprint, latest string) {
	r := &p.Record
	wasReplaced := func(f Fingerprint) bool { return p.Settings.selects(to, f) }
	r.Adopted = slices.DeleteFunc(r.Adopted, wasReplaced)
	r.Declined = slices.DeleteFunc(r.Declined, wasReplaced)
	r.Ignored = slices.DeleteFunc(r.Ignored, wasReplaced)
	r.Snapshots = append(slices.DeleteFunc(r.Snapshots, wasReplaced), written...)
	p.Replaceable = slices.DeleteFunc(p.Replaceable, wasReplaced)
	published, _ := p.inspect(context.Background(), to) // the renames have changed the inodes
	for _, now := range published {
		if now.areAmong(written, Fingerprint.isSameFile) {
			p.Replaceable = append(p.Replaceable, now.files...)
		}
	}
	r.Latest = latest
	p.trimKept()
}

// selects reports whether a recorded file is of a selected kind.
func (s Settings) selects(selected Selection, f Fingerprint) bool {
	if s.isAOF(f) {
		return selected.AOF
	}
	return selected.RDB
}

// isAOF reports whether a recorded file is a part of the AOF. One under an earlier dbfilename is an RDB file.
func (s Settings) isAOF(f Fingerprint) bool {
	return f.Name != s.DBFilename && (f.Name == s.AppendFilename || strings.HasPrefix(f.Name, s.AppendFilename+"."))
}

// found is the RDB file or the AOF as it is now. Without a file, it has no paths.
type found struct {
	aof   bool
	paths []string
	// readable is false if the files are damaged or incomplete. They have no fingerprints then.
	readable bool
	files    []Fingerprint
}

// areAmong reports whether each file with data matches a recorded one.
func (f found) areAmong(recorded []Fingerprint, matches func(file, recorded Fingerprint) bool) bool {
	isOther := func(file Fingerprint) bool {
		return file.Size > 0 && !slices.ContainsFunc(recorded, func(r Fingerprint) bool { return matches(file, r) })
	}
	return f.readable && !slices.ContainsFunc(f.files, isOther)
}

// inspect returns the selected files, the AOF first.
func (p *Publisher) inspect(ctx context.Context, selected Selection) (all []found, err error) {
	for _, isAOF := range []bool{true, false} {
		if isAOF && selected.AOF || !isAOF && selected.RDB {
			all = append(all, p.inspectKind(ctx, isAOF))
		}
	}
	return all, ctx.Err()
}

func (p *Publisher) inspectKind(ctx context.Context, isAOF bool) found {
	damaged := found{aof: isAOF, paths: []string{p.Settings.RDBPath()}}
	if isAOF {
		damaged.paths = p.aofPaths()
	}
	settings := p.Settings
	settings.AppendOnly = isAOF
	set, err := Choose(settings)
	if err != nil {
		return damaged
	}
	defer set.Close()
	files, err := set.Fingerprints(ctx, slices.Concat(p.Replaceable, p.Record.All()))
	if err != nil || set.Missing != nil {
		return damaged
	}
	return found{aof: isAOF, paths: set.Paths(), readable: true, files: files}
}
