package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/rdb"
)

// snapshots is a source that takes snapshots.
type snapshots struct {
	*source
	level            katakv.FeatureLevel
	withoutFunctions string
	taken            int
	// cutFirst, if not zero, ends the streams of the first snapshot after that many bytes. stale makes the first
	// snapshot name other indexes than the streams have.
	cutFirst int64
	stale    bool
}

func newSnapshots(t *testing.T) *snapshots {
	t.Helper()
	s := &snapshots{source: newSource(t, 4), level: katakv.MinFeatureLevel}
	s.set(t, slot.Functions, string(scripting.LibrariesKey), string(testFunctions), 0)
	return s
}

var testFunctions = rdb.SealFunctions([]string{"#!lua name=app\nredis.register_function('one', function() return 1 end)"})

func (s *snapshots) Look(ctx context.Context) (*backup.Cluster, error) {
	c, err := s.source.Look(ctx)
	c.FeatureLevel = s.level
	return c, err
}

func (s *snapshots) TakeSnapshot(context.Context) (*backup.Snapshot, error) {
	s.taken++
	snapshot := &backup.Snapshot{ID: internode.SnapshotID(s.taken)}
	for i, m := range s.machines {
		snapshot.Shards = append(snapshot.Shards, backup.PinnedShard{
			Shard: katakv.ShardID(i + 1), Index: m.Meta().Applied, Address: fmt.Sprintf("n%d", i%3),
		})
	}
	if s.stale && s.taken == 1 {
		snapshot.Shards[0].Index--
	}
	return snapshot, nil
}

func (s *snapshots) OpenSnapshot(_ context.Context, _ string, id internode.SnapshotID, shards []katakv.ShardID, _ int) (io.ReadCloser, error) {
	var views []backup.ShardView
	for _, shard := range shards {
		views = append(views, backup.ShardView{Shard: shard, View: s.engine})
	}
	var sent bytes.Buffer
	err := backup.SendSnapshot(views, time.UnixMilli(5000), s.withoutFunctions, func(frame []byte) error {
		_, err := sent.Write(frame)
		return err
	})
	if id == 1 && s.cutFirst > 0 {
		return io.NopCloser(io.LimitReader(&sent, s.cutFirst)), err
	}
	return io.NopCloser(&sent), err
}

// do executes a command in database 0. Its words are separated by spaces.
func (s *snapshots) do(t *testing.T, line string) {
	t.Helper()
	op, err := command.Parse(bytes.Fields([]byte(line)))
	if err != nil {
		t.Fatal(err)
	}
	s.execute(t, op)
}

// dump returns what DUMP says of a key in database 0.
func (s *snapshots) dump(t *testing.T, key string) rdb.Value {
	t.Helper()
	op := command.New("dump", []byte(key))
	for _, m := range s.machines {
		if m.Meta().Slots.Contains(op.Slot()) {
			answers := kv.NewAnswers(s.engine)
			value, err := rdb.Parse(answers.Read(m, &op).Bulk, katakv.MaxValueBytes)
			if err != nil {
				t.Fatalf("%s: %v", key, err)
			}
			return value
		}
	}
	return rdb.Value{}
}

// export returns the keys of the RDB file by database and name, and what else it holds under the name "other".
func (s *snapshots) export(t *testing.T) (map[string]rdb.Record, backup.Exported) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "dump.rdb")
	file, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	exported, err := backup.ExportRDB(t.Context(), backup.FileOutput(file), s, backup.ExportOptions{})
	data, readErr := os.ReadFile(name)
	if err := errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	in, err := rdb.NewReader(bytes.NewReader(data), katakv.MaxValueBytes)
	records := make(map[string]rdb.Record)
	for err == nil {
		var r *rdb.Record
		if r, err = in.Next(); err != nil {
			break
		}
		key := fmt.Sprintf("%d %s", r.Database, r.Key)
		if r.Key == nil {
			key = "other"
		}
		if _, twice := records[key]; twice {
			t.Errorf("%q is there twice", key)
		}
		records[key] = *r
	}
	if !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return records, exported
}

