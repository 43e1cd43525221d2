package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// source is a cluster of a few nodes that share an engine, with so many shards.
type source struct {
	engine   engine.Engine
	writer   *kv.Writer
	machines []*kv.ShardState // shard i+1
	settings placement.Settings
	extras   backup.Extras
	// spoil, if not nil, changes what a node sends, and looked is called by each Look.
	spoil  func(in io.Reader) io.Reader
	looked func()
}

func newSource(t *testing.T, shards int) *source {
	t.Helper()
	e := engine.NewMemory()
	s := &source{engine: e, writer: kv.NewWriter(e), settings: placement.Settings{MaxValueBytes: katakv.MaxValueBytes}}
	for i, slots := range slot.Split(shards) {
		b := e.NewBatch()
		layout.WriteMeta(b, katakv.ShardID(i+1), &layout.Meta{Replica: 1, Slots: &slots, Applied: 10, AppliedTerm: 1})
		if err := e.Commit(b); err != nil {
			t.Fatal(err)
		}
		m, err := kv.Open(e, katakv.ShardID(i+1))
		if err != nil {
			t.Fatal(err)
		}
		s.machines = append(s.machines, m)
	}
	return s
}

// set writes a key to the shard that has it.
func (s *source) set(t *testing.T, database uint8, key, value string, expireAt int64) {
	t.Helper()
	op := command.New("set", []byte(key), []byte(value))
	if expireAt != 0 {
		op = command.New("set", []byte(key), []byte(value), []byte("PXAT"), strconv.AppendInt(nil, expireAt, 10))
	}
	op.DB = database
	s.execute(t, op)
}

func (s *source) execute(t *testing.T, op command.Operation) {
	t.Helper()
	for _, m := range s.machines {
		if !m.Meta().Slots.Contains(op.Slot()) {
			continue
		}
		index := m.Meta().Applied + 1
		e := kv.NewEvaluator(s.engine, m)
		e.Begin(index, layout.Stamp{Clock: 1000, Time: 1000})
		_, err := e.Execute([]command.Operation{op}, kv.Options{})
		data, err2 := e.Entry()
		_, err3 := s.writer.Apply(m, index, 1, data)
		if err := errors.Join(err, err2, err3, s.writer.Commit()); err != nil {
			t.Fatal(err)
		}
	}
}

func (s *source) Look(context.Context) (*backup.Cluster, error) {
	if s.looked != nil {
		s.looked()
	}
	c := &backup.Cluster{ID: "aa", Settings: s.settings, Leaders: make(map[string][]katakv.ShardID)}
	for i := range s.machines {
		node := fmt.Sprintf("n%d", i%3)
		c.Leaders[node] = append(c.Leaders[node], katakv.ShardID(i+1))
	}
	return c, nil
}

func (s *source) Open(_ context.Context, _ string, shards []katakv.ShardID) (io.ReadCloser, error) {
	out, in := io.Pipe()
	view := s.engine.NewSnapshot()
	go func() {
		err := backup.Send(view, shards, time.UnixMilli(5000), func(frame []byte) error {
			_, err := in.Write(frame)
			return err
		})
		_ = in.CloseWithError(errors.Join(err, view.Close()))
	}()
	if s.spoil == nil {
		return out, nil
	}
	return struct {
		io.Reader
		io.Closer
	}{s.spoil(out), out}, nil
}

func (s *source) Extras(context.Context) (*backup.Extras, error) { return &s.extras, nil }

// target is a cluster that takes what it is given, and fails now and then.
type target struct {
	settings placement.Settings
	level    katakv.FeatureLevel

	mu     sync.Mutex
	keys   map[string]string // database, key and expiry
	writes int
	extras *backup.Extras
	fail   func(write int) error
}

func newTarget() *target {
	return &target{
		settings: placement.Settings{MaxValueBytes: katakv.MaxValueBytes, PlainDatabase0: placement.DatabaseSingle},
		level:    katakv.MaxFeatureLevel, keys: make(map[string]string),
	}
}

