package datadir

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv"
)

// divergedPrefix begins the reason in FAILED if the other nodes have continued without writes that the directory has.
const divergedPrefix = "diverged: "

// MarkDiverged keeps the node from starting again, because its leaders have replaced entries that are committed here.
// Raft never repairs such a replica. The data stays intact for a recovery. MarkDiverged returns the error with which
// the node exits.
func (d *Dir) MarkDiverged(reason string) error {
	return errors.Join(d.divergedError(reason), d.Fail(errors.New(divergedPrefix+reason)))
}

func (d *Dir) divergedError(reason string) error {
	return fmt.Errorf("the other nodes have lost acknowledged writes that %s still has (%s): they were started from "+
		"older copies of their data directories, so this node cannot rejoin them with its data. Keep this directory: "+
		"it may be the only copy of those writes. To continue from it, without the others' later writes, stop all "+
		"nodes and run 'katakv recover plan %[1]s'. To continue with the others' data, %[3]s",
		d.path, reason, katakv.RejoinAdvice)
}
