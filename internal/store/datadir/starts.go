package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/katakv/katakv"
)

// A data directory that was restored from an old copy looks valid, but has lost votes and writes. Only other nodes can
// notice that. So each start of a node draws a random mark, which the others remember:
//
//	the directory   start 1, 2, 3 ── copied ── 4 (mark a), 5 (mark b)     others remember: start 5, mark b
//	its old copy                        └───── 4 (mark c), 5 (mark d)     start 4 is before 5; start 5 has another mark
//
// The directory keeps the marks of its last starts, because a node that was down remembers an earlier start.
const (
	// markDigits is the length of a mark. Two starts have the same mark by chance once in four thousand million.
	markDigits = 8
	// maxMarks is for how many starts marks are kept: a process manager may restart a crashing node every few seconds
	// while another node is down. Earlier starts are accepted without a check.
	maxMarks = 256
)

// Start identifies one start of a node to the other nodes.
type Start struct {
	Boot katakv.BootID `json:"boot"`
	Mark string        `json:"mark,omitempty"` // empty if the node's version draws no marks
}

// LastStart returns the start with number boot, whose mark is the first of marks.
func LastStart(boot katakv.BootID, marks string) Start {
	return Start{Boot: boot, Mark: marks[:min(markDigits, len(marks))]}
}

// InHistory reports whether s, the last start of a peer that this node has seen, is in the history of the peer's data
// directory. If not, the directory is an old copy that has lost votes and writes. boot is the number of the directory's
// last start, and marks are the random marks of its recent starts, the newest first. A start that cannot be checked is
// accepted.
func (s Start) InHistory(boot katakv.BootID, marks string) bool {
	switch {
	case boot < s.Boot:
		return false
	case s.Mark == "":
		return true
	case marks == "":
		return boot > s.Boot // an earlier version of the program, without marks, has started it since
	}
	ago := uint64(boot - s.Boot)
	// The directory no longer has the mark of such an old start.
	if ago >= uint64(len(marks)/markDigits) {
		return true
	}
	return strings.HasPrefix(marks[ago*markDigits:], s.Mark)
}

// addMark adds a random mark at the front.
func addMark(marks string) string {
	var b [markDigits / 2]byte
	_, _ = rand.Read(b[:]) // never fails
	marks = hex.EncodeToString(b[:]) + marks
	return marks[:min(len(marks), maxMarks*markDigits)]
}

// peersFile is the contents of PEERS, after a checksum line like that of IDENTITY.
type peersFile struct {
	Cluster katakv.ClusterID        `json:"cluster,string"`
	Starts  map[katakv.NodeID]Start `json:"starts"`
}

// Peers reads the file PEERS: the last start of each other node that this node has seen. The node uses these to detect
// a peer that was restored from an old copy of its data directory. The result is nil if there is no such file.
func (d *Dir) Peers() (map[katakv.NodeID]Start, error) {
	data, err := os.ReadFile(d.file(peersName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the starts of other nodes: %w", err)
	}
	var s peersFile
	if len(data) < checksumLineBytes ||
		string(data[:checksumLineBytes]) != string(checksumLine(data[checksumLineBytes:])) {
		return nil, fmt.Errorf("%s is damaged: its checksum does not match", d.file(peersName))
	}
	if err := json.Unmarshal(data, &s); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w", d.file(peersName), err)
	}
	if s.Cluster != d.identity.Cluster {
		return nil, nil // a recovery has made a new cluster, for which starts from before do not matter
	}
	return s.Starts, nil
}

// SetPeers durably stores the last start that this node has seen of each other node; see [Dir.Peers]. It may run
// concurrently with other methods.
func (d *Dir) SetPeers(cluster katakv.ClusterID, starts map[katakv.NodeID]Start) error {
	text, err := json.MarshalIndent(&peersFile{cluster, starts}, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %s: %w", peersName, err)
	}
	rest := append(text[len("{\n"):], '\n')
	return d.replaceFile(peersName, append(checksumLine(rest), rest...))
}

// oldCopyPrefix begins the reason in FAILED if the directory is an old copy.
const oldCopyPrefix = "old copy: "

// MarkOldCopy marks this directory as an old copy, because other nodes know a later state of it, so that the node
// cannot start from it again. It returns the error with which the node exits.
//
// tookPart says that other nodes may have received messages from the node since it started from the old copy. Those
// nodes will reject the latest directory too, because its history lacks that start.
func (d *Dir) MarkOldCopy(reason string, tookPart bool) error {
	way := "restore the latest directory if it still exists; otherwise"
	if tookPart {
		way = "restore the latest directory if it still exists; if it is lost, or also rejected because this copy " +
			"has contacted other nodes,"
	}
	why := fmt.Sprintf("(%s): %s", reason, way)
	return errors.Join(d.outdatedError(why), d.Fail(errors.New(oldCopyPrefix+why)))
}

func (d *Dir) outdatedError(why string) error {
	return fmt.Errorf("%s is an old copy of this node's data directory, and lacks acknowledged votes and writes %s %s",
		d.path, why, katakv.RejoinAdvice)
}