func (d *target) Look(context.Context) (*backup.Cluster, error) {
	return &backup.Cluster{ID: "bb", FeatureLevel: d.level, Settings: d.settings, Addresses: []string{"a", "b"}}, nil
}

func (d *target) Count(context.Context) (map[uint8]int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	counts := make(map[uint8]int64)
	for key := range d.keys {
		database, _, _ := strings.Cut(key, " ")
		n, err := strconv.Atoi(database)
		if err != nil {
			return nil, err
		}
		counts[uint8(n)]++
	}
	return counts, nil
}

func (d *target) WriteExtras(_ context.Context, extras *backup.Extras) (backup.ExtrasWritten, error) {
	d.extras = extras
	return backup.ExtrasWritten{Users: len(extras.Users), Scripts: len(extras.Scripts)}, nil
}

func (d *target) Write(_ context.Context, _ string, frame backup.Frame, choice backup.Choice) (backup.Written, error) {
	operations, written, err := frame.Writes(choice, 2000)
	if err != nil {
		return written, &backup.FinalError{Err: err}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writes++
	for i, op := range operations {
		if d.fail != nil && i == len(operations)/2 { // half of it is there
			if err := d.fail(d.writes); err != nil {
				return backup.Written{}, err
			}
		}
		expires := "0"
		if len(op.Args) > 3 {
			expires = string(op.Args[4])
		}
		d.keys[fmt.Sprintf("%d %q %s", op.DB, op.Args[1], expires)] = string(op.Args[2])
	}
	return written, nil
}

// fill writes keys of all kinds, and returns what a target should have in the end.
func fill(t *testing.T, s *source) map[string]string {
	t.Helper()
	want := make(map[string]string)
	write := func(database uint8, key, value string, expireAt int64) {
		s.set(t, database, key, value, expireAt)
		want[fmt.Sprintf("%d %q %d", database, key, expireAt)] = value
	}
	for database := range uint8(slot.Single + 1) {
		write(database, "", "", 0)
		write(database, "\x00\r\n\xff", "\xff\x00", 0)
		write(database, "long", strings.Repeat("0123456789", 30_000), 0)
		write(database, "later", "x", 9000)
		write(database, "soon", "x", 1500) // expires before it is restored
		delete(want, fmt.Sprintf("%d %q 1500", database, "soon"))
	}
	for i := range 2000 {
		write(0, "k"+strconv.Itoa(i), strings.Repeat("v", i), 0)
	}
	return want
}

func save(t *testing.T, s *source) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "backup")
	if _, err := backup.Save(t.Context(), dir, s, backup.SaveOptions{Release: "test"}); err != nil {
		t.Fatal(err)
	}
	return dir
}

func restore(t *testing.T, dir string, d *target, options backup.RestoreOptions) (*backup.Written, error) {
	t.Helper()
	options.Progress = filepath.Join(dir, "restore-bb.json")
	return backup.Restore(t.Context(), dir, d, options)
}

// TestRoundTrip backs up and restores keys of all kinds, interrupted and with failures of nodes, and then refuses to do it again.
func TestRoundTrip(t *testing.T) {
	s := newSource(t, 7)
	want := fill(t, s)
	dir := save(t, s)
	m, damaged, err := backup.Verify(t.Context(), dir, nil)
	if err != nil || len(damaged) > 0 || len(m.Files) != 7 || m.Records != int64(len(want)+slot.Single+1) {
		t.Fatalf("got %d files and %d records, %v, %v", len(m.Files), m.Records, damaged, err)
	}
	d := newTarget()
	down := errors.New("the node is down")
	d.fail = func(write int) error {
		switch {
		case write == 9:
			return &backup.FinalError{Err: errors.New("the operator stops it")}
		case write%3 == 0:
			return down
		}
		return nil
	}
	var troubles, resumed int
	options := backup.RestoreOptions{OnTrouble: func(error) { troubles++ }, OnResume: func(backup.Written) { resumed++ }}
	if _, err := restore(t, dir, d, options); err == nil {
		t.Fatal("an interrupted restore ended well")
	}
	written, err := restore(t, dir, d, options)
	if err != nil || troubles == 0 || resumed != 1 || written.Records != int64(len(want)) || written.Expired != slot.Single+1 {
		t.Errorf("got %+v, %d troubles, resumed %d times, %v", written, troubles, resumed, err)
	}
	if !maps.Equal(d.keys, want) {
		t.Errorf("got %d keys, want %d, or others", len(d.keys), len(want))
	}
	if _, err := restore(t, dir, d, backup.RestoreOptions{}); err == nil || !strings.Contains(err.Error(), "restore into a new cluster") {
		t.Errorf("into a cluster with keys: got %v", err)
	}
	if _, err := backup.Save(t.Context(), dir, s, backup.SaveOptions{}); err == nil || !strings.Contains(err.Error(), "already holds a complete backup") {
		t.Errorf("over another backup: got %v", err)
	}
}

