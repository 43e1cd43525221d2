package operation

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// startSample starts the cluster in a release's sample. Its nodes keep their ports, which others may use on 127.0.0.1, so they
// listen on another loopback host. peerPort is that of one node.
func startSample(t *testing.T, name, host, peerPort string) *localcluster.Cluster {
	t.Helper()
	return harness.Start(t, sampleOptions(t, name, host, peerPort))
}

// sampleOptions unpacks a sample for [startSample].
func sampleOptions(t *testing.T, name, host, peerPort string) localcluster.Options {
	t.Helper()
	require.Linux(t, "loopback addresses other than 127.0.0.1")
	dir := unpackSample(t, name)
	layout := filepath.Join(dir, "cluster.json")
	addresses, err := os.ReadFile(layout)
	if err != nil {
		t.Fatal(err)
	}
	addresses = bytes.ReplaceAll(addresses, []byte("127.0.0.1"), []byte(host))
	if err := os.WriteFile(layout, addresses, 0o600); err != nil {
		t.Fatal(err)
	}
	return localcluster.Options{Dir: dir, ServeArgs: []string{"--join", host + ":" + peerPort}}
}

// TestDataOfTheRelease opens what the first release has written: `up --shards 6`, killed, so that entries wait in the logs.
// One of the shards was split while there were writes.
func TestDataOfTheRelease(t *testing.T) {
	t.Parallel()
	c := startSample(t, "data-a66fdf9", "127.0.7.1", "27777")

	conn := harness.Dial(t, c.Nodes[2].Plain)
	if got := harness.Do(t, conn, "KATA", "ONCE", "req-1", "INCRBY", "once", "5"); got.Int != 5 {
		t.Errorf("a request that was remembered is answered %v, want 5", got)
	}
	want := map[string]string{"once": "5", "bin\x00\r\n\xff key": "v\x00\r\n", "big": strings.Repeat("x", 300_000)}
	for i := range 50 {
		want["count:"+strconv.Itoa(i)] = strconv.Itoa(i + 1)
	}
	for i := range 3000 {
		sum := sha256.Sum256([]byte(strconv.Itoa(i)))
		want["fx:"+strconv.Itoa(i)] = strings.Repeat(string(sum[:]), i%5+1)
	}
	want["fx:0"] += "tail"
	delete(want, "fx:1")
	for key, value := range want {
		if got := harness.Do(t, conn, "GET", key); got.Text() != value {
			t.Errorf("%q: got %d bytes, want %d: %.40q", key, len(got.Text()), len(value), got.Text())
		}
	}
	if got := harness.Do(t, conn, "DBSIZE"); got.Int != int64(len(want)) {
		t.Errorf("got %d keys, want %d", got.Int, len(want))
	}
	harness.SameChecksums(t, c)

	backedUp := filepath.Join(t.TempDir(), "backup")
	wantSuccess(t, "backup", backedUp, "--addr", c.Nodes[1].HTTP)
	m, damaged, err := backup.Verify(t.Context(), backedUp, nil)
	if err != nil || len(damaged) > 0 || m.Records != int64(len(want)) {
		t.Errorf("a backup of it has %d keys and damage %v, %v", m.Records, damaged, err)
	}
}

// unpackSample returns a temporary directory with the files of a sample. Those that are too large for testdata are
// shared data.
func unpackSample(t *testing.T, name string) string {
	t.Helper()
	path := filepath.Join("testdata", name+".tar.zst")
	if _, err := os.Stat(path); err == nil {
		return unpack(t, path)
	}
	path, dir := require.SharedData(t, name+".tar.xz"), t.TempDir()
	wantRun(t, "tar", "--use-compress-program", require.Tool(t, "xz"), "-xf", path, "-C", dir)
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 1 {
		t.Fatalf("%s: got %v and %v, want one directory", name, entries, err)
	}
	return filepath.Join(dir, entries[0].Name())
}

// unpack returns a temporary directory that holds what is in an archive.
func unpack(t *testing.T, archive string) string {
	t.Helper()
	file, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	plain, err := zstd.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	dir := t.TempDir()
	for entries := tar.NewReader(plain); ; {
		header, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, filepath.FromSlash(header.Name))
		if header.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o700)
		} else {
			err = extract(path, entries)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func extract(path string, content io.Reader) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Close())
}