// A stream cannot be rewound, so its export starts over only while it has written nothing.
func TestStreamedExportStartsOverOnlyWhileEmpty(t *testing.T) {
	const keys, valueBytes = 400, 32 << 10
	for _, test := range []struct {
		cut      int64
		complete bool
	}{{10_000, true}, {2 << 20, false}} {
		s := newSnapshots(t)
		for i := range keys {
			s.set(t, 0, fmt.Sprint("key", i), strings.Repeat("v", valueBytes), 0)
		}
		s.cutFirst = test.cut
		var out bytes.Buffer
		options := backup.ExportOptions{Uncompressed: true}
		_, err := backup.ExportRDB(t.Context(), backup.StreamOutput(&out, t.TempDir()), s, options)
		in, readErr := rdb.NewReader(&out, katakv.MaxValueBytes)
		for readErr == nil {
			_, readErr = in.Next()
		}
		if (err == nil) != test.complete || errors.Is(readErr, io.EOF) != test.complete {
			t.Errorf("cut at %d: got %v from the export, and %v from reading it", test.cut, err, readErr)
		}
	}
}

func TestExportHasWhatDumpReturns(t *testing.T) {
	s := newSnapshots(t)
	s.cutFirst = 100_000
	long := strings.Repeat("x", 500)
	var keys []string
	for size, elements := range map[string]int{"small": 3, "large": 300, "spooled": 4000} {
		for name, element := range map[string]string{
			"rpush": "%d%s", "sadd": "%d%s", "hset": "%d %s", "zadd": "%[1]d.5 %[2]s%[1]d", "xadd": "%d-1 field %s",
		} {
			key, text := size+name, long[:min(elements, 300)*len(long)/300]
			keys = append(keys, key)
			for i := range elements {
				s.do(t, name+" "+key+" "+fmt.Sprintf(element, i+1, text))
			}
		}
		s.do(t, "xgroup create "+size+"xadd readers 0")
		s.do(t, "xreadgroup group readers reader count 2 streams "+size+"xadd >")
		for i := range elements / 100 {
			s.do(t, fmt.Sprintf("xreadgroup group readers reader%d count 90 streams %sxadd >", i%3, size))
		}
		s.do(t, "hpexpireat "+size+"hset 9000 fields 1 2")
	}
	s.do(t, "xgroup create empty readers 0 mkstream")
	s.do(t, "pexpireat largerpush 8000")
	s.do(t, "hset expired field value")
	s.do(t, "hpexpireat expired 3000 fields 1 field")
	s.set(t, 0, command.StagingPrefix+"unfinished", "x", 9000)
	s.set(t, 3, "string", long, 7000)

	records, exported := s.export(t)
	for _, key := range append(keys, "empty") {
		if got, want := records["0 "+key].Value, s.dump(t, key); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %.200v, want %.200v", key, fmt.Sprint(got), fmt.Sprint(want))
		}
	}
	if r := records["3 string"]; string(r.Value.Text) != long || r.ExpireAt != 7000 || records["0 largerpush"].ExpireAt != 8000 {
		t.Errorf("got %+v, and a list that expires at %d", r, records["0 largerpush"].ExpireAt)
	}
	if !strings.Contains(records["other"].Skipped, "app") {
		t.Errorf("got %+v, want the library", records["other"])
	}
	if want := len(keys) + 2; len(records) != want+1 || exported.Keys != int64(want) || s.taken != 2 {
		t.Errorf("got %d records and %+v after %d snapshots, want %d keys after 2", len(records), exported, s.taken, want)
	}
}

func TestExportSaysWhatItLeavesOut(t *testing.T) {
	s := newSnapshots(t)
	s.withoutFunctions, s.settings.PlainDatabase0 = "no permission", placement.DatabaseSingle
	s.set(t, 0, "key", "sharded", 0)
	s.set(t, slot.Single, "key", "plain", 0)
	records, exported := s.export(t)
	if len(records) != 1 || string(records["0 key"].Value.Text) != "plain" || len(exported.LeftOut) != 2 {
		t.Errorf("got %+v and %q", records, exported.LeftOut)
	}
}

func TestBackupOfAClusterIsConsistent(t *testing.T) {
	s, dir := newSnapshots(t), t.TempDir()
	s.stale, s.extras.Functions = true, []byte("read later")
	if _, err := backup.Save(t.Context(), dir, s, backup.SaveOptions{}); err != nil {
		t.Fatal(err)
	}
	m, err := backup.ReadManifest(dir)
	if err != nil || s.taken != 2 || !m.Consistent || !bytes.Equal(m.Functions, testFunctions) {
		t.Errorf("got %+v and %v after %d snapshots", m, err, s.taken)
	}
}

func TestBackupRefusesAnOlderCluster(t *testing.T) {
	s := newSnapshots(t)
	s.level = katakv.MinFeatureLevel - 1
	_, err := backup.Save(t.Context(), t.TempDir(), s, backup.SaveOptions{})
	if err == nil || !strings.Contains(err.Error(), "use the release of the nodes") || s.taken != 0 {
		t.Errorf("got %v after %d snapshots", err, s.taken)
	}
}
