package daemon

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/store/datadir"
)

// Variables of `katakv redis-server` that are no settings. [config.EnvName] returns their full names.
const (
	// AdoptVariable chooses between KataKV's data and changed files of Redis.
	AdoptVariable = "adopt"
	// SkipIndexesVariable lets an adoption leave out the search indexes that it cannot recreate.
	SkipIndexesVariable = "adopt-skip-indexes"
	// SkipTypesVariable lets an adoption leave out the keys of the types that KataKV lacks.
	SkipTypesVariable = "adopt-skip-types"
)

// adoptionStep is what a start does about Redis's files.
type adoptionStep int

const (
	leaveData    adoptionStep = iota // there is nothing new
	loadFiles                        // the files become the data
	declineFiles                     // the data stays, and the files become known
	rejoin                           // the node stays empty, and joins the cluster of its snapshot
)

// source says which files a start would load.
type source int

const (
	primaryFiles source = iota // those that Redis would load
	besideFiles                // the RDB file, although Redis would load the AOF
	otherFiles                 // what the operator has chosen: kept files, an AOF that is not in use, or none
)

// adoptionFacts decide the [adoptionStep].
type adoptionFacts struct {
	state  datadir.AdoptionState
	record redisfiles.Record
	// primary, beside and other are the files of each source. primary is hashed only if needsHashes.
	primary, beside, other []redisfiles.Fingerprint
	source                 source
	// incomplete is set if the manifest lists further files, which do not exist.
	incomplete bool
	// watched is set if the last start has used the same path, so that new files were put there since.
	watched bool
	// putBack is set if a known RDB file was written again since the stop.
	putBack bool
	// arrivedLater is set if there is evidence that the files have come after the stop, and not the data to them.
	arrivedLater bool
	// saved is set if the node has stopped with all its data in a snapshot, and empty if it is known to have no keys.
	saved, empty bool
	// unpacked is set if a copy of the stopped node was unpacked over the data directory.
	unpacked bool
	// clustered is set if the data belongs to a cluster of several nodes.
	clustered bool
	// snapshotOf is the cluster that has written the files, if the node is empty and has a peer list.
	snapshotOf katakv.ClusterID
	// generation tells this data from all that was or will be in the directory. It is the id of the cluster, or if
	// the data is unidentified, that of its refusal.
	generation   string
	unidentified bool
	// choice is the value of AdoptVariable.
	choice string
	// dir is Redis's directory, and data ours.
	dir, data string
}

// needsHashes is false at a first start, which hashes the files while it loads them.
func (f *adoptionFacts) needsHashes() bool {
	return f.state.HasData || f.record.Declined != nil || f.snapshotOf != 0
}

// files returns those of the source.
func (f *adoptionFacts) files() []redisfiles.Fingerprint {
	return [][]redisfiles.Fingerprint{primaryFiles: f.primary, besideFiles: f.beside, otherFiles: f.other}[f.source]
}

// present returns the files that Redis's dir has, as far as this start looks at them.
func (f *adoptionFacts) present() []redisfiles.Fingerprint { return slices.Concat(f.primary, f.beside) }

// unknown returns those of the source that may be a restore.
func (f *adoptionFacts) unknown() []redisfiles.Fingerprint {
	if f.putBack {
		return f.files()
	}
	return f.record.Unknown(f.files())
}

// choiceID returns a hash of the words and the files. A choice names it, so a variable that is forgotten in a Compose
// file acts only once, and cannot discard later data.
func choiceID(files []redisfiles.Fingerprint, words ...any) string {
	sum := sha256.New()
	for _, hash := range redisfiles.Hashes(files) {
		words = append(words, hash)
	}
	_, _ = fmt.Fprintln(sum, words...) // never fails
	return hex.EncodeToString(sum.Sum(nil)[:4])
}

// keep is the choice of KataKV's data. It ends with the next snapshot, after which the same files can be a restore.
func (f *adoptionFacts) keep() string {
	return "keep-" + choiceID(f.files(), f.generation, f.record.Sequence)
}

// replaceChoice is the choice of some files, or of none. It ends with the generation of the data that it replaces.
func replaceChoice(generation string, files []redisfiles.Fingerprint) string {
	return "replace-" + choiceID(files, generation)
}

func (f *adoptionFacts) replaceBy(files []redisfiles.Fingerprint) string {
	return replaceChoice(f.generation, files)
}

// replace is the choice of the source.
func (f *adoptionFacts) replace() string { return f.replaceBy(f.files()) }

// isChosen reports whether the operator's choice applies to this start.
func (f *adoptionFacts) isChosen() bool {
	return f.choice == f.keep() || f.choice == f.replace() && !f.clustered
}

var adoptVariableName = config.EnvName(AdoptVariable)

func assignment(choice string) string { return adoptVariableName + "=" + choice }

// putByUser reports whether new files can be a restore: they have appeared where the node would have noticed them.
func (f *adoptionFacts) putByUser() bool {
	isNew := f.putBack || len(redisfiles.Except(f.unknown(), f.record.Ignored)) > 0
	return f.watched && !f.clustered && isNew
}

// step decides whether this start loads Redis's data files, declines them, or leaves KataKV's data as it is. An empty
// node loads files that were not declined earlier. New files replace data without a question only if they were put
// there after the stop, and that loses no write which a Redis would have kept. Otherwise step returns an error that
// asks the operator to choose through AdoptVariable.
func (f *adoptionFacts) step() (adoptionStep, error) {
	if !f.state.HasData {
		switch none := len(f.files()) == 0 && !f.incomplete; {
		case f.snapshotOf != 0 && f.choice != f.replace():
			return rejoin, nil
		case none && f.state.Loading && f.choice != f.keep():
			return 0, fmt.Errorf("the adoption of Redis's data was interrupted, and its files are no longer in %s. "+
				"Put them back, or start without data: set %s", f.dir, assignment(f.keep()))
		case none, f.record.Declined != nil && len(redisfiles.Except(f.files(), f.record.Declined)) == 0:
			return declineFiles, nil
		}
		return loadFiles, nil
	}
	unknown := f.unknown()
	switch {
	case f.choice == f.replace() && !f.clustered:
		return loadFiles, nil
	case len(unknown) == 0:
		return leaveData, nil
	case f.choice == f.keep(), f.unpacked: // files that the copy lacks are left over from later
		return declineFiles, nil
	case f.putByUser() && (f.saved && f.arrivedLater || f.empty):
		return loadFiles, nil
	}
	loading := "to load Redis's files in place of KataKV's data, which is set aside, set " + assignment(f.replace())
	if f.clustered {
		loading = "to restore them, stop all nodes, and leave nothing in their volumes but these files in this one"
	}
	return 0, fmt.Errorf("%s has files of Redis that are new or have changed since KataKV created its data in %s: "+
		"%s. That data may have later writes, so nothing was replaced. Choose one and start again:\n"+
		"  - to keep KataKV's data, set %s, or move Redis's files away\n  - %s",
		f.dir, f.data, describeFiles(unknown), assignment(f.keep()), loading)
}

// describeFiles returns the names of files, and when the newest was written.
func describeFiles(files []redisfiles.Fingerprint) string {
	if len(files) == 0 {
		return "none"
	}
	var names []string
	for _, file := range files {
		names = append(names, file.Name)
	}
	return strings.Join(names, ", ") + " of " + describeTime(redisfiles.LastWritten(files))
}

func describeTime(t time.Time) string { return t.Format(time.RFC3339) }