// TestLargestRecord sends the largest key and value behind another one, in one frame.
func TestLargestRecord(t *testing.T) {
	s := newSource(t, 1)
	s.set(t, 3, "small", strings.Repeat("x", 200_000), 0)
	s.set(t, 0, strings.Repeat("k", katakv.MaxKeyBytes), strings.Repeat("x", katakv.MaxValueBytes), 0)
	in, err := s.Open(t.Context(), "", []katakv.ShardID{1})
	if err != nil {
		t.Fatal(err)
	}
	records := int64(0)
	for {
		frame, err := backup.ReadFrame(in, nil)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		_, written, err := frame.Writes(backup.Choice{}, 0)
		if err != nil {
			t.Fatal(err)
		}
		records += written.Records
	}
	if records != 2 {
		t.Errorf("got %d records", records)
	}
}

// TestOneDatabase restores a database into another one, beside what is there.
func TestOneDatabase(t *testing.T) {
	s := newSource(t, 3)
	s.set(t, 0, "a", "old", 0)
	s.set(t, 4, "b", "old", 0)
	dir, d := save(t, s), newTarget()
	d.keys[`0 "a" 0`] = "new"
	if _, err := restore(t, dir, d, backup.RestoreOptions{Choice: backup.Choice{One: true}}); err == nil || !strings.Contains(err.Error(), "--into") {
		t.Errorf("into one with keys: got %v", err)
	}
	if _, err := restore(t, dir, d, backup.RestoreOptions{Choice: backup.Choice{One: true, From: 7}}); err == nil || !strings.Contains(err.Error(), "no keys in database 7") {
		t.Errorf("of one that is not there: got %v", err)
	}
	written, err := restore(t, dir, d, backup.RestoreOptions{Choice: backup.Choice{One: true, From: 0, Into: 9}})
	want := map[string]string{`0 "a" 0`: "new", `9 "a" 0`: "old"}
	if err != nil || written.Records != 1 || !maps.Equal(d.keys, want) {
		t.Errorf("got %v, %v", d.keys, err)
	}
}

// Users and scripts come back with a whole backup only, and nobody sees the hashes of passwords in what is printed.
func TestExtras(t *testing.T) {
	s := newSource(t, 3)
	s.set(t, 0, "a", "x", 0)
	s.extras = backup.Extras{
		Users: []placement.User{{Name: "ann", Passwords: []string{"hash"}, Rules: [][]byte{[]byte("~\xff* +get")}}}, Scripts: [][]byte{[]byte("return '\xff'")},
	}
	dir := save(t, s)
	withoutUsers := backup.Extras{Scripts: s.extras.Scripts}
	for _, tt := range []struct {
		options backup.RestoreOptions
		want    *backup.Extras
	}{
		{backup.RestoreOptions{}, &s.extras},
		{backup.RestoreOptions{WithoutUsers: true}, &withoutUsers},
		{backup.RestoreOptions{Choice: backup.Choice{One: true, Into: 9}}, nil},
	} {
		d := newTarget()
		written, err := restore(t, dir, d, tt.options)
		if err != nil || !reflect.DeepEqual(d.extras, tt.want) || tt.want != nil && written.Users != len(tt.want.Users) {
			t.Errorf("%+v: got %+v, %+v, %v", tt.options, d.extras, written, err)
		}
	}
	m, err := backup.ReadManifest(dir)
	if err != nil || len(m.Users) != 1 || len(m.Public().Users)+len(m.Public().Scripts) != 0 {
		t.Errorf("got %+v, %v", m, err)
	}
}

