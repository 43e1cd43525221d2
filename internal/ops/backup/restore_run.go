package backup

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// filesAtOnce is how many files are read round-robin, so that several shards of the new cluster are busy.
	filesAtOnce = 16
	// memoryTokens tokens of tokenBytes each bound the memory of frames that are read and not yet written, except for
	// one frame.
	memoryTokens = 128
	tokenBytes   = 1 << 20
)

// restoreRun is a running restore. It passes the frames of all files to the senders, and knows up to where each file is
// written.
type restoreRun struct {
	dir      string
	manifest *Manifest
	target   Target
	cluster  *Cluster
	options  *RestoreOptions
	memory   chan struct{} // semaphore: one token for each tokenBytes in use

	mu      sync.Mutex
	sources []*source
	written Written       // counts the frames before writtenTo of all sources
	saved   time.Duration // when the progress was last saved
}

// source is a file of the backup that is being restored.
type source struct {
	file   *File
	in     *os.File
	reader *bufio.Reader
	readTo int64
	// Invariant: all frames before writtenTo are written. pending are the frames from there to readTo, in order.
	writtenTo int64
	pending   []*pendingFrame
}

// pendingFrame is a frame that was read, and that the saved progress does not cover yet.
type pendingFrame struct {
	source   *source
	frame    Frame         // nil once it is written
	tokens   int           // how many tokens of restoreRun.memory it holds
	end      int64         // position in the file after it
	previous *pendingFrame // must be written first, or nil
	finished chan struct{}
	done     bool
	written  Written
}

// progress is the content of the file from which an interrupted restore continues.
type progress struct {
	Format int `json:"format"`
	// Cluster is the id of the cluster that is written to. Backup identifies the backup.
	Cluster string `json:"cluster"`
	Backup  string `json:"backup"`
	Choice
	Written Written `json:"written"`
	// Files has the position up to which each file is written, by name.
	Files map[string]int64 `json:"files"`
}

// newRestoreRun returns the state of a restore that has not begun: a source, with its read and write positions, for
// each file of the backup in dir, and the semaphore that bounds the memory of the frames in flight.
func newRestoreRun(dir string, m *Manifest, target Target, cluster *Cluster, options *RestoreOptions) *restoreRun {
	f := &restoreRun{
		dir: dir, manifest: m, target: target, cluster: cluster, options: options,
		memory: make(chan struct{}, memoryTokens),
	}
	for i := range m.Files {
		f.sources = append(f.sources, &source{file: &m.Files[i]})
	}
	return f
}

// identity returns a text that no other backup has.
func (m *Manifest) identity() string { return fmt.Sprintf("%s %d", m.Cluster, m.From.UnixNano()) }

// loadProgress resumes an interrupted restore: it loads each file's position and the counts from the progress file, and
// reports whether there was one. It rejects the progress of another backup, cluster or choice of databases, which would
// skip keys that were never written.
func (f *restoreRun) loadProgress() (bool, error) {
	if f.options.Restart {
		return false, nil
	}
	data, err := os.ReadFile(f.options.Progress)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read the progress of the restore: %w", err)
	}
	var p progress
	if err := json.Unmarshal(data, &p); err != nil || p.Format < 1 || p.Format > Format {
		return false, fmt.Errorf("%s is not the progress file of a restore: start again with --restart",
			f.options.Progress)
	}
	if p.Cluster != f.cluster.ID || p.Backup != f.manifest.identity() || p.Choice != f.options.Choice {
		return false, fmt.Errorf("%s belongs to another restore, into cluster %s: start again with --restart",
			f.options.Progress, p.Cluster)
	}
	for _, s := range f.sources {
		s.writtenTo = min(max(p.Files[s.file.Name], 0), s.file.Size)
		s.readTo = s.writtenTo
	}
	f.written = p.Written
	return true, nil
}

// run writes all frames of the backup that are not written yet. One goroutine reads the files, and several senders
// write the frames to the cluster. The first error cancels all of them. The progress is saved at the end, also after an
// error, so that the restore can resume.
func (f *restoreRun) run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// The progress file must exist before the first key does. Without it, the next run after a crash would reject the
	// cluster as not empty.
	if err := f.save(); err != nil {
		return err
	}
	frames := make(chan *pendingFrame)
	var group sync.WaitGroup
	group.Go(func() {
		defer close(frames)
		if err := f.readAll(ctx, frames); err != nil {
			cancel(err)
		}
	})
	f.runSenders(ctx, cancel, frames)
	group.Wait()
	return errors.Join(context.Cause(ctx), f.save())
}

