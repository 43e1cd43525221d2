package daemon

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/ops/redisfiles"
	"github.com/katakv/katakv/internal/store/datadir"
)

// Variables of `katakv redis-server` that are no settings. [config.EnvName] returns their full names.
const (
	// AdoptVariable chooses between KataKV's data and changed files of Redis.
	AdoptVariable = "adopt"
	// SkipIndexesVariable lets an adoption leave out the search indexes that it cannot recreate.
	SkipIndexesVariable = "adopt-skip-indexes"
)

// adoptionRecord is the file ADOPTED. A data directory without one has adopted nothing.
type adoptionRecord struct {
	// Adopted are the files that the data was loaded from, and Declined those that the user has chosen not to load.
	Adopted  []redisfiles.Fingerprint `json:"adopted"`
	Declined []redisfiles.Fingerprint `json:"declined,omitempty"`
}

func parseAdoptionRecord(text string) (record adoptionRecord, err error) {
	if text != "" {
		err = json.Unmarshal([]byte(text), &record)
	}
	return record, err
}

func (r adoptionRecord) String() string {
	if r.Adopted == nil {
		r.Adopted = []redisfiles.Fingerprint{}
	}
	text, _ := json.MarshalIndent(r, "", "  ") // strings, numbers and times always encode
	return string(text) + "\n"
}

func (r adoptionRecord) all() []redisfiles.Fingerprint { return slices.Concat(r.Adopted, r.Declined) }

// unknownFiles returns those of Redis's data files that are not empty and whose hash is not in known. Names and times
// are not compared, and empty files are skipped, because Redis 7 moves an old AOF and adds an empty file without
// changing the data.
func unknownFiles(files, known []redisfiles.Fingerprint) []redisfiles.Fingerprint {
	return slices.DeleteFunc(slices.Clone(files), func(f redisfiles.Fingerprint) bool {
		same := func(k redisfiles.Fingerprint) bool { return k.SHA256 == f.SHA256 }
		return f.Size == 0 || slices.ContainsFunc(known, same)
	})
}

// adoptionStep is what a start does about Redis's files.
type adoptionStep int

const (
	leaveData    adoptionStep = iota // there is nothing new
	loadFiles                        // the files become the data
	declineFiles                     // the data stays, and the files become known
)

// adoptionFacts decide the [adoptionStep].
type adoptionFacts struct {
	state  datadir.AdoptionState
	record adoptionRecord
	// files are those that Redis would load. They are hashed only if needsHashes.
	files []redisfiles.Fingerprint
	// incomplete is set if the manifest lists further files, which do not exist.
	incomplete bool
	// clustered is set if the data belongs to a cluster of several nodes.
	clustered bool
	// choice is the value of AdoptVariable.
	choice string
	// dir is Redis's directory, and data ours.
	dir, data string
}

// needsHashes is false at a first start, which hashes the files while it loads them.
func (f *adoptionFacts) needsHashes() bool { return f.state.HasData || f.record.Declined != nil }

// step decides whether this start loads Redis's data files, declines them, or leaves KataKV's data as it is. An empty
// node loads files that were not declined earlier. If the node has data and the files are new or changed, either choice
// loses writes: step then returns an error that asks the operator to choose through AdoptVariable.
func (f *adoptionFacts) step() (adoptionStep, error) {
	// A valid choice contains a hash of the current files. So a variable that is forgotten in a Compose file does not
	// apply to other files, and cannot discard later data.
	sum := sha256.New()
	for _, file := range f.files {
		_, _ = sum.Write([]byte(file.SHA256)) // never fails
	}
	id, variable := hex.EncodeToString(sum.Sum(nil)[:4]), config.EnvName(AdoptVariable)
	keep, replace := "keep-"+id, "replace-"+id

	if !f.state.HasData {
		switch none := len(f.files) == 0 && !f.incomplete; {
		case none && f.state.Loading && f.choice != keep:
			return 0, fmt.Errorf("the adoption of Redis's data was interrupted, and its files are no longer in %s. "+
				"Put them back, or start without data: set %s=%s", f.dir, variable, keep)
		case none, f.record.Declined != nil && len(unknownFiles(f.files, f.record.Declined)) == 0:
			return declineFiles, nil
		}
		return loadFiles, nil
	}
	var names []string
	for _, file := range unknownFiles(f.files, f.record.all()) {
		names = append(names, file.Name)
	}
	switch {
	case f.choice == replace && !f.clustered && len(unknownFiles(f.files, f.record.Adopted)) > 0: // also after keep
		return loadFiles, nil
	case names == nil:
		return leaveData, nil
	case f.choice == keep:
		return declineFiles, nil
	}
	loading := fmt.Sprintf("to load Redis's files and DELETE KataKV's data, set %s=%s", variable, replace)
	if f.clustered {
		loading = "to load Redis's files into the cluster, keep the data and then run 'katakv import'"
	}
	return 0, fmt.Errorf("%s has files of Redis that are new or have changed since KataKV created its data in %s: "+
		"%s. Nothing was changed. Choose one and start again:\n"+
		"  - to keep KataKV's data, set %s=%s, or move Redis's files away\n  - %s",
		f.dir, f.data, strings.Join(names, ", "), variable, keep, loading)
}