func TestBackupsHaveTheCurrentFormat(t *testing.T) {
	s := newSource(t, 1)
	s.set(t, 0, "a", "x", 0)
	if m, err := backup.ReadManifest(save(t, s)); err != nil || m.Format != backup.Format || m.Files[0].Format != backup.Format {
		t.Errorf("got %+v, %v, want format %d", m, err, backup.Format)
	}
}

// TestUnfitTargets refuses clusters that could not take everything, before anything is written.
func TestUnfitTargets(t *testing.T) {
	s := newSource(t, 3)
	s.set(t, slot.Single, "a", "long enough", 0)
	dir, d := save(t, s), newTarget()
	d.settings.PlainDatabase0 = ""
	if _, err := restore(t, dir, d, backup.RestoreOptions{}); err == nil || !strings.Contains(err.Error(), "plain-database-0=single") {
		t.Errorf("got %v", err)
	}
	d.settings.MaxValueBytes = 5
	if _, err := restore(t, dir, d, backup.RestoreOptions{}); err == nil || !strings.Contains(err.Error(), "katakv set max-value-bytes=1MiB") {
		t.Errorf("got %v", err)
	}
	d.settings, d.level = newTarget().settings, katakv.MinFeatureLevel-1
	if _, err := restore(t, dir, d, backup.RestoreOptions{}); err == nil || !strings.Contains(err.Error(), "use the release of the nodes") {
		t.Errorf("got %v", err)
	}
	if d.writes != 0 {
		t.Errorf("%d frames were written", d.writes)
	}
}