// readAll reads the frames of all backup files, and sends them to the senders' channel. It reads up to filesAtOnce
// files round-robin: each holds the keys of one shard, so this keeps several shards of the target busy. Each frame
// first takes its tokens of the memory semaphore, which its sender releases.
func (f *restoreRun) readAll(ctx context.Context, frames chan<- *pendingFrame) error {
	var active []*source
	defer func() {
		for _, s := range active {
			_ = s.in.Close() // a failure does not matter after reading
		}
	}()
	waiting := f.sources
	for round := 0; ; round++ {
		for len(active) < filesAtOnce && len(waiting) > 0 {
			s := waiting[0]
			waiting = waiting[1:]
			if s.readTo == s.file.Size {
				continue
			}
			switch err := f.openSource(s); {
			case err == nil:
				active = append(active, s)
			case !f.options.SkipDamaged:
				return damaged(s.file, err)
			}
		}
		if len(active) == 0 {
			return nil
		}
		at := round % len(active)
		p, err := f.nextFrame(active[at])
		if err != nil {
			return err
		}
		if p == nil {
			_ = active[at].in.Close() // a failure does not matter after reading
			active = append(active[:at], active[at+1:]...)
			continue
		}
		for range p.tokens {
			select {
			case f.memory <- struct{}{}:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		select {
		case frames <- p:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (f *restoreRun) releaseMemory(p *pendingFrame) {
	for range p.tokens {
		<-f.memory
	}
}

// openSource opens a backup file, and seeks to where the restore starts or resumes in it.
func (f *restoreRun) openSource(s *source) (err error) {
	if f.options.SkipDamaged { // then a wrong size does not matter
		s.in, err = os.Open(filepath.Join(f.dir, s.file.Name))
	} else {
		s.in, err = openFile(f.dir, s.file)
	}
	if err != nil {
		return err
	}
	if _, err = s.in.Seek(s.readTo, io.SeekStart); err != nil {
		return errors.Join(err, s.in.Close())
	}
	s.reader = bufio.NewReaderSize(s.in, frameBytes)
	return nil
}

// nextFrame reads a backup file's next frame with records, and appends it to the file's pending frames. It returns nil
// at the end of the file. If the frame continues a collection, it is linked to its predecessor, which must be written
// first. With SkipDamaged, a frame with a wrong checksum is skipped, and any other read error ends the file.
func (f *restoreRun) nextFrame(s *source) (*pendingFrame, error) {
	for gap := false; ; {
		frame, err := ReadFrame(s.reader, nil)
		switch {
		case errors.Is(err, io.EOF):
			return nil, nil
		case err != nil && !f.options.SkipDamaged:
			return nil, damaged(s.file, fmt.Errorf("from byte %d on: %w", s.readTo, err))
		case err != nil && !errors.Is(err, errChecksum):
			return nil, nil // the length may be wrong, so the next frame cannot be found
		}
		s.readTo += int64(len(frame))
		if err == nil && gap { // a collection may have lost chunks in the gap
			frame, err = frame.withoutOrphans()
		}
		if gap = gap || err != nil; err != nil || frame == nil || frame.kind() != kindRecords {
			continue
		}
		p := &pendingFrame{
			source: s, frame: frame, tokens: min(len(frame)/tokenBytes+1, memoryTokens), end: s.readTo,
			finished: make(chan struct{}),
		}
		f.mu.Lock()
		if n := len(s.pending); n > 0 && frame.continuesCollection() {
			p.previous = s.pending[n-1]
		}
		s.pending = append(s.pending, p)
		f.mu.Unlock()
		return p, nil
	}
}

// finishFrame records that a frame is written, and saves the progress now and then. Frames finish out of order, so a
// file's position only advances over an unbroken run of written ones.
func (f *restoreRun) finishFrame(p *pendingFrame) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	close(p.finished)
	p.done, p.frame, p.previous = true, nil, nil
	s := p.source
	for len(s.pending) > 0 && s.pending[0].done {
		s.writtenTo = s.pending[0].end
		f.written.add(&s.pending[0].written)
		s.pending = s.pending[1:]
	}
	if f.options.OnProgress != nil {
		f.options.OnProgress(f.written)
	}
	if now := clock.Monotonic(); now-f.saved > saveEvery {
		f.saved = now
		return f.saveLocked()
	}
	return nil
}

func (f *restoreRun) reportRetry(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.options.OnTrouble != nil {
		f.options.OnTrouble(err)
	}
}

func (f *restoreRun) save() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.saveLocked()
}

// saveLocked atomically replaces the progress file, from which an interrupted restore resumes. It stores the offset up
// to which each backup file is written. The caller holds f.mu.
func (f *restoreRun) saveLocked() error {
	p := progress{
		Format: Format, Cluster: f.cluster.ID, Backup: f.manifest.identity(), Choice: f.options.Choice,
		Written: f.written,
		Files:   make(map[string]int64, len(f.sources)),
	}
	for _, s := range f.sources {
		p.Files[s.file.Name] = s.writtenTo
	}
	data, err := json.Marshal(p)
	if err == nil {
		err = replaceFile(f.options.Progress, append(data, '\n'))
	}
	if err != nil {
		return fmt.Errorf("save the progress of the restore: %w: name another file with --state", err)
	}
	return nil
}

// removeProgress removes the progress file after a complete restore.
func (f *restoreRun) removeProgress() error {
	if err := os.Remove(f.options.Progress); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the progress file of the restore: %w", err)
	}
	return nil
}
