package raftlog

import "fmt"

// Read returns the contents of the log in dir, which no process may have open, and changes nothing. It leaves out a
// torn tail, which [Open] would cut. For a damaged log it returns a *DamagedError.
func Read(dir string, opts Options) (Recovered, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return Recovered{}, err
	}
	l := &Log{dir: dir, opts: opts, replicas: map[ReplicaKey]*replicaState{}, tombstones: map[ReplicaKey]uint64{}}
	ids, _, err := l.list()
	if err != nil {
		return Recovered{}, fmt.Errorf("read raft log %s: %w", dir, err)
	}
	p := newReplay()
	found, err := l.read(ids, p)
	if err != nil {
		return Recovered{}, fmt.Errorf("read raft log %s: %w", dir, err)
	}
	l.segments = found.segments
	recovered, err := p.finish(l, found)
	if err != nil {
		return Recovered{}, fmt.Errorf("read raft log %s: %w", dir, err)
	}
	return recovered, nil
}