// TestDamageIsFound flips bits, cuts files and removes them: each is named, with what it held.
func TestDamageIsFound(t *testing.T) {
	s := newSource(t, 3)
	for i := range 300 {
		s.set(t, 0, "k"+strconv.Itoa(i), strings.Repeat("v", 50), 0)
	}
	dir := save(t, s)
	path := filepath.Join(dir, "shard-2.backup")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	other, err := os.ReadFile(filepath.Join(dir, "shard-1.backup"))
	if err != nil {
		t.Fatal(err)
	}
	check := func(what string, data []byte) {
		t.Helper()
		if data == nil {
			err = os.Remove(path)
		} else {
			err = os.WriteFile(path, data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		_, damaged, err := backup.Verify(t.Context(), dir, nil)
		if err != nil || len(damaged) != 1 || !strings.Contains(damaged[0].File.String(), "shard-2.backup (s2, slots 5461-10922, ") {
			t.Fatalf("%s: got %v, %v", what, damaged, err)
		}
		if _, err := restore(t, dir, newTarget(), backup.RestoreOptions{Restart: true}); err == nil || !strings.Contains(err.Error(), "shard-2.backup") {
			t.Errorf("%s, restored: got %v", what, err)
		}
	}
	for at := 0; at < len(whole); at += 97 {
		flipped := slices.Clone(whole)
		flipped[at] ^= 1 << (at % 8)
		check(fmt.Sprintf("a bit of byte %d", at), flipped)
	}
	check("a missing byte", whole[:len(whole)-1])
	check("missing", nil)
	check("more behind it", append(slices.Clone(whole), 0))
	check("another shard's", other)
	if err := os.WriteFile(path, whole[:len(whole)/2], 0o600); err != nil {
		t.Fatal(err)
	}
	written, err := restore(t, dir, newTarget(), backup.RestoreOptions{Restart: true, SkipDamaged: true})
	if err != nil || written.Damaged == 0 || written.Damaged == 300 || written.Records != 300-written.Damaged {
		t.Errorf("the rest of a damaged backup: got %+v, %v", written, err)
	}
	if err := os.WriteFile(path, whole, 0o600); err != nil {
		t.Fatal(err)
	}
	manifest, err := os.ReadFile(filepath.Join(dir, "manifest.json"))
	if err != nil {
		t.Fatal(err)
	}
	for at := 0; at < len(manifest); at += 31 {
		flipped := slices.Clone(manifest)
		flipped[at] ^= 4
		if err := os.WriteFile(filepath.Join(dir, "manifest.json"), flipped, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := backup.Verify(t.Context(), dir, nil); err == nil || !strings.Contains(err.Error(), "manifest") {
			t.Errorf("a bit of byte %d of the manifest: got %v", at, err)
		}
	}
}

// TestInterruptedBackup looks at what is left when nodes fail for good, and goes on from there.
func TestInterruptedBackup(t *testing.T) {
	s := newSource(t, 3)
	s.set(t, 0, "a", strings.Repeat("x", 1000), 0)
	dir := t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	s.spoil = func(in io.Reader) io.Reader { return io.LimitReader(in, 900) }
	retries := 0
	_, err := backup.Save(ctx, dir, s, backup.SaveOptions{OnRetry: func(error) { retries++; cancel() }})
	if !errors.Is(err, context.Canceled) || retries != 1 {
		t.Errorf("got %v after %d retries", err, retries)
	}
	if _, _, err := backup.Verify(t.Context(), dir, nil); !errors.Is(err, backup.ErrUnfinished) {
		t.Errorf("verify: got %v", err)
	}
	if _, err := restore(t, dir, newTarget(), backup.RestoreOptions{}); !errors.Is(err, backup.ErrUnfinished) {
		t.Errorf("restore: got %v", err)
	}
	s.spoil = nil
	if _, err := backup.Save(t.Context(), dir, s, backup.SaveOptions{}); err != nil {
		t.Error(err)
	}
	if _, damaged, err := backup.Verify(t.Context(), dir, nil); err != nil || len(damaged) > 0 {
		t.Errorf("got %v, %v", damaged, err)
	}
}

// TestForeignDirectory leaves a directory alone that holds something else.
func TestForeignDirectory(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "letters.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Save(t.Context(), dir, newSource(t, 3), backup.SaveOptions{}); err == nil || !strings.Contains(err.Error(), "letters.txt") {
		t.Errorf("got %v", err)
	}
	if _, err := backup.ReadManifest(dir); err == nil || !strings.Contains(err.Error(), "holds no backup") {
		t.Errorf("got %v", err)
	}
}

// TestSplitMeanwhile changes which shard has which slots between two looks at the cluster: what does not fit together is thrown away.
func TestSplitMeanwhile(t *testing.T) {
	s := newSource(t, 3)
	looks := 0
	s.looked = func() {
		looks++
		slots := slot.Range{First: 0, Last: 99} // s1 is being split, and nobody knows where the rest is
		if looks > 2 {                          // the first one is for whether anybody answers
			slots.Last = 5460
		}
		b := s.engine.NewBatch()
		layout.WriteMeta(b, 1, &layout.Meta{Replica: 1, Slots: &slots, Applied: 10, AppliedTerm: 1})
		if err := s.engine.Commit(b); err != nil {
			t.Error(err)
		}
	}
	var cause error
	_, err := backup.Save(t.Context(), t.TempDir(), s, backup.SaveOptions{OnRetry: func(err error) { cause = err }})
	if err != nil || cause == nil || !strings.Contains(cause.Error(), "split meanwhile") {
		t.Errorf("got %v after %v", err, cause)
	}
}

// FuzzFrame reads any bytes as a frame: it never fails otherwise than with an error.
func FuzzFrame(f *testing.F) {
	f.Add([]byte{2, 0, 0, 0, 0, 0, 0, 0, 2, 0})
	f.Fuzz(func(_ *testing.T, data []byte) {
		frame, err := backup.ReadFrame(bytes.NewReader(data), nil)
		if err == nil {
			_, _, _ = frame.Writes(backup.Choice{}, 0) // whatever it says
		}
	})
}
